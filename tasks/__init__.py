"""What an operator does to a running cluster: fabfile.py names the tasks, here is what they do."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from rich.console import Console

import connect
from cluster.files.render import FileSet, file_sets
from cluster.model import Cluster
from dist.artifacts import artifacts
from dist.errors import BuildError

WIDE = 120  # columns, where there is no terminal


def render(cluster: Cluster) -> dict[str, list[FileSet]]:
    """The sets of every host and witness that is not down for days, as the inventory asks for
    them. Raises BuildError or OSError where an archive or a password's file is missing.
    """
    archives = artifacts(cluster)
    return {n: file_sets(cluster, v, archives) for n, v in cluster.present.items()}


def rendered(cluster: Cluster) -> dict[str, list[FileSet]]:
    """As render; what is missing ends it, with the sentence and exit 1."""
    try:
        return render(cluster)
    except (BuildError, OSError) as error:
        connect.die(str(error))


def console() -> Console:
    """Where a task writes for people: stdout, as wide as the terminal."""
    return Console(highlight=False, width=None if sys.stdout.isatty() else WIDE)


@contextmanager
def interruptible(task: str) -> Iterator[None]:
    """For a task that changes nothing: Ctrl-C ends it with 130, and `| head` without a word."""
    try:
        yield
    except KeyboardInterrupt:
        connect.die(f"{task}: interrupted", code=130)
    except BrokenPipeError:
        sys.stdout = None


def agreed(task: str, question: str) -> bool:
    """Whether the operator says yes. Where nobody can be asked it ends with exit 2."""
    return _answer(task, f"{question} [y/N] ", "--yes") in (["y"], ["yes"])


def typed(task: str, prompt: str, wanted: Iterable[str], instead: str = "--yes") -> bool:
    """Whether the operator types these words, in any order. Where nobody can be asked it ends with
    exit 2, and says what to give on the command line `instead`.
    """
    return sorted(_answer(task, prompt, instead)) == sorted(wanted)


def _answer(task: str, prompt: str, instead: str) -> list[str]:
    if not sys.stdin.isatty():
        connect.die(f"{task}: nobody can be asked here: {instead}", code=2)
    try:
        return input(prompt).replace(",", " ").split()
    except EOFError:  # Ctrl-D
        return []
