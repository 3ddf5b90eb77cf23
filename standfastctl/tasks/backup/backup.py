"""`standfastctl backup`: the metadata, the inventory and the sets' fingerprints, in one file.

The metadata is read from the quorum's leader, not copied from a disk. `restore` takes the
cluster's configuration from it, and the location of records from the brokers' disks.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from standfast.textfile import sync_folder
from standfastctl import connect, tasks
from standfastctl.cluster.files.layout import SETS
from standfastctl.cluster.inventory.extend import standalone
from standfastctl.cluster.inventory.program_files import below, files_of
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.system.shell import sh
from standfastctl.cluster.words import listed
from standfastctl.errors import RefusedError, UsageError
from standfastctl.paths import PROJECT
from standfastctl.tasks.backup import archive, tree
from standfastctl.tasks.backup.archive import LEFT_OUT, MODE, Backup
from standfastctl.tasks.backup.encrypt import encrypted, key_of, program
from standfastctl.tasks.backup.stores import STORES
from standfastctl.tasks.lock import me

LINKS = f"cd {SETS} && find . -maxdepth 2 -type l -printf '%P %l\\n'"
MASK, MASKED = "LEFT-OUT", "alert_masked"  # the loader refuses MASK as an address


def main(to: str, recipient: str) -> int:
    """Back up, and return the exit code: 0 the file is complete, 1 not, 2 wrong usage, 130
    Ctrl-C.
    """
    make(connect.begin("backup of"), to, recipient)
    return 0


def make(cluster: Cluster, to: str, recipient: str) -> None:
    """Write a backup to the file `to`, or to one that is named after the time. Raises OSError."""
    console = tasks.console()
    file = Path(to or _name(cluster, recipient))
    if file.exists() or file.is_symlink():
        raise UsageError(f"{file} already exists, and is not overwritten: use --to=ANOTHER")
    try:
        key = key_of(recipient) if recipient else ""
        backup, silent = taken(cluster)
        keys = authority_files(cluster) if recipient else {}
        secrets = secret_files(cluster) if recipient else {}
        backup = backup if recipient else without_secrets(cluster, backup)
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
    for what in role_and_hook_files(cluster)[1]:
        console.print(f"  not {what}", style="yellow")
    if keys:
        console.print(
            "  the authority folder: whoever decrypts this can impersonate any member of the "
            "cluster"
        )
    elif cluster.security:
        console.print("  not the authority folder: keep a copy of it; --recipient includes it")
    if left_out := backup.about.get(LEFT_OUT):
        what = f"  not the passwords and private files, {listed(left_out)}"
        console.print(f"{what}: keep a copy; --recipient includes them", markup=False)
    if backup.about.get(MASKED):
        console.print(f"  not the addresses in `alert`: the inventory has {MASK} in their place")
    if recipient:
        whose = recipient if key == recipient else f"{recipient}, key {key}"
        console.print(f"It was verified, then encrypted for {whose}", soft_wrap=True)
    else:
        console.print("It was verified. It is not encrypted")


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
    """Read the inventory and the files that it names, except the archives and secret_files. Raises
    OSError.
    """
    paths: list[Any] = [cluster.path, cluster.ssh.config, cluster.ssh.known_hosts]
    paths += [getattr(sink, "authority", None) for sink in cluster.sinks.values()]
    for own in cluster.programs.values():
        paths += [file.path for file in files_of(own, PROJECT).values()]
        paths += [PROJECT / own.requirements] if own.requirements else []
    paths += role_and_hook_files(cluster)[0]
    secrets = {path.resolve() for path in _secrets(cluster)} - {cluster.path}
    found = _read([path for path in paths if path and path.resolve() not in secrets])
    return found | {_stored_as(cluster.path): standalone(cluster.path)}


def _secrets(cluster: Cluster) -> list[Path]:
    """Return the files that only an encrypted backup holds, besides the authority folder."""
    paths = list(cluster.secrets)
    authorities = filter(None, (getattr(one, "authority", None) for one in cluster.sinks.values()))
    paths += [path for path in authorities if b"PRIVATE KEY-----" in path.read_bytes()]
    paths += [one.alertmanager for one in cluster.monitors.values() if one.alertmanager]
    for own in cluster.programs.values():
        paths += [file.path for file in files_of(own, PROJECT).values() if file.private]
    return paths + [path for path, private in role_and_hook_files(cluster)[0].items() if private]


def role_and_hook_files(cluster: Cluster) -> tuple[dict[Path, bool], list[str]]:
    """Return the files of the roles and the hooks, each with whether it holds a secret, and phrases
    for what cannot be read here. That is no error: a recovery's deploy packs the project too.
    """
    found, lacking = dict[Path, bool](), []
    for word in (*cluster.hooks.before, *cluster.hooks.after) if cluster.hooks else ():
        with suppress(OSError):  # most words are no file of the project
            if (PROJECT / word).is_file():
                found |= _readable(Path(os.path.normpath(word)))
    for name, role in cluster.roles.items():
        try:
            found |= _readable(role.folder)
        except OSError as error:
            lacking.append(f"the role {name} ({error})")
        for path in role.secrets.values():
            if os.access(path, os.R_OK) and path.is_file():
                found[path] = True
            else:
                lacking.append(f"a secret of the role {name} ({path} cannot be read)")
    return found, lacking


def _readable(entry: Path) -> dict[Path, bool]:
    found = {file.path: file.private for _, file in below(PROJECT, entry)}
    for path in found:
        path.open("rb").close()
    return found


def secret_files(cluster: Cluster) -> dict[str, bytes]:
    """Read the passwords, tokens and secrets, and the programs' private files. Raises OSError."""
    return _read(_secrets(cluster))


def without_secrets(cluster: Cluster, backup: Backup) -> Backup:
    """Return a backup that may stay unencrypted, and that lists the files which it lacks. It has no
    password hashes, which a restore makes anew, and no address of `alert`, which may be a login.
    """
    left_out, files = [_stored_as(path) for path in _secrets(cluster)], dict(backup.files)
    inventory = _stored_as(cluster.path)
    addresses = sorted({cluster.alert.webhook, cluster.alert.proxy} - {""}, key=len, reverse=True)
    for address in addresses:
        if address.encode() not in files[inventory]:  # it is written with escapes, or in UTF-16
            del files[inventory]
            left_out.append(inventory)
            break
        files[inventory] = files[inventory].replace(address.encode(), MASK.encode())
    about = {**backup.about, LEFT_OUT: list(dict.fromkeys(left_out)), MASKED: bool(addresses)}
    nodes = tree.without_hashes(backup.tree) if backup.metadata == "zookeeper" else backup.tree
    return replace(backup, about=about, tree=nodes, files=files)


def _named(cluster: Cluster, paths: Iterable[str]) -> list[str]:
    """Return a backup's `paths`, with a program's folder in place of its files."""
    folders = [f"{entry}/" for own in cluster.programs.values() for entry in own.files]
    folders += [f"{role.folder}/" for role in cluster.roles.values()]
    return list(dict.fromkeys(next(filter(path.startswith, folders), path) for path in paths))


def authority_files(cluster: Cluster) -> dict[str, bytes]:
    """Read the authority folder; only an encrypted backup may hold it. Raises OSError."""
    paths = sorted(cluster.security.authority.rglob("*")) if cluster.security else []
    return _read([path for path in paths if path.is_file()])


def _read(paths: list[Any]) -> dict[str, bytes]:
    return {_stored_as(path): path.read_bytes() for path in filter(None, paths)}


def _stored_as(path: Path) -> str:
    return str(path.relative_to(PROJECT) if path.is_relative_to(PROJECT) else path)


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
