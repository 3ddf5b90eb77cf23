"""Lists or deletes a broker's segments, on the host itself; prints the disk as one JSON object.

Sent over SSH and run by the host's own Python as root. It imports nothing but the standard library,
and writes no file, so it works on a disk that has no byte left.

    DATA                      list
    DATA release              give up the reserve first
    DATA trim CUTS            first delete the segments below these offsets: {"trades-0": 1200}
"""

from __future__ import annotations

import json
import os
import struct
import subprocess
import sys
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Any

RESERVE = ".standfast-reserve"
UNIT = "kafka.service"
PARTS = (".log", ".index", ".timeindex", ".txnindex")
SYSTEMD = 60.0  # seconds


def logs(folder: Path) -> list[Path]:
    """A replica's segments, the oldest first."""
    return sorted(path for path in folder.glob("*.log") if path.stem.isdigit())


def newest(log: Path) -> int:
    """When (Unix ms) a closed segment's last record was stored. The file's own time is only an
    upper bound: a replica that was fetched anew has young files.
    """
    with suppress(OSError, struct.error), log.with_suffix(".timeindex").open("rb") as index:
        index.seek(-12, os.SEEK_END)
        if (stored := struct.unpack(">qi", index.read())[0]) > 0:
            return int(stored)
    return int(log.stat().st_mtime * 1000)


def closed(folder: Path) -> list[tuple[int, int, int, int]]:
    """Return first offset, end offset, bytes and time of each segment but the active one."""
    found = []
    for log, following in pairwise(logs(folder)):
        with suppress(FileNotFoundError):  # Kafka has just deleted it
            found.append((int(log.stem), int(following.stem), log.stat().st_size, newest(log)))
    return found


def look(data: Path) -> dict[str, Any]:
    """Describe the disk. `freeing` are the bytes that Kafka has marked, and deletes in a minute."""
    disk, freeing, high = os.statvfs(data), 0, {}
    for path in data.glob("*/*.deleted"):
        with suppress(FileNotFoundError):
            freeing += path.stat().st_blocks * 512
    with suppress(OSError, ValueError):  # without it, no record counts as committed here
        lines = (data / "replication-offset-checkpoint").read_text().splitlines()[2:]
        high = {f"{topic}-{number}": int(at) for topic, number, at in map(str.split, lines)}
    return {
        "size": disk.f_blocks * disk.f_frsize,
        "free": disk.f_bavail * disk.f_frsize,
        "freeing": freeing,
        "reserve": (data / RESERVE).exists(),
        "replicas": {name: (at, closed(data / name)) for name, at in high.items()},
    }


def trim(data: Path, cuts: dict[str, int]) -> None:
    """Delete the segments that end at their replica's cut or before. The oldest go first, so that
    an interruption leaves no gap. The active segment stays. The broker must not run.
    """
    for name, cut in cuts.items():
        for log, following in pairwise(logs(data / name)):
            for part in PARTS if int(following.stem) <= cut else ():
                log.with_suffix(part).unlink(missing_ok=True)
    for path in data.glob("*/*.deleted"):
        path.unlink()


def systemctl(*words: str, check: bool = True) -> None:
    """Run systemctl for the broker."""
    command = ["systemctl", *words, UNIT]
    subprocess.run(command, check=check, timeout=SYSTEMD, stdout=subprocess.DEVNULL)


def main(data: Path, action: str = "", cuts: str = "") -> None:
    """Do what is asked, and print the disk."""
    if action == "release":
        (data / RESERVE).unlink(missing_ok=True)
    if action == "trim":
        try:
            # A controlled shutdown would wait for minutes where the other brokers are down.
            systemctl("stop", "--no-block")
            systemctl("kill", "--signal=KILL", check=False)
            systemctl("stop")
            trim(data, json.loads(cuts))
        finally:
            systemctl("start", "--no-block")
    print(json.dumps(look(data)))


if __name__ == "__main__":
    main(Path(sys.argv[1]), *sys.argv[2:])
