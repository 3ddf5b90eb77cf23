"""`python -m standfastctl.archives.audit`: has a locked Python package a known hole?

pip-audit asks a database. Where it reaches none it finds no hole, and ends well: here that is told.
"""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Mapping
from typing import Any

from standfastctl.archives.errors import BuildError
from standfastctl.paths import HOME

TOOLS = HOME / "build/tools/bin"
LOCKS = ("requirements.lock", "consumers/requirements.lock")
SECONDS = 600


def holes(answer: Mapping[str, Any]) -> list[str]:
    """A line for each hole that pip-audit names in its JSON. Raises BuildError where the database
    did not tell of every package.
    """
    packages = answer["dependencies"]
    if untold := [package for package in packages if "skip_reason" in package]:
        first = f"{untold[0]['name']}: {untold[0]['skip_reason']}"
        what = f"told nothing of {len(untold)} of {len(packages)} packages ({first})"
        raise BuildError("the database of known holes", f"{what}; can this machine reach it?")
    return [
        f"{package['name']} {package['version']}: {hole['id']}"
        f" (mended in {', '.join(hole['fix_versions']) or 'no version yet'})"
        for package in packages
        for hole in package["vulns"]
    ]


def run() -> list[str]:
    """The holes in all locked packages. Raises BuildError."""
    locks = [word for lock in LOCKS for word in ("--requirement", str(HOME / lock))]
    command = [str(TOOLS / "pip-audit"), "--disable-pip", "--require-hashes", "--format", "json"]
    try:
        done = subprocess.run([*command, *locks], capture_output=True, text=True, timeout=SECONDS)
        return holes(json.loads(done.stdout))
    except FileNotFoundError:
        raise BuildError("pip-audit", "is not installed: `make audit-deps` brings it") from None
    except subprocess.TimeoutExpired:
        raise BuildError("pip-audit", f"did not end within {SECONDS} s") from None
    except ValueError:
        said = (done.stderr.strip().splitlines() or ["nothing"])[-1]
        raise BuildError("pip-audit", f"could not ask the database: {said}") from None


def main() -> int:
    """Print them; returns 0 where there is none, and all packages were looked at."""
    try:
        found = run()
    except BuildError as error:
        print(f"standfast: {error}", file=sys.stderr)
        return 1
    print("\n".join(found) or "no package has a known hole")
    return int(bool(found))


if __name__ == "__main__":
    sys.exit(main())
