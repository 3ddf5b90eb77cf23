"""What a deploy shows: its progress, its warnings, what it would change and what it did."""

from __future__ import annotations

import logging
import shutil
import sys
import textwrap
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

from pyinfra.api import BaseStateCallback, State
from pyinfra.api.operation import OperationMeta

from standfastctl import project
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.plan.steps import Step

if TYPE_CHECKING:
    from standfastctl.deployer.own_roles import RolesRun

CLEAR = "\r\x1b[K"
WIDTH = 100


class Progress(BaseStateCallback):
    """Shows on stderr where the deploy is: one live line on a terminal, else a line per stage.
    With `verbose` pyinfra does that itself.
    """

    def __init__(self, verbose: bool) -> None:
        self.verbose = verbose
        self.live = sys.stderr.isatty() and not verbose
        self.operation = ""
        self._stage = ""

    def operation_start(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        stage, self.operation = _names(state, op_hash)
        order = _order(state) if self.live else []
        self.show(stage, f"[{order.index(op_hash) + 1}/{len(order)}] " if order else "")

    def show(self, stage: str, count: str = "") -> None:
        """Show the stage that begins or goes on."""
        if self.live:
            line = f"{count}{self.operation or stage}"[: shutil.get_terminal_size().columns - 3]
            print(f"{CLEAR}{line} …", end="", file=sys.stderr, flush=True)
        elif stage != self._stage and not self.verbose:
            print(f"  {stage}", file=sys.stderr, flush=True)
        self._stage = stage

    def clear(self) -> None:
        """Remove the live line, so that other text can follow."""
        if self.live:
            print(CLEAR, end="", file=sys.stderr, flush=True)


class Problems(logging.Handler):
    """Prints pyinfra's and the roles' warnings and errors. What is staged goes to the summary, and
    what is done has no level.
    """

    def __init__(self, progress: Progress) -> None:
        super().__init__(logging.WARNING)
        self._progress = progress

    def emit(self, record: logging.LogRecord) -> None:
        if record.name != "pyinfra.staged":
            self._progress.clear()
            level = "   " if record.name == "pyinfra.done" else f"{record.levelname.lower()}:"
            print(f"{level} {record.getMessage()}", file=sys.stderr, flush=True)


def proposal(state: State, stale: Sequence[Step], own: RolesRun | None) -> str:
    """Return what the deploy would change, "" if nothing."""
    lines = [*_by_hosts(state, lambda operation: operation.will_change), *_of_roles(own)]
    if not lines:
        return ""
    later = [line for step in stale for line in (*_staged([step]), *_changes(step))]
    return "\n".join(
        ["This deploy would change:", *lines, *(["A roll then applies:", *later] if later else [])]
    )


def summary(
    cluster: Cluster,
    state: State,
    stale: Sequence[Step],
    seconds: float,
    own: RolesRun | None = None,
) -> str:
    """Return the deploy's last lines: what changed, what is staged, and what to do next."""
    changed = [*_by_hosts(state, lambda operation: operation.executed), *_of_roles(own)]
    lines = [f"Deployed {cluster.name} in {seconds:.0f} s. Changed:", *changed]
    failed = bool(own and own.failures)
    if not changed:
        but = ", apart from the roles that failed" * failed
        lines = [f"Nothing to change on {cluster.name}{but} ({seconds:.0f} s)."]
    if stale:
        lines += ["Staged, not live yet:", *_staged(stale)]
        lines.append(f"next: {project.command('roll')}")
    elif changed and not failed:
        lines.append(f"next: {project.command('verify')}")
    return "\n".join(lines)


def _order(state: State) -> list[str]:
    return list(state.get_op_order())  # type: ignore[no-untyped-call]


def _names(state: State, op_hash: str) -> tuple[str, str]:
    """Return an operation's stage and its own name: pyinfra calls it "stage | operation"."""
    parts = min(state.get_op_meta(op_hash).names).split(" | ")
    return parts[0], parts[-1]


def _by_hosts(state: State, changes: Callable[[OperationMeta], bool]) -> Iterator[str]:
    """Yield the stages that have a change, in one entry for each group of hosts."""
    hosts: dict[str, set[str]] = {}
    for op_hash in _order(state):
        for host, operations in state.ops.items():
            if op_hash in operations and changes(operations[op_hash].operation_meta):
                hosts.setdefault(_names(state, op_hash)[0], set()).add(host.name)
    stages: dict[str, list[str]] = {}
    for stage, names in hosts.items():
        stages.setdefault(" ".join(sorted(names)), []).append(stage)
    for group, found in stages.items():
        text = f"{group}: {'; '.join(found)}"
        yield textwrap.fill(text, WIDTH, initial_indent="  ", subsequent_indent="      ")


def _of_roles(own: RolesRun | None) -> list[str]:
    changes = own.changes if own else []
    return [f"  {' '.join(one.hosts)}: role {one.role}: {one.what}" for one in changes]


def _staged(stale: Sequence[Step]) -> list[str]:
    """Return a line for each unit and what it needs, with all of its hosts."""
    how = {"restart": "needs a restart", "confirm": "needs a health check"}
    how["stop"] = "is removed, and needs to be stopped"
    hosts: dict[str, list[str]] = {}
    for step in stale:
        need = "is down" if step.down else how.get(step.kind, "needs no restart")
        hosts.setdefault(f"{step.unit} {need}", []).extend(step.hosts)
    return [f"  {' '.join(names)}: {text}" for text, names in hosts.items()]


def _changes(step: Step) -> list[str]:
    return [f"      {change.what}" for change in step.changes]
