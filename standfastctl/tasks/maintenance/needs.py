"""Print, as one JSON object, what this machine needs: upgrades, restarts or a reboot.

Sent over SSH and run by the host's own Python as root: it changes nothing, and imports nothing but
the standard library. argv[1:] are systemd units, after --packages where apt is to be asked too.
cluster.maintenance.needs says what it prints.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

RUN = Path("/run/standfast")  # what each service started with: each start writes it anew
UPGRADES, WHOLE = "apt-get --simulate --fix-broken --with-new-pkgs upgrade", "standfast-whole"


def said(*command: str) -> str:
    """Return a command's output; "" if the command is missing or times out."""
    try:
        done = subprocess.run(
            command, capture_output=True, text=True, timeout=60, env={**os.environ, "LC_ALL": "C"}
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout.strip()


def replaced(maps: str, java: str) -> list[str]:
    """Return the packages' files that a process still uses, though they were replaced. `maps` is
    its /proc/PID/maps; `java` is the Java that a start would use now, or "".
    """
    found = re.findall(r"(/(?:usr|lib|lib64|bin|sbin)/\S+) \(deleted\)$", maps, re.MULTILINE)
    others = set(re.findall(r"(/\S+/bin/java)$", maps, re.MULTILINE)) - {java}
    return sorted({*found, *(others if java else ())})


def renewed(environment: str) -> list[str]:
    """Return a consumer's certificate file if it was renewed since the consumer started, which
    presents the old one until its next start. `environment` is its /proc/PID/environ.
    """
    found = re.search(r"(?:^|\0)STANDFAST_IDENTITY=([^\0]+)", environment)
    if not found:
        return []
    own = Path(found[1], "identity.pem")
    started = RUN / own.parent.name / "fingerprint"
    try:
        return [str(own)] if own.stat().st_mtime > started.stat().st_mtime else []
    except OSError:  # a deploy brings what is missing
        return []


def process(unit: str) -> list[str]:
    """Return the replaced files and the renewed certificate of a unit's main process."""
    pid = said("systemctl", "show", "--value", "-p", "MainPID", unit)
    try:
        here = Path(f"/proc/{int(pid or 0)}")
        java = (here / "cmdline").read_text(errors="replace").partition("\0")[0]  # a link
        now = os.path.realpath(java) if re.fullmatch(r"/.*/java", java) else ""
        environment = (here / "environ").read_text(errors="replace")
        return replaced((here / "maps").read_text(), now) + renewed(environment)
    except OSError:  # it does not run
        return []


def rebuilt(image: str, version: str) -> str:
    """Return the version of the running kernel's package, `image`, if `uname -v` names another.
    Only Debian's kernels name theirs; Ubuntu gives each build a package of its own.
    """
    return image if " Debian " in version and image not in version else ""


def look(units: list[str], packages: bool = True) -> dict[str, Any]:
    """Return the machine's needs; with `packages` also apt's upgrades, which takes seconds."""
    upgrades = said("sh", "-c", f"{UPGRADES} && echo {WHOLE}") if packages else WHOLE
    if not upgrades.endswith(WHOLE):
        sys.exit(f"apt does not say what is new; try there: {UPGRADES}")
    release, version = os.uname().release, os.uname().version
    image, kernels = "", []
    if shutil.which("dpkg-query"):
        image = said("dpkg-query", "-W", "-f", "${Version}", f"linux-image-{release}")
        kernels = said("sh", "-c", "linux-version list | linux-version sort").split()
    since = said("systemctl", "show", "--value", "-p", "UserspaceTimestampMonotonic")
    wanted, by = Path("/run/reboot-required"), Path("/run/reboot-required.pkgs")
    return {
        "boot": Path("/proc/sys/kernel/random/boot_id").read_text().strip(),
        "up": time.monotonic() - int(since or 0) / 1e6,
        "kernel": {
            "runs": release,
            "newest": kernels[-1] if kernels else "",
            "rebuilt": rebuilt(image, version),
        },
        "asked": wanted.exists(),
        "asked_by": sorted(set(by.read_text().split())) if by.exists() else [],
        "replaced": {unit: files for unit in units if (files := process(unit))},
        # An interrupted run leaves packages that are only to be configured.
        "upgrades": list(dict.fromkeys(re.findall(r"(?m)^(?:Inst|Conf) (\S+)", upgrades))),
    }


if __name__ == "__main__":
    asked = [word for word in sys.argv[1:] if word != "--packages"]
    print(json.dumps(look(asked, packages="--packages" in sys.argv)))
