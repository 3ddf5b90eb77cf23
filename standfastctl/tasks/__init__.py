"""The operator's tasks on a running cluster. commands.py declares them; this package runs them."""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

from rich.console import Console
lazy import paramiko

from standfastctl import connect
from standfastctl.archives.artifacts import artifacts
from standfastctl.archives.errors import BuildError
from standfastctl.cluster import modes
from standfastctl.cluster.files.render import FileSet, file_sets
from standfastctl.cluster.migration import phases
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.snapshot import MISSHAPEN, NONSENSE, snapshot
from standfastctl.errors import CommandError, RefusedError, RemoteError, UsageError
from standfastctl.queries import ask
from standfastctl.tasks import lock

WIDE = 120  # columns, where there is no terminal


def refuse_unsupported(task: str) -> None:
    """Raise RefusedError if the cluster's mode does not offer this command, or if this control node
    does not know the stage of its migration.
    """
    no = modes.of(cluster := connect.cluster()).refused.get(task)
    if cluster.migrating and not no:
        sets = rendered(connect.begin("a look at"))
        seen = snapshot(ask.everything(cluster, sets, ["machines"], disks=False))
        there = phases.standing(seen.machines).values()
        if there and (now := phases.latest(there)) != cluster.migrating:
            why = (
                f"the machines are at {phases.named(now)}, which this control node has not recorded"
            )
            no = RefusedError(why, f"standfastctl migrate --dry records it; then run {task} again")
    if no:
        raise no


def check_host(host: str, known: Collection[str], option: str = "") -> None:
    """Raise UsageError if `host`, an argument or a value of `option`, is not among `known`."""
    if host not in known:
        place = f"{option}: {host}" if option else host
        raise UsageError(f"{place}: no such host; there are {', '.join(known)}")


def render(
    cluster: Cluster, build: bool = True, producers: bool = False, partly: bool = False
) -> dict[str, list[FileSet]]:
    """Render the sets of every node that is not down for days, and with `producers` theirs too.
    Raises BuildError or OSError if an archive or a password file is missing. `build` is that of
    `artifacts`, and `partly` that of `file_sets`.
    """
    archives = artifacts(cluster, build)
    machines = cluster.there(cluster.scraped) if producers else cluster.present
    return {n: file_sets(cluster, v, archives, partly) for n, v in machines.items()}


def rendered(
    cluster: Cluster, producers: bool = False, partly: bool = True
) -> dict[str, list[FileSet]]:
    """As render, but raises CommandError where something is missing. A consumer's secret gives only
    a warning, so that a colleague who lacks it can still roll and recover.
    """
    try:
        sets = render(cluster, producers=producers, partly=partly)
    except (BuildError, OSError) as error:
        raise CommandError(str(error)) from None  # no OSError, which a caller would retry
    for name, why in {s.service: s.unread for of in sets.values() for s in of if s.unread}.items():
        print(f"standfast: warning: {why}. {name} is not deployed from here", file=sys.stderr)
    return sets


def run_on(
    cluster: Cluster, names: Iterable[str], command: str, seconds: float = 30
) -> dict[str, str | OSError]:
    """Run one command on several machines at once, as connect.run does. Return each machine's
    output or error.
    """
    return connect.each(names, lambda name: connect.run(cluster, name, command, seconds))


def read_from[T](
    cluster: Cluster, name: str, command: str, read: Callable[[Any], T], seconds: float = 30
) -> T:
    """Run a command that prints JSON on a machine, and return what `read` makes of that. Raises
    OSError where the command fails, or its answer makes no sense.
    """
    try:
        return read(json.loads(connect.run(cluster, name, command, seconds)))
    except MISSHAPEN as error:
        raise RemoteError(f"{name}: {NONSENSE} ({error})") from None


def feed(cluster: Cluster, name: str, command: str, content: bytes, seconds: float = 30) -> None:
    """Run a command that writes `content`, which is too long for a command line, or secret."""
    try:
        with connect.session(cluster, name) as channel:
            channel.settimeout(seconds)
            channel.set_combine_stderr(True)
            channel.exec_command(f"sudo -n {command}")
            channel.sendall(content)
            channel.shutdown_write()
            said = channel.makefile("rb").read().decode("utf-8", "replace").strip()
            done = channel.status_event.wait(seconds) and not channel.exit_status
    except (OSError, EOFError, paramiko.SSHException) as error:
        done, said = False, str(error) or type(error).__name__
    if not done:
        raise RemoteError(f"{name}: the file was not written: {said}")


def split[T](answers: Mapping[str, T | OSError]) -> tuple[dict[str, T], dict[str, str]]:
    """Split what connect.each returns into the answers and the errors' sentences, by machine."""
    good = {name: of for name, of in answers.items() if not isinstance(of, OSError)}
    return good, {name: str(of) for name, of in answers.items() if name not in good}


def all_of[T](answers: Mapping[str, T | OSError]) -> dict[str, T]:
    """Return the answers of connect.each. Raises the first OSError among them."""
    for answer in answers.values():
        if isinstance(answer, OSError):
            raise answer
    return split(answers)[0]


def console() -> Console:
    """Return the console for a task's output: stdout, as wide as the terminal. It prints text as
    it is, "row[price]" and ":id:" too; colour comes from `style=` and `Text`.
    """
    width = None if sys.stdout.isatty() else WIDE
    return Console(highlight=False, markup=False, emoji=False, width=width)


def agreed(question: str) -> bool:
    """Ask, and return whether the operator says yes. Raises UsageError if stdin is no terminal."""
    return _answer(f"{question} [y/N] ", "--yes") in (["y"], ["yes"])


def typed(prompt: str, wanted: Iterable[str], instead: str = "--yes") -> bool:
    """Ask, and return whether the operator types the `wanted` words, in any order. If stdin is no
    terminal, raise UsageError and name the option to give `instead`.
    """
    return sorted(_answer(prompt, instead)) == sorted(wanted)


def _answer(prompt: str, instead: str) -> list[str]:
    if not sys.stdin.isatty():
        raise UsageError(f"there is no terminal to ask for confirmation: {instead}")
    try:
        words = input(prompt).replace(",", " ").split()
    except EOFError:  # Ctrl-D
        return []
    lock.confirm()
    return words
