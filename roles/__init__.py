"""What pyinfra does on the hosts, one folder a role; deploy.py says in which order."""

from __future__ import annotations

import threading
from collections import defaultdict
from collections.abc import Callable, Iterable
from functools import cache, wraps
from typing import IO

from pyinfra import host
from pyinfra.api import FactBase, FileUploadCommand
from pyinfra.api.exceptions import DeployError, FactProcessError
from pyinfra.api.host import Host

from standfastctl import request
from standfastctl.archives.artifacts import artifacts as artifacts_of
from standfastctl.archives.errors import BuildError
from standfastctl.cluster.files.render import Artifacts, FileSet, file_sets
from standfastctl.cluster.model import Machine
from standfastctl.connect import cluster, user

_facts: dict[tuple[str, type[FactBase]], object] = {}
_asking: dict[tuple[str, type[FactBase]], threading.Lock] = defaultdict(threading.Lock)
_connecting: dict[str, threading.Lock] = defaultdict(threading.Lock)


def once[T](of: Host, fact: type[FactBase[T]], /, **arguments: object) -> T:
    """Return a host's fact, which is asked only once per deploy.

    A dozen operations ask for the same facts, and so do the other hosts' greenlets, which judge the
    whole cluster. The answer stays true for them: an operation changes only its own service, and
    nobody else changes the host while a deploy runs.
    """
    key = (of.name, fact)
    with _asking[key]:
        if key not in _facts:
            # pyinfra logs in to a host outside --limit at its first fact. A second login at the
            # same time replaces the client, and a command on the unfinished one never returns.
            with _connecting[of.name]:
                of.connect(raise_exceptions=True)
            _facts[key] = of.get_fact(fact, **arguments)
        return _facts[key]  # type: ignore[return-value]


def upload(source: str | IO[str], to: str) -> FileUploadCommand:
    """Upload a file. It passes through /tmp as the login user, under a name of that account's own:
    nobody could overwrite what a colleague's interrupted deploy left there.
    """
    staged = host.get_temp_filename(f"{user(cluster(), host.name)} {to}")
    return FileUploadCommand(source, to, remote_temp_filename=staged)


class Outputs(FactBase[list[str]]):
    """What each of several commands prints. It fails where one of them does."""

    BETWEEN = "\n--- standfast ---\n"

    def command(self, commands: Iterable[str]) -> str:
        return f" && printf {self.BETWEEN!r} && ".join(f"( {one} )" for one in commands)

    def process(self, output: Iterable[str]) -> list[str]:
        return "".join(f"{line}\n" for line in output).split(self.BETWEEN)


def ask_together(*facts: type[FactBase]) -> None:
    """Ask this host for several facts by one command; `once` has them from then on. Each command
    costs two round trips and a sudo. Raises DeployError for an answer that a fact refuses.
    """
    outputs = host.get_fact(Outputs, commands=[fact().command() for fact in facts])
    try:
        for fact, output in zip(facts, outputs, strict=True):
            _facts[host.name, fact] = fact().process(output.splitlines())
    except FactProcessError as error:
        raise DeployError(f"{host.name}: {error}") from None


def or_stop[**P, T](work: Callable[P, T]) -> Callable[P, T]:
    """Wrap `work` so that a fault on the controller (a missing archive or password file) ends the
    deploy with one sentence.
    """

    @wraps(work)
    def stopped(*args: P.args, **kwargs: P.kwargs) -> T:
        try:
            return work(*args, **kwargs)
        except (BuildError, OSError) as error:
            raise DeployError(str(error)) from None

    return stopped


@cache
@or_stop
def artifacts() -> Artifacts:
    """The archives that every host gets, as they lie on the controller."""
    return artifacts_of(cluster())


def until(condition: str, seconds: int, sentence: str) -> str:
    """The shell command that waits until `condition` holds, or ends with the sentence."""
    loop = f"timeout {seconds} sh -c 'until {condition}; do sleep 0.2; done'"
    return f"{loop} || {{ echo 'standfast: {sentence}' >&2; exit 1; }}"


def relabel(path: str) -> str:
    """The shell command that gives `path` the SELinux labels of its place, which a rename does not.
    It does nothing without SELinux.
    """
    return f"if [ -e /sys/fs/selinux/enforce ]; then restorecon -R {path} || true; fi"


def ready(sets: Iterable[FileSet]) -> dict[str, str]:
    """Return, by service, the shell command that waits until its unit is active."""
    late = "{0} was not ready within 60 s: journalctl -u {0}"
    active = "systemctl is-active --quiet"
    return {s.service: until(f"{active} {s.unit}", 60, late.format(s.unit)) for s in sets}


def machine() -> Machine:
    """The machine of the inventory that pyinfra is at."""
    return cluster().machines[host.name]


def program() -> str:
    """The path of `standfast` on a host, in the version that this deploy brings."""
    return f"{artifacts().host.path}/bin/standfast"


@cache
@or_stop
def _rendered(name: str) -> dict[str, FileSet]:
    sets = file_sets(
        cluster(), cluster().machines[name], artifacts(), partly=request.current().repairs
    )
    return {s.service: s for s in sets}


def rendered(name: str | None = None) -> dict[str, FileSet]:
    """Return the rendered sets of a machine (default: this one), by service, in start order."""
    return _rendered(name or host.name)
