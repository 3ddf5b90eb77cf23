"""An installation from a bundle: it copies the bundle's archives, and never downloads."""

from __future__ import annotations

import json
import shlex
import shutil
import sys
from collections.abc import Mapping
from pathlib import Path

from standfastctl.archives.archive import sha256
from standfastctl.archives.errors import BuildError

# bundle/install.py unpacks the bundle there. Its manifest has the options that made it, and each
# archive's name and SHA-256 by the digest of that archive's inputs.
MANIFEST = Path(sys.prefix, "bundle", "manifest.json")


def installed() -> bool:
    """Whether this Standfast was installed from a bundle."""
    return MANIFEST.parent.is_dir()


def copy(out: Path, inputs: str, options: Mapping[str, str]) -> None:
    """Write `out` from the bundle's archive of these inputs. `options` are those of the command
    `bundle` that would add it. Raises BuildError, OSError.
    """
    part = out.with_name(f"{out.name}.part")
    damaged = BuildError(str(MANIFEST.parent), "is damaged: install the bundle again")
    try:
        manifest = json.loads(MANIFEST.read_text("utf-8"))
        if inputs not in manifest["archives"]:
            raise BuildError(out.name, _lacking(manifest["options"], options))
        name, checksum = manifest["archives"][inputs]
        out.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(MANIFEST.parent / name, part)
        if sha256(part) != checksum:
            raise damaged
        part.replace(out)
    except FileNotFoundError, ValueError:
        raise damaged from None
    finally:
        part.unlink(missing_ok=True)


def _lacking(given: Mapping[str, list[str]], needed: Mapping[str, str]) -> str:
    """Return the remedy: the command for a bundle with all that this one has, and with `needed`."""
    words = ["standfastctl", "bundle"]
    for option, values in given.items():
        if all_of := sorted({*values, needed.get(option, "")} - {""}):
            words.append(f"--{option}={','.join(all_of)}")
    return (
        "is not in the bundle that Standfast was installed from. On a machine with a network run "
        f"`{shlex.join(words)}`, and install that file here (docs/start/offline.md)"
    )
