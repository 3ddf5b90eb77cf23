"""`fab backup`: the metadata, the inventory and the sets' fingerprints, in one file.

The metadata is read from the quorum's leader, not copied from a disk. `fab restore` takes the
cluster's configuration from it, and the location of records from the brokers' disks.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from typing import Any

from standfast.textfile import sync_folder
from standfastctl import connect, tasks
from standfastctl.cluster.files.layout import SETS
from standfastctl.cluster.inventory.program_files import files_of
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.roll.commands import sh
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.words import listed
from standfastctl.errors import RefusedError, ending
from standfastctl.paths import PROJECT
from standfastctl.tasks.backup import archive
from standfastctl.tasks.backup.archive import MODE, Backup
from standfastctl.tasks.backup.encrypt import encrypted, key_of, program
from standfastctl.tasks.backup.stores import STORES
from standfastctl.tasks.lock import me

LINKS = f"cd {SETS} && find . -maxdepth 2 -type l -printf '%P %l\\n'"


def main(to: str, recipient: str) -> int:
    """Back up, and return the exit code: 0 the file is complete, 1 not, 2 wrong usage, 130
    Ctrl-C.
    """
    make(connect.begin("backup of"), to, recipient)
    return 0


def make(cluster: Cluster, to: str, recipient: str) -> None:
    """Write a backup to the file `to`, or to one that is named after the time. Exit on failure."""
    console = tasks.console()
    file = Path(to or _name(cluster, recipient))
    if file.exists() or file.is_symlink():
        connect.die(
            f"backup: {file} already exists, and is not overwritten: use --to=ANOTHER", code=2
        )
    with ending("backup"):
        try:
            key = key_of(recipient) if recipient else ""
            backup, silent = taken(cluster)
            keys = authority_files(cluster) if recipient else {}
            secrets = secret_files(cluster) if recipient else {}
            # An archive has no absolute names, which files outside the project have.
            every = {**backup.files, **keys, **secrets}
            files = {path.lstrip("/"): of for path, of in every.items()}
            backup = replace(backup, files=files)
            content = archive.pack(backup)
            if archive.unpack(content, str(file)) != backup:
                raise OSError("the archive does not match the data that was read")
            content = encrypted(content, key) if recipient else content
            write(file, content)
        except FileExistsError:
            raise RefusedError(f"{file} was created meanwhile, and is not overwritten") from None
        except (OSError, KeyboardInterrupt) as error:
            error.add_note("nothing was written")
            raise
    console.print(f"{file}  {show_size(len(content))}", markup=False)
    console.print(f"  {STORES[cluster.metadata].summary(backup.tree)}")
    console.print(f"  the inventory: {listed(_named(cluster, backup.files))}", markup=False)
    console.print(f"  the configurations in use on {listed(backup.sets)}")
    for name, why in silent.items():
        console.print(f"  not those of {name}: {why}", style="yellow", markup=False)
    if keys:
        console.print(
            "  the authority folder: whoever decrypts this can impersonate any member of the "
            "cluster"
        )
    elif cluster.security:
        console.print("  not the authority folder: keep a copy of it; --recipient includes it")
    if _secrets(cluster) and not recipient:
        console.print("  not the consumers' secrets: keep a copy; --recipient includes them")
    if recipient:
        whose = recipient if key == recipient else f"{recipient}, key {key}"
        console.print(f"It was verified, then encrypted for {whose}", soft_wrap=True)
    else:
        console.print(
            "It was verified. It is not encrypted, and may contain passwords: use --recipient"
        )


def _name(cluster: Cluster, recipient: str) -> str:
    stamp = time.strftime("%Y%m%dT%H%M%S")
    return f"backup-{cluster.name}-{stamp}.tar.gz" + (f".{program(recipient)}" if recipient else "")


def taken(cluster: Cluster) -> tuple[Backup, dict[str, str]]:
    """Return a backup, and by machine why its sets could not be read. Raises OSError."""
    metadata = STORES[cluster.metadata].read(cluster)
    about = {"name": cluster.name, "at": time.time(), "by": me()}
    links, silent = tasks.split(tasks.run_on(cluster, cluster.nodes, sh(LINKS)))
    sets = {
        name: dict(line.split(" ", 1) for line in sorted(of.splitlines()))
        for name, of in links.items()
    }
    return Backup(about, metadata, sets, files(cluster), cluster.metadata), silent


def files(cluster: Cluster) -> dict[str, bytes]:
    """Read the inventory and the files that it names, except the archives. Raises OSError."""
    paths: list[Any] = [cluster.path, cluster.ssh.config, cluster.ssh.known_hosts]
    paths += [getattr(sink, "password_file", None) for sink in cluster.sinks.values()]
    paths += cluster.password_files.values()
    paths += [monitor.alertmanager for monitor in cluster.monitors.values()]
    paths += [getattr(sink, "authority", None) for sink in cluster.sinks.values()]
    for own in cluster.programs.values():
        paths += [file.path for file in files_of(own, PROJECT).values()]
        paths += [PROJECT / own.requirements] if own.requirements else []
    return _read(paths)


def _secrets(cluster: Cluster) -> list[Path]:
    """The files of the consumers' `secrets`; only an encrypted backup holds them."""
    return [path for own in cluster.programs.values() for path in own.secrets.values()]


def secret_files(cluster: Cluster) -> dict[str, bytes]:
    """Read those, and the secret key for the off-site store. Raises OSError."""
    return _read([*_secrets(cluster), cluster.offsite and cluster.offsite.secret_file])


def _named(cluster: Cluster, paths: Iterable[str]) -> list[str]:
    """Return a backup's `paths`, with a program's folder in place of its files."""
    folders = [f"{entry}/" for own in cluster.programs.values() for entry in own.files]
    return list(dict.fromkeys(next(filter(path.startswith, folders), path) for path in paths))


def authority_files(cluster: Cluster) -> dict[str, bytes]:
    """Read the authority folder; only an encrypted backup may hold it. Raises OSError."""
    paths = sorted(cluster.security.authority.rglob("*")) if cluster.security else []
    return _read([path for path in paths if path.is_file()])


def _read(paths: list[Any]) -> dict[str, bytes]:
    found = {}
    for path in filter(None, paths):
        inside = path.is_relative_to(PROJECT)
        found[str(path.relative_to(PROJECT) if inside else path)] = path.read_bytes()
    return found


def write(file: Path, content: bytes) -> None:
    """Write a new file atomically, for its owner only, and read it back. Raises OSError."""
    partial = file.with_name(f".{file.name}.{os.getpid()}")
    try:
        partial.touch(MODE, exist_ok=False)
        with partial.open("wb") as out:
            out.write(content)
            out.flush()
            os.fsync(out.fileno())
        if partial.read_bytes() != content:
            raise OSError(f"{file}: the file on disk differs from what was written")
        os.link(partial, file)  # a rename would take the place of a file that is there
        sync_folder(file.parent)
    finally:
        partial.unlink(missing_ok=True)
