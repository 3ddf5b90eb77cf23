"""Every wait has a deadline, and a sentence that says what was waited for."""

from __future__ import annotations

import time
from collections.abc import Callable

from standfast.supervision import turns

# Seconds to wait for what comes by itself. A quiet machine needs a tenth of that, and a long
# deadline costs nothing while all is well.
LONG = 240.0


def now() -> int:
    """Unix milliseconds, as the ledger's and the sinks' times."""
    return time.time_ns() // 1_000_000


class Overdue(Exception):
    """What was waited for did not come in time: one sentence, with what was seen last."""


class Ended(Overdue):
    """What was waited for can't come any more."""


class NotYet(Exception):
    """Raised by a `look` function, with what it saw, while the wait must go on."""


def wait_until[T](look: Callable[[], T], seconds: float, what: str, every: float = 0.2) -> T:
    """Call `look` every `every` seconds, and return its first true result.

    Raises Overdue with `what` (what was waited for) after `seconds`. An OSError or a NotYet that
    `look` raises means "not yet", and the last one is in the sentence.
    """
    seen = ""
    for _ in turns(seconds, every):
        try:
            if found := look():
                return found
            seen = ""
        except (OSError, NotYet) as error:
            seen = f"; last seen: {error}"
    raise Overdue(f"waited {seconds:g} s in vain for {what}{seen}")
