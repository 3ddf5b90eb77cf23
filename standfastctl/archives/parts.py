"""`python -m standfastctl.archives.parts`: every jar and Python package, as a CycloneDX list."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import Any

from standfastctl.archives.audit import LOCKS, TOOLS
from standfastctl.archives.errors import BuildError
from standfastctl.archives.jars import Jar, read_lock
from standfastctl.paths import HOME

OUT = HOME / "build/parts.cdx.json"


def component(jar: Jar) -> dict[str, Any]:
    """A jar, as CycloneDX has it."""
    group, name, *classifier, version = jar.coordinates.split(":")
    purl = f"pkg:maven/{group}/{name}@{version}"
    purl += f"?classifier={classifier[0]}" if classifier else ""
    return {
        "type": "library",
        "bom-ref": purl,
        "group": group,
        "name": name,
        "version": version,
        "purl": purl,
        "hashes": [{"alg": "SHA-256", "content": jar.sha256}],
    }


def packages(lock: str) -> dict[str, Any]:
    """The list of a requirements file, as cyclonedx-py makes it. Raises BuildError."""
    command = [
        str(TOOLS / "cyclonedx-py"),
        "requirements",
        "--short-PURLs",
        "--output-reproducible",
    ]
    try:
        done = subprocess.run([*command, str(HOME / lock)], capture_output=True, text=True)
    except FileNotFoundError:
        raise BuildError("cyclonedx-py", "is not installed: `make parts` brings it") from None
    if done.returncode:
        raise BuildError("cyclonedx-py", f"{lock}: {done.stderr.strip()}")
    found: dict[str, Any] = json.loads(done.stdout)
    return found


def parts() -> dict[str, Any]:
    """All of it, each part once. Raises BuildError."""
    lists = [packages(lock) for lock in LOCKS]
    python = [{**c, "bom-ref": c["purl"]} for of in lists for c in of["components"]]
    java = [component(jar) for jars in read_lock().values() for jar in jars.values()]
    every = {one["purl"]: one for one in (*python, *java)}
    return {
        "bomFormat": "CycloneDX",
        "specVersion": lists[0]["specVersion"],
        "version": 1,
        "components": [every[purl] for purl in sorted(every)],
    }


def main() -> int:
    """Write the list."""
    try:
        found = parts()
    except BuildError as error:
        print(f"standfast: {error}", file=sys.stderr)
        return 1
    OUT.parent.mkdir(exist_ok=True)
    OUT.write_text(json.dumps(found, indent=1) + "\n")
    print(f"{OUT.relative_to(HOME)}: {len(found['components'])} parts")
    return 0


if __name__ == "__main__":
    sys.exit(main())
