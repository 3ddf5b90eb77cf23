"""`standfastctl bundle`: one file that installs Standfast on a control node without a network.

It is head.sh, followed by a zip archive:

    __main__.py      install.py
    manifest.json    the options, each control node's wheels, and each archive by its inputs
    SHA256SUMS       of every wheel and archive
    wheels/          for the control node
    archives/        for the hosts, ready to be sent; archives/offline.py reads them
"""

from __future__ import annotations

import hashlib
import json
import os
import shlex
import sys
import tempfile
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import product
from pathlib import Path
from typing import Any, BinaryIO
from zipfile import ZIP_DEFLATED, ZIP_STORED, ZipFile

from standfastctl import __version__
from standfastctl.archives import artifacts, crypto, offline, pytree, servers, stamp
from standfastctl.archives.archive import sha256
from standfastctl.archives.errors import BuildError
from standfastctl.bundle import wheels
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.system.releases import PYTHONS
from standfastctl.errors import RefusedError, UsageError
from standfastctl.paths import PROJECT

HERE = Path(__file__).parent
NAME = f"standfast-{__version__}.run"
CONTROL_PYTHON = "3.15"  # requirements.lock is made for it
HEAD = (HERE / "head.sh").read_text("ascii")


def main(to: str, python: str, requirements: str, processor: str, inventory: str) -> int:
    """Write the bundle and return 0. The options are lists with commas; `inventory` may be "".
    Raises UsageError on a wrong option. Raises RefusedError, BuildError, InventoryError, OSError.
    """
    if offline.installed():
        then = "run it on a machine with a network, in a clone or after `pipx install`"
        raise RefusedError("this Standfast was installed from a bundle, and cannot download", then)
    pythons = _chosen("--python", python or ",".join(PYTHONS), PYTHONS)
    machines = _chosen("--processor", processor or pytree.PROCESSOR, crypto.CLASSIFIERS)
    files = [Path(name).expanduser().absolute() for name in requirements.split(",") if name]
    for file in files:
        if not file.is_file():
            raise UsageError(f"--requirements: there is no file {file}")
    files = sorted({*files, *(_of_inventory(Path(inventory)) if inventory else ())})
    out = Path(to or ".").expanduser()
    out = out / NAME if out.is_dir() or to.endswith("/") else out
    options = {
        "python": pythons,
        "processor": machines,
        "requirements": [os.path.relpath(file, PROJECT) for file in files],
    }
    with _whole(out) as opened, tempfile.TemporaryDirectory(prefix="standfast-") as folder:
        _say("building Standfast's own wheels")
        own, control, archives = wheels.own(Path(folder)), {}, list(_java(machines))
        for machine in machines:
            _say(f"collecting the wheels for a control node on {machine}")
            control[machine] = [*own, *wheels.locked(own[0], CONTROL_PYTHON, machine)]
        for version, machine in product(pythons, machines):
            _say(f"collecting the wheels for hosts with Python {version} on {machine}")
            try:
                archives += _trees(version, machine, files)
            except BuildError as error:
                error.add_note(f"that was for --python={version} --processor={machine}")
                raise
        write(opened, options, control, archives)
    print(f"Wrote {out}, {out.stat().st_size / 1e6:.0f} MB, SHA-256 {sha256(out)}")
    for option, values in options.items():
        print(f"  {option}: {', '.join(values) or 'none'}")
    print(f"Next, on the control node without a network:\n  sh {shlex.quote(out.name)}")
    return 0


def _say(what: str) -> None:
    print(f"standfast: {what}", file=sys.stderr, flush=True)


def _chosen(option: str, text: str, known: Collection[str]) -> list[str]:
    words = text.replace(",", " ").split()
    if not words or not set(words) <= set(known):
        raise UsageError(f"{option}: must be one or more of {','.join(known)}, is {text}")
    return sorted(set(words))


def _of_inventory(path: Path) -> list[Path]:
    """Return the requirements files of an inventory's scripts. Raises InventoryError."""
    cluster = load(path)
    for service, server in (("kafka", cluster.kafka), ("zookeeper", cluster.zookeeper)):
        if server and server.archive.parent != stamp.OUT:
            _say(f"{service}.archive is your own file, and not bundled: copy {server.archive} too")
    scripts = artifacts.with_libraries(cluster)
    return [PROJECT / script.requirements for script in scripts if script.requirements]


def _java(machines: list[str]) -> Iterator[Path]:
    """Yield the archives of jars, built where they are not up to date. Raises BuildError."""
    for service in servers.ARCHIVES:
        servers.build(service)
        yield servers.place(service)
    yield from map(artifacts.crypto_archive, machines)


def _trees(python: str, machine: str, files: list[Path]) -> Iterator[Path]:
    """Yield the hosts' Python programs, and each requirements file's libraries, likewise."""
    yield artifacts.host_archive(python, machine)
    for file in files:
        name = f"scripts-{sha256(file)[: artifacts.KEPT]}-{pytree.tag(python)}-{machine}.tar"
        yield pytree.build_tree(file, python, stamp.OUT / name, machine)


@contextmanager
def _whole(out: Path) -> Iterator[BinaryIO]:
    """Yield a file that becomes `out` if the block ends well. Only a bundle is replaced."""
    if os.path.lexists(out):
        mark = HEAD[: HEAD.index(",")].encode()
        with out.open("rb") if out.is_file() else tempfile.TemporaryFile() as there:
            if there.read(len(mark)) != mark:
                raise RefusedError(f"{out} exists, and is no bundle", "name another file with --to")
    if not out.parent.is_dir():
        raise UsageError(f"--to: there is no folder {out.parent}")
    part = out.with_name(f".{out.name}.{os.getpid()}.part")
    try:
        with part.open("w+b") as file:
            yield file
            file.flush()
            os.fsync(file.fileno())
        part.replace(out)
    finally:
        part.unlink(missing_ok=True)


def write(
    file: BinaryIO,
    options: Mapping[str, Sequence[str]],
    control: Mapping[str, Sequence[Path]],
    archives: Sequence[Path],
) -> None:
    """Write a bundle into an empty file. `control` has the wheels by processor."""

    def head(size: int, checksum: str) -> bytes:  # always of the same length
        text = HEAD.replace("@PYTHON@", CONTROL_PYTHON)
        return text.replace("@SIZE@", f"{size:12}").replace("@SHA256@", checksum).encode()

    members = {f"wheels/{wheel.name}": wheel for some in control.values() for wheel in some}
    members |= {f"archives/{archive.name}": archive for archive in archives}
    noted = {f"archives/{archive.name}": stamp.noted(archive) for archive in archives}
    manifest: dict[str, Any] = {
        "version": __version__,
        "options": options,
        "wheels": {of: [f"wheels/{wheel.name}" for wheel in some] for of, some in control.items()},
        "archives": {inputs: (name, checksum) for name, (inputs, checksum) in noted.items()},
    }
    start = file.write(head(0, "0" * 64))
    with ZipFile(file, "w", strict_timestamps=False) as packed:
        packed.write(HERE / "install.py", "__main__.py")
        packed.writestr("manifest.json", json.dumps(manifest, indent=1))
        packed.writestr("SHA256SUMS", "".join(f"{sha256(p)}  {n}\n" for n, p in members.items()))
        for name, path in members.items():
            # Wheels and jars are compressed already.
            dense = path.suffix == ".whl" or path.name.partition("-")[0] in servers.ARCHIVES
            packed.write(path, name, ZIP_STORED if dense else ZIP_DEFLATED)
    size = file.tell()
    file.seek(start)
    checksum = hashlib.file_digest(file, "sha256").hexdigest()  # type: ignore[call-overload]
    file.seek(0)
    file.write(head(size, checksum))
