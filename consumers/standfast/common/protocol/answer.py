"""Kafka's protocol: an answer, read field by field."""

from __future__ import annotations

import struct

CORRELATION = 0x5F  # the id of our requests, which their answers repeat


class Answer:
    """Each method reads the next field. Raises ConnectionError where the answer makes no sense.

    Newer versions of a request are "flexible": they write counts and texts in a compact form.
    """

    def __init__(self, content: bytes) -> None:
        """`content` is what questions.kafka_answer returned."""
        self._content, self._at = content, 0
        if (found := self.number("i")) != CORRELATION:
            raise ConnectionError(f"the answer to another request ({found})")

    def number(self, kind: str) -> int:
        """A number; `kind` is struct's letter."""
        (found,) = struct.unpack(f">{kind}", self.skip(struct.calcsize(f">{kind}")))
        return int(found)

    def numbers(self) -> tuple[int, ...]:
        """A list of 32-bit numbers."""
        count = max(0, self.number("i"))
        return struct.unpack(f">{count}i", self.skip(4 * count))

    def skip(self, size: int) -> bytes:
        """Return the next `size` bytes; none if `size` is negative, as a null's size is."""
        start, self._at = self._at, self._at + max(0, size)
        if self._at > len(self._content):
            raise ConnectionError("an answer that makes no sense: it is cut short")
        return self._content[start : self._at]

    def text(self) -> str:
        """A text; "" where there is none."""
        return self.skip(self.number("h")).decode("utf-8", "replace")

    def compact_count(self) -> int:
        """How many items or bytes follow in the compact form; -1 for a null."""
        found = shift = 0
        while (byte := self.number("B")) & 128:
            found |= (byte & 127) << shift
            shift += 7
        return (found | byte << shift) - 1

    def compact_text(self) -> str:
        """A text in the compact form; "" where there is none."""
        return self.skip(self.compact_count()).decode("utf-8", "replace")


def complain(error: int, why: str) -> None:
    """Raise OSError with the reason `why`, unless Kafka's error code `error` is 0."""
    if error:
        raise OSError(f"Kafka declines: {why or 'no reason'} (error {error})")
