"""A record on its way to a topic."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

FRAME_BYTES = 68  # of a batch that holds one empty record


@dataclass(slots=True)
class Outgoing:
    """A record. `tag` is the caller's own; `options` are further arguments of `produce`."""

    tag: Any
    key: bytes | None
    value: bytes | None
    headers: Sequence[tuple[str, str | bytes | None]]
    options: Mapping[str, Any] | None = None
    held_at: float = 0.0  # time.monotonic() when it first had to wait outside the library

    @property
    def size(self) -> int:
        """The bytes of key and value: less than the record takes in an uncompressed batch."""
        return len(self.key or b"") + len(self.value or b"")

    @property
    def batch_size(self) -> int:
        """The least that a batch of this record alone takes, uncompressed."""
        headers = sum(len(name) + len(value or b"") + 2 for name, value in self.headers)
        return FRAME_BYTES + self.size + headers


class Unsendable(Exception):
    """Why a record can never be sent. `large`: a smaller one could."""

    def __init__(self, why: str, large: bool = True) -> None:
        super().__init__(why)
        self.large = large
