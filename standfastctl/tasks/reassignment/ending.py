"""How `fab add` and `fab remove` end where they cannot go on."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from standfastctl import connect
from standfastctl.cluster.sizes import parse_size
from standfastctl.tasks.lock import Held
from standfastctl.tasks.roll.dynamic import Declined
from standfastctl.tasks.roll.step import Stopped


@contextmanager
def ending(task: str, host: str) -> Iterator[None]:
    """End with sentences and an exit code in place of an error."""
    again = f"next: standfastctl {task} {host} goes on from here"
    try:
        yield
    except Held as error:
        connect.die(f"{task}: {error}")
    except Stopped as stop:
        connect.die("\n".join([f"{task}: stopped: {stop}", *map(str, stop.findings), again]))
    except (OSError, Declined) as error:
        connect.die(f"{task}: {error}\n{again}")
    except KeyboardInterrupt:
        connect.die(f"{task}: interrupted; what was half-way is taken back\n{again}", code=130)


def rate_of(task: str, text: str) -> int:
    """Parse --rate into bytes per second. Exit with 2 if it is no size."""
    try:
        return parse_size(text)
    except ValueError as error:
        connect.die(f"{task}: --rate {error}, is {text}", code=2)
