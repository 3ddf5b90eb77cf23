"""The status of a captured cluster, and its screen."""

import io
from functools import cache

import pytest
from rich.console import Console

from standfastctl.tasks.status.status import Status, judged, show
from tests.unit import snapshots_base as captured
from tests.unit import verify_base

LAB = verify_base.lab()
SETS = {name: verify_base.sets(name) for name in LAB.voters}


@cache
def status(name: str) -> Status:
    return judged(LAB, SETS, "", captured.seen(name))


def drawn(shown: Status, width: int = 100, terminal: bool = False) -> str:
    """The screen, without escapes."""
    file = io.StringIO()
    console = Console(file=file, width=width, force_terminal=terminal, color_system=None)
    if terminal:
        show(console, shown)
        return file.getvalue()
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("sys.stdout", file)
        show(console, shown)
    return file.getvalue()
