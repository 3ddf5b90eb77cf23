"""Find the Kafka and ZooKeeper that others installed on this machine, hand over, and hand back.

Sent over SSH and run by the machine's own Python as root, with the standard library alone. The
arguments are a method of Machine, the layout and the method's own, both as JSON. `look` changes
nothing. Every other method can be repeated, also after it was killed, and deletes no old file.

An old server is kept from starting by renaming its settings, its unit and the voter's data. A
broker that is started with other settings stops at FENCE, a folder that names no partition.

Over 300 lines: it travels to the machine as one file.
"""

from __future__ import annotations

import fcntl
import json
import os
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

Server = dict[str, Any]  # the fields of cluster.adoption.found.Server
ASIDE, FENCE = ".before-standfast", "adopted_by_standfast"
CLASSES = {"kafka": r"kafka\.Kafka", "zookeeper": r"org\.apache\.zookeeper\.server\..*Main"}
WRAPPERS = {"sh", "bash", "dash", "su", "sudo", "runuser"}
SETTING = re.compile(r"^[ \t]*([^#!\s=:]+)[ \t]*[=: \t][ \t]*(.*?)\s*$", re.MULTILINE)
STAYS = (FENCE, ".lock", "lost+found")
STOP_SECONDS = 600


class InUse(OSError):
    """A broker has the lock of a log directory."""


def run(*command: str) -> str:
    """Return a command's output. Raises OSError if it fails."""
    done = subprocess.run(command, capture_output=True, text=True)
    if done.returncode:
        raise OSError(f"{command[0]} {command[1]}: {done.stderr.strip()}")
    return done.stdout


def text(path: Path) -> str:
    """Return a file's text as Java reads properties; "" if it is missing."""
    return path.read_text("latin-1") if path.is_file() else ""


def properties(content: str) -> dict[str, str]:
    found = SETTING.findall(re.sub(r"(?m)^([^#!\n].*)\\\n[ \t]*", r"\1", content))
    return {name: value.replace("\\:", ":") for name, value in found}


def children(folder: Path) -> list[Path]:
    return sorted(folder.iterdir()) if folder.is_dir() else []


def same(one: Path, other: Path) -> bool:
    return one.exists() and other.exists() and one.samefile(other)


def existing(path: Path) -> Path:
    return next(one for one in (path, *path.parents) if one.exists())


def set_aside(paths: Iterable[str]) -> None:
    for path in paths:
        if os.path.lexists(path) and not os.path.lexists(path + ASIDE):
            Path(path).rename(path + ASIDE)


def put_back(paths: Iterable[str]) -> None:
    for path in paths:
        if os.path.lexists(path + ASIDE) and not os.path.lexists(path):
            Path(path + ASIDE).rename(path)


def restore_owner(old: Server, folder: Path) -> None:
    uid, gid, mode = old["owners"][str(folder)]
    os.chown(folder, uid, gid)
    folder.chmod(mode)


def replica(folder: Path) -> tuple[int, float, int]:
    """Return a replica's bytes, and its first batch's time (Unix seconds) and format."""
    size, head = 0, b""
    for segment in sorted(folder.glob("*.log")):
        with suppress(FileNotFoundError), segment.open("rb") as file:
            size, head = size + os.fstat(file.fileno()).st_size, head or file.read(35)
    magic, millis = struct.unpack(">16xb10xq", head) if len(head) == 35 else (2, 0)
    return size, millis / 1000, magic


def resolved(name: str) -> list[str]:
    with suppress(OSError, UnicodeError):
        return socket.gethostbyname_ex(name)[2]
    return []


@contextmanager
def unused(*folders: Path) -> Iterator[None]:
    """Hold Kafka's own lock on these log directories. Raises InUse."""
    with ExitStack() as stack:
        for folder in filter(Path.is_dir, folders):
            try:
                lock = stack.enter_context((folder / ".lock").open("a"))
                fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except (BlockingIOError, PermissionError):
                raise InUse(f"a broker still runs on {folder}: stop it") from None
        yield


class Machine:
    """`root` is the folder that stands for /. `layout` is cluster/files/layout.py."""

    def __init__(self, layout: Mapping[str, str], root: Path = Path("/")) -> None:
        self.root, self.layout = root, layout
        self.place = {key: self.at(path) for key, path in layout.items()}
        self.home, self.data = self.place["ADOPTION"], self.place["DATA"]
        # systemd gives these to Standfast's users, with all that is in them.
        self.homes = [self.at(f"/var/{top}/{kind}") for top in ("lib", "log") for kind in CLASSES]
        self.recorded: dict[str, Server] = json.loads(text(self.home / "servers.json") or "{}")

    def at(self, path: str) -> Path:
        return self.root / path.lstrip("/")

    # --- what is there ---

    def processes(self, kind: str) -> Iterator[tuple[Path, list[str]]]:
        """Yield the folder in /proc and the arguments of each server that is not Standfast's."""
        for proc in self.at("/proc").glob("[0-9]*"):
            with suppress(FileNotFoundError, ProcessLookupError):
                argv = os.fsdecode((proc / "cmdline").read_bytes()).split("\0")[:-1]
                if (
                    any(re.fullmatch(CLASSES[kind], word) for word in argv[:-1])
                    and text(proc / "comm").strip() == "java"
                    and not argv[-1].startswith(self.layout["SETS"])
                ):
                    yield proc, argv

    def server(self, kind: str, proc: Path, argv: list[str]) -> Server:
        main = next(n for n, word in enumerate(argv) if re.fullmatch(CLASSES[kind], word))
        cwd, opened = (proc / "cwd").readlink(), {}
        for link in children(proc / "fd"):
            with suppress(FileNotFoundError):
                opened[link.name] = link.readlink()
        config = (cwd / argv[main + 1]).resolve()
        settings = properties("\n".join([text(config), *argv[main + 2 :]]))
        if kind == "kafka":
            folders = sorted(path.parent for path in opened.values() if path.name == ".lock")
            meta = properties(text(folders[0] / "meta.properties")) if folders else {}
            number, files = meta.get("broker.id", ""), []
        else:
            named = (settings[key] for key in ("dataDir", "dataLogDir") if key in settings)
            folders = list(dict.fromkeys((cwd / folder).resolve() for folder in named))
            files = [*(one / "myid" for one in folders[:1]), *(f / "version-2" for f in folders)]
            number = text(files[0]).strip() if files else ""
        log, status = opened.get("1", Path()), proc.stat()
        homes = (home for home in self.homes if home.name == kind)
        owned = {str(one): one.stat() for one in (*folders, *homes) if one.exists()}
        return {
            "number": int(number) if number.isdecimal() else None,
            "config": str(config),
            "settings": settings,
            "folders": [*map(str, folders)],
            "heap": "".join([word[4:] for word in argv if word.startswith("-Xmx")][-1:]),
            "private": not all(same(proc / "root" / str(f)[1:], f) for f in (config, *folders)),
            "volatile": any(map(self.is_volatile, folders)),
            "moves": kind == "kafka" and len(folders) == 1 and bool(self.beside(folders[0])),
            "files": [*map(str, files)],
            "user": f"{status.st_uid}:{status.st_gid}",
            "owners": {path: [of.st_uid, of.st_gid, of.st_mode] for path, of in owned.items()},
            "start": [
                f"--uid={status.st_uid}", f"--gid={status.st_gid}", f"--working-directory={cwd}",
                *[f"--property=StandardOutput=append:{log}"] * log.is_file(),
                str((proc / "exe").readlink()).removesuffix(" (deleted)"), *argv[1:],
            ],
            **self.unit(proc),
        }  # fmt: skip

    def unit(self, proc: Path) -> dict[str, Any]:
        """Describe the unit that runs this process and nothing else, if there is one."""
        found = re.search(r"(?m):/(?:.*/)?system\.slice/(.+?\.service)$", text(proc / "cgroup"))
        name = found[1].rpartition("/")[2] if found else "rc-local.service"
        others = (p for p in self.at("/proc").glob("[0-9]*") if p != proc)
        with suppress(ProcessLookupError, FileNotFoundError):
            if name != "rc-local.service" and all(
                text(other / "comm").strip() in WRAPPERS
                for other in others
                if text(other / "cgroup").endswith(f"/{name}\n")
            ):
                shown = properties(run("systemctl", "show", name))
                if shown["UnitFileState"] not in ("transient", "generated"):
                    own = (one for one in shown.get("DropInPaths", "").split() if name in one)
                    links = (*self.place["UNITS"].glob(f"*/{name}"), self.place["UNITS"] / name)
                    return {
                        "unit": name,
                        "unit_files": [*map(str, links), *own, shown["FragmentPath"]],
                        "supervised": shown["Restart"] != "no" and len(links) > 1,
                    }
        return {}

    def mount(self, path: Path) -> tuple[str, Path, Path, str]:
        """Return the device, the root, the mount point and the type of a path's mount."""
        rows = [line.split() for line in text(self.at("/proc/self/mountinfo")).splitlines()]
        fitting = (row for row in reversed(rows) if path.is_relative_to(row[4]))
        row = max(fitting, key=lambda row: len(row[4]))
        return row[2], Path(row[3]), Path(row[4]), row[row.index("-") + 1]

    def is_volatile(self, folder: Path) -> bool:
        temporary = any(folder.is_relative_to(self.at(top)) for top in ("/tmp", "/var/tmp"))
        return temporary or self.mount(folder)[3] == "tmpfs"

    def beside(self, folder: Path) -> Path | None:
        """Return the broker's new folder by a path that `folder`'s entries can be renamed to. No
        rename crosses a mount, even one that binds a folder of the same file system.
        """
        (device, root, point, _), (other, top, at, _) = self.mount(self.data), self.mount(folder)
        inner = root / self.data.relative_to(point)
        together = existing(self.data).stat().st_dev == existing(folder).stat().st_dev
        if device == other and together and inner.is_relative_to(top):
            return at / inner.relative_to(top)
        return None

    def state(self) -> dict[str, Any]:
        """Return the fields of cluster.adoption.found.State."""
        folders, trees = (self.recorded.get(kind, {}).get("folders", ()) for kind in CLASSES)
        return {
            "stage": text(self.home / "stage").strip(),
            "running": [kind for kind in CLASSES if any(self.processes(kind))],
            "recorded": {kind: {**of, "start": []} for kind, of in self.recorded.items()},
            "whole": all(Path(folder, "meta.properties").exists() for folder in folders),
            "has_tree": all(children(Path(folder, "version-2")) for folder in trees),
            "deployed": (self.place["SETS"] / "kafka/good").exists(),
        }

    def look(self, names: list[str]) -> dict[str, Any]:
        """Return the fields of cluster.adoption.found.Machine. `names` are to be resolved."""
        servers = {k: [self.server(k, *one) for one in self.processes(k)] for k in CLASSES}
        folders = [Path(one) for broker in servers["kafka"] for one in broker["folders"]]
        voters = (item for voter in servers["zookeeper"] for item in voter["settings"].items())
        names += [value.partition(":")[0] for key, value in voters if key.startswith("server.")]
        sockets = run("ss", "-Htn", "state", "established").splitlines()
        disk = shutil.disk_usage(existing(self.data))
        is_old = len(folders) == 1 and same(folders[0], self.data)
        return {
            "servers": {kind: [{**one, "start": []} for one in of] for kind, of in servers.items()},
            "replicas": {
                one.name: replica(one) for top in folders for one in top.glob("*-*[0-9]/")
            },
            "free": sum({f.stat().st_dev: shutil.disk_usage(f).free for f in folders}.values()),
            "disk": [disk.total, disk.free],
            "occupied": not is_old and any(one.name not in STAYS for one in children(self.data)),
            "addresses": {name: resolved(name) for name in names},
            "sockets": [re.sub(r"[][]|::ffff:", "", line).split()[2:4] for line in sockets],
        }

    def before(self) -> Any:
        """Return what the command has left here of the cluster before its adoption, or None."""
        return json.loads(text(self.home / "before.json") or "null")

    # --- changes ---

    def write(self, name: str, content: str) -> None:
        self.home.parent.mkdir(parents=True, exist_ok=True)
        self.home.mkdir(mode=0o700, exist_ok=True)  # a server's arguments may hold a password
        new = self.home / f"{name}.new"
        new.write_text(content, "latin-1")
        run("sync", str(new))
        new.replace(self.home / name)
        run("sync", "-f", str(self.home))

    def mark(self, stage: str) -> None:
        self.write("stage", stage)

    def record(self, stage: str) -> None:
        """Note how the old servers run now. One that is stopped or starting keeps its record."""
        found = ((kind, self.server(kind, *of)) for kind in CLASSES for of in self.processes(kind))
        started = {kind: one for kind, one in found if one["number"] is not None}
        self.write("servers.json", json.dumps({**self.recorded, **started}))
        self.mark(stage)

    def forget(self) -> None:
        """The empty folder stays: it tells `destroy` that the servers' data are not its own."""
        for path in (self.home / "stage", *children(self.home), self.place["STAMPS_SEEN"]):
            path.unlink(missing_ok=True)

    def stop(self, kind: str) -> None:
        """Stop an old server for good. The fence comes first: something may restart it at once."""
        if not (old := self.recorded.get(kind)):
            return
        for folder in map(Path, old["folders"] if kind == "kafka" else ()):
            if folder.is_dir() and not same(folder, self.data):
                (folder / FENCE).mkdir(exist_ok=True)
        set_aside([old["config"]])
        run("sync", "-f", str(existing(Path(old["config"]))))
        files = old.get("unit_files", [])
        if files and not os.path.lexists(files[-1] + ASIDE):
            run("systemctl", "stop", old["unit"])
        running = [proc for proc, _ in self.processes(kind)]
        for proc in running:
            with suppress(ProcessLookupError):
                os.kill(int(proc.name), signal.SIGTERM)
        deadline = time.monotonic() + STOP_SECONDS
        while left := [proc.name for proc, _ in self.processes(kind) if proc in running]:
            if time.monotonic() > deadline:
                raise OSError(f"process {left[0]} has not ended within {STOP_SECONDS} s: end it")
            time.sleep(0.1)
        if files and not os.path.lexists(files[-1] + ASIDE):
            set_aside(files)
            run("systemctl", "daemon-reload")
        set_aside(old["files"])

    def take(self, voter_id: int) -> None:
        """Give Standfast's servers their folders, once the old ones have stopped."""
        if voter_id:
            for folder in (self.place[key] for key in ("ZOOKEEPER", "SNAPSHOTS", "TRANSACTIONS")):
                run("install", "-d", "-o", "zookeeper", "-g", "zookeeper", "-m", "750", str(folder))
            self.place["MYID"].write_text(f"{voter_id}\n")
            run("chown", "zookeeper:", str(self.place["MYID"]))
        old, started = self.recorded.get("kafka", {}), self.place["SETS"] / "kafka/current"
        if old.get("moves") and not started.exists():
            self.data.mkdir(parents=True, exist_ok=True)
            self.move(Path(old["folders"][0]), forth=True)
            run("chown", "-R", "kafka:", str(self.data))
            run("chmod", "750", str(self.data))
        run("sync")

    def move(self, old: Path, forth: bool) -> None:
        """Rename the entries of the old log directory into the new one, or back."""
        if not old.is_dir() or not self.data.is_dir():
            return  # the boot has emptied /tmp; or nothing was moved yet
        if not (new := self.beside(old)):
            raise OSError(f"{old} and {self.data} are no longer on one disk: is one not mounted?")
        source, target = (old, new) if forth else (new, old)
        entries = [
            entry
            for entry in children(source)
            # An old broker that stops at FENCE leaves empty checkpoints behind.
            if not (entry.name in STAYS or (forth and (new / entry.name).exists()))
            and not new.is_relative_to(entry)
        ]
        if entries and not same(old, new):
            with unused(old, new):
                for entry in entries:
                    entry.rename(target / entry.name)

    def retire(self, services: list[str]) -> None:
        """Stop these services of Standfast's, and remove their units."""
        units = self.place["UNITS"]
        for service in services:
            ours = f"{self.layout['SETS']}/{service}/"
            links = [p for p in children(units) if p.is_symlink() and ours in str(p.readlink())]
            for verb in ("stop", "disable") if links else ():  # disable removes the links too
                run("systemctl", verb, *(link.name for link in links))
            for name in ("good", "current"):
                (self.place["SETS"] / service / name).unlink(missing_ok=True)

    def give_back(self, compacted: list[str]) -> None:
        """Undo `take` and `stop`, once Standfast's servers are retired. What they alone wrote is
        put aside.
        """
        theirs = {path for old in self.recorded.values() for path in old["files"]}
        voter = [self.place[key] / "version-2" for key in ("SNAPSHOTS", "TRANSACTIONS")]
        left = [
            path
            for path in (self.place["MYID"], *voter)
            if str(path) not in theirs or os.path.lexists(f"{path}{ASIDE}")
        ]
        self.clear(left, self.place["ZOOKEEPER"])
        if "kafka" in self.recorded:
            self.return_log(self.recorded["kafka"], compacted)
        owned = [(Path(path), old) for old in self.recorded.values() for path in old["owners"]]
        for path, old in sorted(owned, key=lambda pair: pair[0]):
            if path.is_dir() and (old["moves"] or any(map(path.is_relative_to, self.homes))):
                run("chown", "-R", old["user"], str(path))
                restore_owner(old, path)
        for old in self.recorded.values():
            for folder in old["folders"]:
                with suppress(FileNotFoundError):
                    Path(folder, FENCE).rmdir()
            put_back([*old["files"], *old.get("unit_files", ()), old["config"]])
        run("systemctl", "daemon-reload")
        run("sync")

    def return_log(self, old: Server, compacted: list[str]) -> None:
        """A log that stayed behind catches up. But it would keep the keys of a `compacted` topic
        whose tombstones are gone by now: such replicas are put aside, and copied anew.
        """
        folders, home = [*map(Path, old["folders"])], self.place["KAFKA"]
        for path in filter(Path.is_file, self.data.glob("*standfast-*")):  # its stamp, its reserve
            path.unlink()
        if old["moves"]:
            folders[0].mkdir(parents=True, exist_ok=True)
            self.move(folders[0], forth=False)
        for folder in (one for one in folders if (one / FENCE).exists() and not old["moves"]):
            stale = [p for p in children(folder) if p.name.rpartition("-")[0] in compacted]
            with suppress(InUse), unused(folder):  # it was fenced, and never stopped
                self.clear(stale, Path(f"{folder}{ASIDE}"))
        if any(same(folder, home) for folder in folders):  # Kafka starts beside no other folder
            self.clear([self.data, home / "damaged", home / "salvage"], self.place["STATE"])
        elif not old["moves"]:
            self.clear(children(self.data), home)

    def clear(self, paths: list[Path], home: Path) -> None:
        """Move what there is of these into a new folder in `home`."""
        for path in filter(Path.exists, paths):
            to = home / time.strftime("before-return-%Y%m%dT%H%M%S") / path.parent.name
            to.mkdir(parents=True, exist_ok=True)
            shutil.move(path, to)

    def start(self, kind: str) -> None:
        """Start an old server as it ran, unless it runs. A boot may have emptied /tmp."""
        if not (old := self.recorded.get(kind)) or any(self.processes(kind)):
            return
        for path in old["folders"]:
            Path(path).mkdir(parents=True, exist_ok=True)
            restore_owner(old, Path(path))
        if kind == "zookeeper" and not (myid := Path(old["files"][0])).exists():
            myid.write_text(f"{old['number']}\n")
            myid.chmod(0o644)
        if unit := old.get("unit"):
            run("systemctl", "start", unit)
        else:
            run("systemd-run", "--collect", f"--unit={kind}{ASIDE}.service", *old["start"])


if __name__ == "__main__":
    method, layout, own = sys.argv[1:]
    os.umask(0o022)
    if method not in ("look", "state", "before"):  # a killed command's script may still be running
        fcntl.flock(os.open("/var/lib", os.O_RDONLY), fcntl.LOCK_EX)
    try:
        print(json.dumps(getattr(Machine(json.loads(layout)), method)(**json.loads(own))))
    except OSError as error:
        sys.exit(str(error))
