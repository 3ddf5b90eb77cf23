"""Print, as one JSON object, the sets and archives that rolls have left on this machine.

Sent over SSH and run by the host's own Python as root: it changes nothing, and imports nothing but
the standard library. cluster/roll/stale.py says what it prints.
"""

from __future__ import annotations

import json
import re
from contextlib import suppress
from pathlib import Path
from typing import Any

SETS, ARCHIVES, RUN = Path("/etc/standfast"), Path("/opt/standfast"), Path("/run/standfast")
LINKS = ("staged", "current", "good", "previous")
LONGEST = 2**20  # bytes; a larger file is a user's own, and names no archive
FINGERPRINT = re.compile(r"[0-9a-f]{16}")


def used(service: Path) -> list[str]:
    """Return the sets that a service's links and its running process name."""
    found = [str((service / name).readlink()) for name in LINKS if (service / name).is_symlink()]
    for note in ("fingerprint", "applied"):
        with suppress(OSError):
            found.append((RUN / service.name / note).read_text().strip())
    return sorted(set(found))


def look() -> dict[str, Any]:
    """Return the sets in use, all sets, all archives, and the archives that a link names."""
    services = [path for path in sorted(SETS.iterdir()) if path.is_dir()]
    there = [path for of in services for path in of.iterdir() if FINGERPRINT.fullmatch(path.name)]
    return {
        "used": {of.name: found for of in services if (found := used(of))},
        "sets": [
            {
                "service": path.parent.name,
                "name": path.name,
                "at": path.stat().st_mtime,
                "archives": sorted(
                    {
                        name
                        for file in path.iterdir()
                        if file.is_file() and file.stat().st_size < LONGEST
                        for name in re.findall(
                            rf"{ARCHIVES}/[\w.-]+/[\w.-]+", file.read_text(errors="replace")
                        )
                    }
                ),
            }
            for path in there
            if not path.is_symlink()
        ],
        "archives": [str(p) for p in sorted(ARCHIVES.glob("*/*")) if not p.is_symlink()],
        "linked": [str(p.resolve()) for p in sorted(ARCHIVES.glob("*/*")) if p.is_symlink()],
    }


if __name__ == "__main__":
    print(json.dumps(look()))
