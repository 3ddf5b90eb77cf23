"""Print, as one JSON object, a preflight's survey of this machine, which may still be bare.

It extends asking/look.py, and is sent and run together with it. argv[1] is look's request, with
this script's own request under "survey". Both also run on Python 3.9.
"""

from __future__ import annotations

import json
import os
import re
import socket
import subprocess
import sys
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from standfastctl.queries import look

LOCKS = ("/var/lib/dpkg/lock-frontend", "/var/lib/dpkg/lock", "/var/lib/apt/lists/lock")
ENFORCE = "/sys/fs/selinux/enforce"
EXECMEM = "/sys/fs/selinux/booleans/allow_execmem"  # Debian's policy has it


def disk(path: str) -> dict[str, Any]:
    """Describe the file system that a directory will be on, even if it does not exist yet."""
    place = next(p for p in (Path(path), *Path(path).parents) if p.is_dir())
    size = os.statvfs(place)
    kind, options = look.mount(str(place))
    room = {"size": size.f_blocks * size.f_frsize, "free": size.f_bavail * size.f_frsize}
    room.update(inodes=size.f_files, free_inodes=size.f_favail)
    return {**room, "used": 0, "recent": 0, "kind": kind, "options": options}


def noexec(paths: Iterable[str]) -> list[str]:
    """Return the `paths` on a noexec mount. A path that does not exist yet is judged by its nearest
    parent.
    """
    places = {p: next(d for d in (Path(p), *Path(p).parents) if d.is_dir()) for p in paths}
    return [path for path, at in places.items() if os.statvfs(at).f_flag & os.ST_NOEXEC]


def installing(locks: Iterable[str] = LOCKS) -> str:
    """Return the program that holds a lock of apt's or dpkg's; "" if none does."""
    inodes = {str(Path(path).stat().st_ino) for path in locks if Path(path).exists()}
    for line in look.text("/proc/locks").splitlines():
        found = re.search(r"WRITE (\d+) \w+:\w+:(\d+) ", line)
        if found and found[2] in inodes:
            return look.text(f"/proc/{found[1]}/comm").strip() or f"process {found[1]}"
    return ""


def namespaces() -> str:
    """Return why a process cannot get namespaces of its own; "" if it can."""
    command = ["unshare", "--mount", "--user", "true"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=10)
    return done.stderr.strip() if done.returncode else ""


def fapolicyd_enforces(folder: str = "/etc/fapolicyd") -> bool:
    """Whether fapolicyd runs, is not permissive, and has no rule that names Standfast's folder."""
    settings = look.text(f"{folder}/fapolicyd.conf")
    if not settings or re.search(r"^permissive\s*=\s*1", settings, re.MULTILINE):
        return False
    if re.search(r"^allow.*/opt/standfast/", look.text(f"{folder}/compiled.rules"), re.MULTILINE):
        return False
    return look.said("systemctl", "is-active", "fapolicyd").strip() == "active"


def owns(address: str) -> bool:
    """Whether a server could listen on an address."""
    with socket.socket() as one:
        try:
            one.bind((address, 0))
        except OSError:
            return False
    return True


def survey(asked: Mapping[str, Any]) -> dict[str, Any]:
    """What only a preflight wants to know. Raises OSError, subprocess.SubprocessError."""
    shown = os.umask(0)
    os.umask(shown)
    return {
        "umask": shown,
        "noexec": noexec(asked["programs"]),
        "installing": installing(),
        "interrupted": any(p.name.isdigit() for p in Path("/var/lib/dpkg/updates").glob("*")),
        "namespaces": namespaces(),
        "owns_address": owns(asked["address"]),
        "greeting": look.said("bash", "-lc", "true").partition("\n")[0],
        "hosts_file": look.text("/etc/hosts"),
        "selinux": {"1": "enforcing", "0": "permissive"}.get(look.text(ENFORCE).strip(), ""),
        "denies_execmem": look.text(EXECMEM).startswith("0"),
        "fapolicyd": fapolicyd_enforces(),
        "sockets": {kind: look.listeners(kind) for kind in ("tcp", "udp", "raw")},
    }


def main() -> None:
    """Look at what argv[1] asks, and print it."""
    asked = json.loads(sys.argv[1])
    try:
        found = look.look(asked)
        found["disks"] = {path: disk(path) for path in asked["disks"]} | found["disks"]
        seen: dict[str, Any] = {"look": found, "survey": survey(asked["survey"])}
    except (OSError, ValueError, subprocess.SubprocessError) as error:
        seen = {"complaint": str(error)}
    print(json.dumps(seen))


if __name__ == "__main__":
    main()
