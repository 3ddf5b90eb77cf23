"""Bring an archive to a host once, and unpack it whole or not at all."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from pathlib import Path
from typing import Any

import gevent
import paramiko
from gevent.lock import Semaphore
from pyinfra import host, logger
from pyinfra.api import FileUploadCommand, FunctionCommand, State, operation
from pyinfra.api.host import Host

import roles
from roles.archives.facts import Unpacked
from standfastctl.archives.archive import sha256
from standfastctl.archives.pytree import tag
from standfastctl.cluster.files.layout import PROGRAMS
from standfastctl.cluster.files.render import Artifact

SCRIPTS = f"{PROGRAMS}/scripts/"  # the libraries of the users' programs
UNUSED = "/(kazoo/test|confluent_kafka/schema_registry)"  # no program of ours imports these
_uploading: dict[str, gevent.Greenlet[..., str]] = {}  # by host; each returns why it failed, or ""


@operation()
def begin_upload(wanted: Mapping[Artifact, Path], python: str) -> Iterator[FunctionCommand]:
    """Upload the missing archives while the next operations run. `unpack` waits for them."""
    if missing := _missing(wanted, python):
        uploads = [roles.upload(str(path), upload_of(a, path)) for a, path in missing.items()]
        yield FunctionCommand(_begin, (uploads,), {})
    else:
        host.noop("every archive is unpacked")


def _begin(state: State, host: Host, uploads: list[FileUploadCommand]) -> None:
    def upload() -> str:
        try:
            sent = all(one.execute(state, host, {"_sudo": True}) for one in uploads)
        except (OSError, EOFError, paramiko.SSHException, paramiko.SFTPError) as error:
            return str(error) or type(error).__name__
        return "" if sent else "see the error above"

    _one_file_at_a_time(host)
    _uploading[host.name] = gevent.spawn(upload)


def _one_file_at_a_time(host: Host) -> None:
    """pyinfra has one SFTP session for a host, and two uploads at once garble it."""
    put, lock = host.connector.put_file, Semaphore()

    def put_file(*args: Any, **kwargs: Any) -> bool:
        with lock:
            return put(*args, **kwargs)

    host.connector.put_file = put_file  # type: ignore[method-assign]


def _await(state: State, host: Host) -> bool:
    if why := _uploading.pop(host.name).get():
        space = "do /tmp and /var/tmp have space?"
        logger.error(f"[{host.name}] standfast: cannot upload the archives ({why}): {space}")
    return not why


def upload_of(artifact: Artifact, path: Path) -> str:
    """Where an archive waits on a host. Kafka's and ZooKeeper's may have the same file name."""
    return f"/var/tmp/standfast-{Path(artifact.path).parent.name}-{path.name}"


def _missing(wanted: Mapping[Artifact, Path], python: str) -> dict[Artifact, Path]:
    there = roles.once(host, Unpacked)
    return {a: path for a, path in wanted.items() if not is_there(a, there, python)}


@operation()
def unpack(wanted: Mapping[Artifact, Path], python: str) -> Iterator[str | FunctionCommand]:
    """Unpack each archive at its artifact's path. An upload that was cut short is found by its
    checksum. A tree for another Python than the machine's is replaced.
    """
    there, missing = roles.once(host, Unpacked), _missing(wanted, python)
    links = [a for a in wanted if a.link and f"{a.link} -> {a.path}" not in there]
    if not missing and not links:
        host.noop("every archive is unpacked")
        return
    if missing:
        yield FunctionCommand(_await, (), {})
    for artifact, path in missing.items():
        yield " && ".join(commands(artifact, upload_of(artifact, path), sha256(path)))
    for artifact in links:
        new = f"{artifact.link}.new"
        yield f"ln -sfn {artifact.path} {new} && mv -T {new} {artifact.link}"


def is_there(artifact: Artifact, there: Collection[str], python: str) -> bool:
    """Whether `there`, the fact Unpacked, has the artifact, and not for another Python."""
    marks = {line for line in there if line.startswith(f"{artifact.path}/.cp")}
    return artifact.path in there and marks <= {f"{artifact.path}/.{tag(python)}"}


def commands(artifact: Artifact, upload: str, checksum: str) -> list[str]:
    """Return the commands that unpack `upload`. They strip an official archive's outer folder, and
    link `libs` to its `lib`.
    """
    new, old = f"{artifact.path}.new", f"{artifact.path}.old"
    return [
        f"echo '{checksum}  {upload}' | sha256sum --check --quiet",
        f"rm -rf {new}",
        f"mkdir -p {new}",
        f"tar -C {new} -xf {upload} --strip-components={artifact.strip} --no-same-owner",
        f"if [ -d {new}/lib ] && [ ! -e {new}/libs ]; then ln -s lib {new}/libs; fi",
        # Python's own libraries are compiled once, here: a service cannot write beside them.
        f"if [ -x {new}/bin/standfast ]; then python3 -m compileall -qx '{UNUSED}' {new}/lib; fi",
        # So are a user's, in which a wheel may have files for another Python.
        *[f"{{ python3 -m compileall -qq {new}/lib || true; }}"] * new.startswith(SCRIPTS),
        f"touch {new}/.whole",
        "sync",
        f"rm -rf {old} && if [ -e {artifact.path} ]; then mv {artifact.path} {old}; fi",
        f"mv {new} {artifact.path}",
        roles.relabel(artifact.path),
        f"rm -rf {old} {upload}",
    ]
