"""What applications and consumers import and run.

The top level is the library, for applications: `from standfast.feed import Feed` sends records that
must not be lost, and this module has all that a handler needs
(docs/develop/handlers.md). `collector` stores or handles the records, as subcommands of
`standfast` (see `standfast --help`). Both build on `common`.
"""

# Every command imports this file, even one that a failover waits for: keep its imports cheap.
from collections.abc import Callable, Iterable
from typing import NamedTuple, TypeVar

__all__ = ["Record", "Reject", "Retry", "batch"]
__version__ = "2.0.0"

_Handler = TypeVar("_Handler", bound=Callable[..., object])
_publishers: dict[int, Callable[..., None]] = {}  # by id() of each record that is in a call


class Record(NamedTuple):
    """A record, as a handler gets it. Use the fields by name: a release may add more."""

    value: bytes | None = None
    key: bytes | None = None
    headers: tuple[tuple[str, bytes | None], ...] = ()
    id: str = ""
    """32 hex digits, the same whenever this record comes again, and never those of another one.
    Use it as the idempotency key of an effect outside the sink.
    """
    topic: str = ""
    partition: int = 0
    offset: int = 0
    timestamp_ms: int | None = None
    """The log's timestamp, in Unix milliseconds."""
    event_time: int | None = None
    """The feed's event time, in Unix milliseconds."""
    feed: str | None = None
    """The id of the feed that sent it; None if another producer did."""
    sequence: int | None = None
    """Its number in that feed."""
    attempt: int = 1
    """1 at first, and one more after each call for it that failed on this host."""

    def publish(
        self, topic: str, value: bytes | str | None, key: bytes | str | None = None,
        headers: Iterable[tuple[str, bytes | str | None]] = (),
    ) -> None:  # fmt: skip
        """Write a record that follows from this one to a topic under the handler's `writes`. It is
        sent only if the call succeeds. Raises ValueError if that topic would not take it.
        """
        if (publisher := _publishers.get(id(self))) is None:
            remedy = "name the topic under the handler's `writes`; in a test, use Trial"
            raise ValueError(f"only a record that a handler was given can publish: {remedy}")
        publisher(topic, value, key, headers)


class Reject(Exception):
    """Raise it in a handler, with the reason, to roll its SQL back and make the record a dead
    letter. Any other exception holds the record's partition until the handler succeeds.
    """


class Retry(Exception):
    """Raise it in a handler to roll its SQL back, and get the record again after `seconds`. Its
    partition waits meanwhile.
    """

    def __init__(self, seconds: float, reason: str = "") -> None:
        if not 0 <= (seconds := float(seconds)) <= 86_400:
            raise ValueError(f"Retry takes 0 to 86400 seconds, not {seconds}")
        super().__init__(seconds, reason)
        self.seconds, self.reason = seconds, reason

    def __str__(self) -> str:
        return f"again in {self.seconds:g} s{self.reason and ': '}{self.reason}"


def batch(handler: _Handler) -> _Handler:
    """Declare a handler that takes a list of records, each partition's in order.

    If it raises, it is called again with shorter lists, down to the one record at fault.
    """
    vars(handler)["standfast_batch"] = True
    return handler
