"""Install Standfast from this bundle, or update it. Needs no network, no pip and no root."""

# This is the bundle's __main__.py, which head.sh runs once the checksum fits. It may import only
# the standard library. It unpacks the wheels itself: Debian's Python comes without ensurepip.

from __future__ import annotations

import argparse
import compileall
import fcntl
import json
import os
import platform
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
import venv
from pathlib import Path
from zipfile import ZipFile

COMMANDS = ("standfastctl", "standfast")
PYTHON = "{}.{}".format(*sys.version_info)
TRIAL = "import confluent_kafka, paramiko, standfastctl.cli"  # these load native code
TRIAL_SECONDS = 300


class Refused(Exception):
    """The bundle cannot be installed here. The message says why, and what to do."""


def main() -> None:
    """Install the bundle that sys.argv[0] names. Exits with 1 if that fails."""
    parser = argparse.ArgumentParser(f"sh {sys.argv[0]}", description=__doc__)
    where = "install into DIR/bin and DIR/share/standfast (default: ~/.local)"
    parser.add_argument("--prefix", metavar="DIR", help=where)
    given = parser.parse_args().prefix
    prefix = Path(os.path.expanduser(given or "~/.local")).resolve()  # noqa: PTH111 (never raises)
    if given:
        os.umask(0o022)  # other users may run it; nothing in it is secret
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        with ZipFile(sys.argv[0]) as bundle:
            version = install(bundle, prefix, shared=bool(given))
    except (Refused, OSError, ValueError, subprocess.TimeoutExpired) as error:
        sys.exit(f"standfast: nothing was installed: {error}")
    except KeyboardInterrupt:
        print("standfast: interrupted: run it again", file=sys.stderr)
        sys.exit(130)
    ours = prefix / "bin" / COMMANDS[0]
    print(f"Installed Standfast {version} as {ours}")
    if Path(shutil.which(ours.name) or "").resolve() != ours.resolve():
        print(f'Next: export PATH={shlex.quote(str(ours.parent))}:"$PATH"')


def install(bundle: ZipFile, prefix: Path, shared: bool) -> str:
    """Make a new installation beside the current one, switch to it by one rename, and return its
    version. `shared` compiles it, for users who may not write there. Raises Refused, OSError.
    """
    manifest = json.loads(bundle.read("manifest.json"))
    machine, processors = platform.machine(), manifest["options"]["processor"]
    if sys.platform != "linux":
        raise Refused("a bundle holds wheels for Linux only: install Standfast with pipx here")
    if machine not in processors:
        option = f"--processor={','.join([*processors, machine])}"
        raise Refused(f"this bundle is not for {machine}: make one by standfastctl bundle {option}")
    home = prefix / "share/standfast"
    current = home / "current"
    links = {prefix / "bin" / name: current / "bin" / name for name in COMMANDS}
    for link, to in links.items():
        if os.path.lexists(link) and not (link.is_symlink() and link.readlink() == to):
            remedy = f"remove it (pipx uninstall {link.name}), or give --prefix DIR"
            raise Refused(f"{link} is not from a bundle: {remedy}")
    home.mkdir(parents=True, exist_ok=True)
    with (home / "lock").open("a") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Refused(f"another installation into {prefix} is running: wait for it") from None
        before, new = current.resolve(), home / f"release-{manifest['version']}-{time.time_ns()}"
        try:
            _fill(new, bundle, manifest["wheels"][machine], shared)
            (prefix / "bin").mkdir(exist_ok=True)
            for link, to in links.items():
                if not link.is_symlink():
                    link.symlink_to(to)
            (new / "link").symlink_to(new.name)
            (new / "link").replace(current)
        finally:
            # The one before stays: a command may still be running from it.
            for folder in set(home.glob("release-*")) - {before, current.resolve()}:
                if folder == new or current.resolve() == new:
                    shutil.rmtree(folder, ignore_errors=True)
            for link in links:
                if link.is_symlink() and not current.exists():
                    link.unlink()
    return str(manifest["version"])


def _fill(folder: Path, bundle: ZipFile, wheels: list[str], shared: bool) -> None:
    """Make `folder` a virtual environment with these wheels, and the archives in bundle/."""
    venv.create(folder, symlinks=True)
    names = [name for name in bundle.namelist() if name in wheels or not name.endswith(".whl")]
    bundle.extractall(folder / "bundle", names)
    libraries, python = folder / f"lib/python{PYTHON}/site-packages", folder / "bin/python"
    for name in wheels:
        with ZipFile(folder / "bundle" / name) as wheel:
            for member in wheel.infolist():
                member.filename = re.sub(r"^[^/]+\.data/(pure|plat)lib/(?=.)", "", member.filename)
                wheel.extract(member, libraries)
    for name in COMMANDS:
        script = f'#!/bin/sh\nexec {shlex.quote(str(python))} -P -m {name} "$@"\n'
        (folder / "bin" / name).write_text(script)
        (folder / "bin" / name).chmod(0o755)
    if shared:
        compileall.compile_dir(libraries, quiet=2)
    trial = subprocess.run(
        [python, "-Ic", TRIAL], capture_output=True, text=True, timeout=TRIAL_SECONDS
    )
    if trial.returncode:
        reason = trial.stderr.strip().rpartition("\n")[2]
        raise Refused(
            f"its libraries do not load ({reason}): see docs/start/offline.md#requirements"
        )


if __name__ == "__main__":
    main()
