"""Looks at a machine, on the machine itself; prints all that was asked as one JSON object.

Sent over SSH and run by the host's own Python as root: it changes nothing, and imports nothing but
the standard library. argv[1] is what to look at (cluster.observed.look_at makes it). If an
essential source such as systemd fails, the whole answer is {"complaint": why}. Otherwise a unit
without a report would look as if it were down.

Over 300 lines: it travels to the machine as one file.
"""

from __future__ import annotations

import contextlib
import ctypes
import errno
import hashlib
import json
import os
import pwd
import re
import subprocess
import sys
import time
from collections.abc import Collection, Iterable, Mapping
from pathlib import Path
from typing import Any

SETS = Path("/etc/standfast")
PACKAGE = "/opt/standfast/host/current/lib/standfast/__init__.py"
UNITS = Path("/etc/systemd/system")
JOURNAL = Path("/var/lib/standfast/roll.jsonl")
LAST_STAND = "/run/standfast/guardian/last-stand.json"
ENSEMBLE = "/etc/standfast/ensemble/record.json"
IDENTITIES = SETS / "identity"
REPLACEMENT = "/var/lib/standfast/replacement.json"
ADOPTION = Path("/var/lib/standfast/adoption.d/stage")
ADVISED = 30 * 86400  # seconds after an adoption in which `status` leads on
ZOOKEEPER = Path("/var/lib/zookeeper")
CONTROLLER = Path("/var/lib/kafka-controller")
CONTROLLER_IDS = 1000  # a controller's node id is its voter's number above this
MEMBERSHIP = SETS / "membership.json"
ALERTS = Path("/var/lib/standfast/alert/state.json")
OLDER = "/var/lib/kafka/data/standfast-older"
SEGMENTS = "/var/lib/standfast/segments.json"
RESERVE = ".standfast-reserve"
GROWTH = "/run/standfast/probe/growth.json"
UNFETCHED = "/run/standfast/probe/metrics/unfetched.prom"
LOSSES = (
    "/var/lib/kafka/salvage/*/alarm*",
    "/var/lib/kafka/truncations.log",
    "/var/lib/standfast/rollback",
)
HARMLESS = "segment=[-1:-1])"  # as in standfastd.salvage.findings
FIREWALL = "/etc/standfast/firewall/current/firewall.nft"
RULES = "nft -st list table inet standfast"  # -st: without counters and refused addresses
LATEST = 40  # entries of the journal
SYSTEMD = 10.0  # seconds for systemd's answer
NO_LINK = (errno.ENOENT, errno.ENOTDIR, errno.EINVAL, errno.ESRCH)
CAP_SYS_RESOURCE = 24


def said(*command: str) -> str:
    """Return a command's output; "" if the command is missing or times out."""
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=10).stdout.strip()
    except (OSError, subprocess.TimeoutExpired):
        return ""


def text(path: str | Path) -> str:
    """Return a file's text; "" if it cannot be read."""
    try:
        return Path(path).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def pairs(content: str) -> dict[str, str]:
    """The name=value lines of a text."""
    return dict(line.split("=", 1) for line in content.splitlines() if "=" in line)


def owner(status: os.stat_result) -> str:
    """Who owns a file."""
    try:
        return pwd.getpwuid(status.st_uid).pw_name
    except KeyError:
        return str(status.st_uid)


def link(path: str | Path) -> str | None:
    """Return a link's target, or None if the path is no link. Raises other OSErrors."""
    try:
        return str(Path(path).readlink())
    except OSError as error:
        if error.errno not in NO_LINK:
            raise
        return None


def applies(path: str) -> bool:
    """Whether this machine is to have a link at `path`: apt's are only for one that has apt."""
    return not path.startswith(("/etc/apt/", "/etc/needrestart/")) or Path("/etc/apt").is_dir()


def files(folder: Path, secrets: list[str]) -> dict[str, Any]:
    """Describe a set's files. Secrets, files closed to others and those in .digests have no text.
    The last may be large: they are read only if their size or time has changed.
    """
    found = {}
    known: dict[str, Any] = {}
    with contextlib.suppress(ValueError):
        known = record(f"{folder}/.digests") or {}
    for path in sorted(p for p in folder.rglob("*") if p.is_file() and p != folder / ".digests"):
        name, status = str(path.relative_to(folder)), path.stat()
        same = known.get(name, [])[:2] == [status.st_size, status.st_mtime]
        content = b"" if same else path.read_bytes()
        hidden = name in secrets or name in known or not status.st_mode & 0o004
        found[name] = {
            "digest": known[name][2] if same else hashlib.sha256(content).hexdigest(),
            "mode": status.st_mode & 0o7777,
            "owner": owner(status),
            "text": None if hidden else content.decode("utf-8", "replace"),
        }
    return found


def sets(asked: Mapping[str, list[str]]) -> dict[str, Any]:
    """Return each service's links, its started and running set, and the files of these sets."""
    found = {}
    for service, secrets in asked.items():
        folder, run = SETS / service, Path("/run/standfast", service)
        links = {name: link(folder / name) for name in ("staged", "current", "good", "previous")}
        started = text(run / "fingerprint").strip() or None
        links["started"] = started
        # What was applied to the running process since, without a restart.
        links["running"] = text(run / "applied").strip() or started
        there = {n for n in links.values() if n and (folder / n).is_dir()}
        texts = {name: files(folder / name, secrets) for name in sorted(there)}
        found[service] = {**links, "files": texts}
    return found


def units(names: list[str], properties: Iterable[str]) -> dict[str, dict[str, str]]:
    """Return systemd's properties of each unit. Raises OSError if any unit is not reported."""
    if not names:
        return {}
    command = ["systemctl", "show", "-p", ",".join(sorted({"Id", *properties})), *names]
    try:
        answer = subprocess.run(command, capture_output=True, text=True, timeout=SYSTEMD).stdout
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"systemd did not answer within {SYSTEMD:g} s") from None
    found = {}
    for block in answer.split("\n\n"):
        shown: dict[str, str] = {}
        for line in block.splitlines():
            name, equals, value = line.partition("=")
            if equals:  # one command a line: a unit may have several
                shown[name] = f"{shown[name]} {value}" if name in shown else value
        found[shown.get("Id", "")] = shown
    if silent := [name for name in names if not found.get(name, {}).get("ActiveState")]:
        raise OSError(f"systemd reported nothing for {', '.join(silent)}")
    return found


def java(pid: int) -> str:
    """The version of the Java that a process runs, as its own release file says."""
    program = link(f"/proc/{pid}/exe") or ""
    home = Path(program.replace(" (deleted)", "")).parent.parent
    version = pairs(text(home / "release")).get("JAVA_VERSION", "").strip('"')
    found = re.search(r"java-(\d+)", str(home))
    return version or (found[1] if found else "")


def most_open_files(pid: int) -> int | None:
    """The soft limit of open files; None where there is none."""
    found = re.search(r"^Max open files\s+(\S+)", text(f"/proc/{pid}/limits"), re.M)
    return int(found[1]) if found and found[1].isdigit() else None


def threads(pid: int, prefix: str) -> int:
    """Count a process's threads whose name begins so. Linux keeps 15 characters of a name."""
    try:
        return sum(
            text(of / "comm").startswith(prefix) for of in Path(f"/proc/{pid}/task").iterdir()
        )
    except OSError:  # it has just ended
        return 0


def processes(shown: Mapping[str, Mapping[str, str]]) -> dict[str, dict[str, Any]]:
    """The main process of each unit that has one."""
    pids = {unit: int(properties.get("MainPID") or 0) for unit, properties in shown.items()}
    return {
        unit: {
            "pid": pid,
            "open_files": most_open_files(pid),
            "oom_score_adj": int(text(f"/proc/{pid}/oom_score_adj") or 0),
            "program": text(f"/proc/{pid}/comm").strip(),
            "zk_threads": threads(pid, "zk-broker-"),
        }
        for unit, pid in pids.items()
        if pid and Path(f"/proc/{pid}").exists()
    }


def folders(paths: Iterable[str]) -> dict[str, Any]:
    """Owner and permission bits of each directory that exists."""
    found = {}
    for path in paths:
        with contextlib.suppress(OSError):
            status = Path(path).stat()
            found[path] = {"owner": owner(status), "mode": status.st_mode & 0o7777}
    return found


def mount(path: str) -> tuple[str, list[str]]:
    """The mount that holds a path: its kind and its options, those of the file system too."""
    best, found = -1, ("", list[str]())
    real = os.path.realpath(path)
    for line in text("/proc/self/mountinfo").splitlines():
        first, _, second = line.partition(" - ")
        point, options = first.split()[4], first.split()[5]
        kind, _, more = second.split(" ", 2)
        inside = real == point or real.startswith(point.rstrip("/") + "/")
        if inside and len(point) >= best:
            best, found = len(point), (kind, [*options.split(","), *more.split(",")])
    return found


def disks(patterns: Iterable[str]) -> dict[str, Any]:
    """Describe the file system under each matching directory, and the bytes that the directory
    uses: in all, and in files written within the last 24 hours.
    """
    found = {}
    for path in [str(p) for of in patterns for p in Path("/").glob(of[1:]) if p.is_dir()]:
        size = os.statvfs(path)
        kind, options = mount(path)
        used = recent = 0
        day_ago = time.time() - 86_400
        for place, _, names in os.walk(path):
            for name in set(names) - {RESERVE}:
                with contextlib.suppress(OSError):  # a segment that retention deletes just now
                    status = Path(place, name).stat()
                    used += status.st_blocks * 512
                    recent += status.st_blocks * 512 if status.st_mtime > day_ago else 0
        room = {"size": size.f_blocks * size.f_frsize, "free": size.f_bavail * size.f_frsize}
        room.update(inodes=size.f_files, free_inodes=size.f_favail)
        found[path] = {**room, "used": used, "recent": recent, "kind": kind, "options": options}
    return found


def listeners(kind: str = "tcp") -> list[dict[str, Any]]:
    """Every listening socket of a kind (tcp, udp, raw), with its process as far as ss says."""
    found = []
    for line in said("ss", "-Hlnp", f"--{kind}").splitlines():
        address, _, port = line.split()[3].rpartition(":")
        port = "0" if port == "*" else port  # a raw socket without a protocol
        address = re.sub(r"%.*|[][]", "", address).replace("::ffff:", "")
        address = "*" if address in ("0.0.0.0", "::", "*") else address
        held = re.search(r'\("([^"]+)",pid=(\d+)', line)
        program, pid = (held[1], int(held[2])) if held else ("", 0)
        found.append({"address": address, "port": int(port), "program": program, "pid": pid})
    return found


def peers(ports: set[int]) -> list[tuple[str, int]]:
    """(address, port) for each other machine that is connected to one of these `ports`."""
    found = set()
    for line in said("ss", "-Htn", "state", "established").splitlines():
        (here, _, port), (there, _, _) = (end.rpartition(":") for end in line.split()[2:4])
        address = re.sub(r"%.*|[][]|::ffff:", "", there)
        if int(port) in ports and there != here and not address.startswith("127."):
            found.add((address, int(port)))
    return sorted(found)


def sysctls(names: Iterable[str]) -> dict[str, Any]:
    """Kernel settings, and whether they can be written here."""
    paths = {name: "/proc/sys/" + name.replace(".", "/") for name in names}
    return {
        name: {"value": text(path).strip(), "writable": os.access(path, os.W_OK)}
        for name, path in paths.items()
    }


def journal() -> list[Any]:
    """The latest entries of this host's journal of rolls, without a line that a crash cut short."""
    found = []
    for line in text(JOURNAL).splitlines()[-LATEST:]:
        with contextlib.suppress(ValueError):
            found.append(json.loads(line))
    return found


def record(path: str) -> Any:
    """Read a JSON file that is written atomically; None if missing. Raises OSError, ValueError."""
    try:
        return json.loads(Path(path).read_text(encoding="utf-8"))
    except FileNotFoundError:
        return None


def alarms() -> list[dict[str, Any]]:
    """The last line of each cause that this host's alert service remembers; none where it has no
    file, or one that makes no sense.
    """
    found = []
    with contextlib.suppress(ValueError, KeyError, TypeError, AttributeError):
        for cause, known in json.loads(text(ALERTS) or "{}").get("causes", {}).items():
            about = {key: known[key] for key in ("sentence", "at", "unit")}
            found.append({"cause": cause, **about, "over": known.get("over", False)})
    return found


def losses() -> list[str]:
    """The first line of each finding of lost records. Raises OSError."""
    found = []
    for path in sorted(path for of in LOSSES for path in Path("/").glob(of[1:])):
        with contextlib.suppress(FileNotFoundError), path.open(errors="replace") as file:
            lines = (line.strip() for line in file)
            found.append(next((line for line in lines if not line.endswith(HARMLESS)), "")[:1000])
    return [line for line in found if line]


def segments() -> dict[str, Any]:
    """The segments that the probe found damaged, and why their repair or their check waits."""
    try:
        found = record(SEGMENTS) or {}
    except ValueError:
        found = {}  # the probe begins a new round
    damaged = [f"{name}: {why}" for name, (why, *_) in found.get("damaged", {}).items()]
    waits = found.get("waits" if damaged else "failure", "")
    return {"damaged_segments": damaged, "segments_wait": waits}


def unfetched() -> list[str]:
    """The in-sync replicas that the probe finds its broker not fetching."""
    return re.findall(r'replica="([^"]+)"', text(UNFETCHED))


def identities() -> dict[str, dict[str, str]]:
    """The certificates in each identity's files; never a key."""
    found: dict[str, dict[str, str]] = {}
    for path in sorted(IDENTITIES.glob("*/[!.]*")):
        there = re.findall(r"-+BEGIN CERTIFICATE-+[^-]+-+END CERTIFICATE-+\n", text(path))
        found.setdefault(path.parent.name, {})[path.name] = "".join(there)
    return found


def firewall(unit: str) -> dict[str, Any]:
    """Return the loaded rules, the current file's rules, and other active firewalls (`beside`). nft
    prints rules in its own form, so the file is loaded into an empty network namespace.
    """
    made = ("unshare", "--net", "sh", "-c", f"nft -f {FIREWALL} && {RULES}")
    beside = ["ufw"] if re.search(r"^ENABLED=yes", text("/etc/ufw/ufw.conf"), re.M) else []
    if Path("/usr/sbin/firewalld").exists():
        running = said("systemctl", "is-active", "firewalld.service") == "active"
        beside += ["firewalld"] if running else []
    return {
        "loaded": said(*RULES.split()),
        "meant": said(*made) if Path(FIREWALL).exists() else "",
        "enabled": os.path.lexists(f"/etc/systemd/system/sysinit.target.wants/{unit}"),
        "beside": beside,
    }


def synchronised() -> bool:
    """Whether the kernel's estimate of its clock error is under 16 s. timedatectl would say the
    same, but starts a service to do so.
    """
    timex = (ctypes.c_long * 64)()  # adjtimex(2): field 3 is the maximum error, in microseconds
    return bool(ctypes.CDLL(None).adjtimex(timex) >= 0 and timex[3] < 16_000_000)


def voter(services: Collection[str]) -> dict[str, Any]:
    """Describe the data of the voter among `services`, or else of the one that has left data."""
    meta = pairs(text(CONTROLLER / "data/meta.properties"))
    if "zookeeper" not in services and (meta or "kafka-controller" in services):
        home, node = CONTROLLER, meta.get("node.id", "")
        number = str(int(node) - CONTROLLER_IDS) if node.isdecimal() else node
        data = any(map(has_records, home.glob("data/__cluster_metadata-0/*")))
    else:
        home, number = ZOOKEEPER, text(ZOOKEEPER / "data/myid").strip()
        # A voter that began empty and was never written to has only snapshot.0.
        data = any(p.name != "snapshot.0" for p in home.glob("*/version-2/[ls]*"))
    return {
        "myid": number,
        "voter_data": data,
        "voter_cluster_id": meta.get("cluster.id", ""),
        "left_out": (home / "left-out").exists(),
    }


def has_records(path: Path) -> bool:
    """Whether a file of the metadata log holds records. Formatting writes a snapshot at offset 0,
    and a start an empty segment.
    """
    if path.suffix == ".checkpoint":
        return bool(path.name.partition("-")[0].strip("0"))
    try:
        return path.suffix == ".log" and path.stat().st_size > 0
    except FileNotFoundError:  # a snapshot has just replaced it
        return False


def adoption() -> str:
    stage = text(ADOPTION).strip()
    return "" if stage == "final" and time.time() - ADOPTION.stat().st_mtime > ADVISED else stage


def look(asked: Mapping[str, Any]) -> dict[str, Any]:
    """Return everything that is asked. Raises OSError, ValueError."""
    shown = units(asked["units"], asked["properties"])
    running = processes(shown)
    bounds = re.search(r"^CapBnd:\s*(\S+)", text("/proc/1/status"), re.M)
    listening = listeners()
    container = said("systemd-detect-virt", "--container")
    return {
        "container": "" if container == "none" else container,
        "may_raise_limits": bool(bounds and int(bounds[1], 16) >> CAP_SYS_RESOURCE & 1),
        "most_open_files": most_open_files(1),
        "release": pairs(text("/etc/os-release")).get("VERSION_CODENAME", ""),
        "python": "{}.{}".format(*sys.version_info),
        "standfast": pairs(text(PACKAGE).replace(" = ", "=")).get("__version__", "").strip('"'),
        "java": {u: java(p["pid"]) for u, p in running.items() if p["program"] == "java"},
        "units": shown,
        "sets": sets(asked["sets"]),
        "links": {path: link(path) for path in asked["links"] if applies(path)},
        "processes": running,
        "folders": folders(asked["folders"]),
        "disks": disks(asked["disks"]),
        "listeners": listening,
        "peers": peers({one["port"] for one in listening}),
        "consumer_units": sorted(
            p.name for p in UNITS.glob("consumer-*") if (link(p) or "").startswith(f"{SETS}/")
        ),
        "whole": [path for path in asked["archives"] if Path(path, ".whole").exists()],
        "sysctl": sysctls(asked["sysctl"]),
        "meta_properties": pairs(text("/var/lib/kafka/data/meta.properties")),
        **voter(asked["sets"]),
        "replacing": Path(REPLACEMENT).exists(),
        "adoption": adoption(),
        "synchronised": synchronised(),
        "can_synchronise": not container or container == "none",
        "monotonic": time.monotonic(),
        "journal": journal(),
        "last_stand": record(LAST_STAND),
        "ensemble": record(ENSEMBLE),
        "alarms": alarms(),
        "losses": losses(),
        "older": text(OLDER),
        **segments(),
        "growth": record(GROWTH),
        "unfetched": unfetched(),
        "identities": identities(),
        "membership": text(MEMBERSHIP),
        "firewall": firewall(asked["firewall"]) if asked.get("firewall") else None,
    }


def main() -> None:
    """Look at what argv[1] asks, and print it."""
    try:
        seen = look(json.loads(sys.argv[1]))
    except (OSError, ValueError) as error:
        seen = {"complaint": str(error)}
    print(json.dumps(seen))


if __name__ == "__main__":
    main()
