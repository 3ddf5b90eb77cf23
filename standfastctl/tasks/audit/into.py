"""The targets of a replay: a file of JSON lines, or another topic.

A line of the file is one record; a key or value that is no UTF-8 text stands as {"base64": …}:

    {"topic", "partition", "offset", "timestamp", "key", "value", "headers": [[name, value]]}

Unreadable headers are null in a file. A topic refuses such a record: the copy would differ.
"""

from __future__ import annotations

import os
import time
from abc import ABC, abstractmethod
from collections import Counter
from contextlib import suppress
from pathlib import Path
from typing import Any

lazy from confluent_kafka import Message

from standfast.common.lines import json_line
from standfast.errors import Failure, UserError
from standfast.feed.outgoing import Outgoing, Unsendable
from standfast.feed.sender import Sender
from standfast.textfile import sync_folder
from standfastctl.cluster.model import Cluster
from standfastctl.errors import RemoteError

REPLAYED_HEADER = "standfast-replayed"  # "topic/partition/offset" of the record it is a copy of
AGAIN = "standfastctl status; then the same command again"  # the next step if Kafka fails
SILENCE = 60.0  # seconds without an acknowledgement, after which no more is sent
# What waits to be sent: 1 GiB by default. The largest record must fit.
BOUNDED = {"queue.buffering.max.kbytes": "131072"}


class Into(ABC):
    """A replay's target. `written` counts the records that arrived, `refused` the rest by reason.
    `resent` says that some were sent a second time, and may have arrived twice.

    Leaving the `with` block discards whatever `finish` has not made durable.
    """

    def __init__(self, name: str) -> None:
        """`name` is the target's name in messages."""
        self.name = name
        self.written = 0
        self.resent = False
        self.refused: Counter[str] = Counter()

    @abstractmethod
    def write(self, message: Message) -> None:
        """Take a record. Raises Failure or OSError where no more can be taken."""

    @abstractmethod
    def finish(self) -> None:
        """Return once every record is durable. Raises as `write` does."""

    @abstractmethod
    def left(self) -> str:
        """Return a phrase on what an unfinished replay has left behind."""

    def close(self) -> None:  # noqa: B027 - a topic has nothing to clear away
        """Give up what is not finished; never raises."""

    def __enter__(self) -> Into:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class IntoFile(Into):
    """A file. It gets its final name only once it is complete and synced to disk."""

    def __init__(self, path: Path) -> None:
        """Raises UserError if the file exists already, or cannot be created."""
        super().__init__(str(path))
        self._path, self._partial = path, path.with_name(path.name + ".partial")
        if os.path.lexists(path):
            raise UserError(str(path), "is there already: name another file, or take it away")
        try:
            # Only the owner may read the records.
            new = os.open(self._partial, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
            self._file = os.fdopen(new, "wb")
        except FileExistsError:
            what = "is there: another replay writes it, or one was killed: then take it away"
            raise UserError(str(self._partial), what) from None
        except OSError as error:
            raise UserError(str(path), f"cannot be written: {error.strerror}") from error

    def write(self, message: Message) -> None:
        """See Into."""
        try:
            self._file.write(json_line(message))
        except OSError as error:
            raise self._failed(error) from error
        self.written += 1

    def finish(self) -> None:
        """See Into."""
        try:
            self._file.flush()
            os.fsync(self._file.fileno())
            self._partial.rename(self._path)
            sync_folder(self._path.parent)
        except OSError as error:
            raise self._failed(error) from error

    def left(self) -> str:
        """See Into."""
        return "nothing is left of it"

    def close(self) -> None:
        """See Into."""
        with suppress(OSError):  # a full disk
            self._file.close()
        with suppress(OSError):
            self._partial.unlink(missing_ok=True)

    def _failed(self, error: OSError) -> Failure:
        what = f"cannot be written: {error.strerror}: make room, or name another file"
        return Failure(str(self._partial), what)


class IntoTopic(Into):
    """A topic. All in-sync replicas acknowledge each record, and a header marks it as replayed."""

    def __init__(self, cluster: Cluster, name: str, same: bool) -> None:
        """With `same` a record keeps its partition number; otherwise its key decides."""
        from standfast.clients import default_settings

        super().__init__(name)
        self._same = same
        settings, brokers = default_settings("producer") | BOUNDED, cluster.bootstrap.split(",")
        self._sender = Sender(settings, brokers, name, self._delivered, self._refused)
        self._sent = self._answered = 0
        self._heard = time.monotonic()

    def write(self, message: Message) -> None:
        """See Into."""
        from standfast.records import headers_of

        headers, fault = headers_of(message)
        if fault:
            self.refused[fault] += 1
            return
        place = f"{message.topic()}/{message.partition()}/{message.offset()}"
        more: dict[str, Any] = {"partition": message.partition()} if self._same else {}
        kind, at = message.timestamp()
        if kind:
            more["timestamp"] = at
        if self._sent == self._answered:
            self._heard = time.monotonic()  # nothing was waited for until now
        headers.append((REPLAYED_HEADER, place.encode()))
        record = Outgoing(place, message.key(), message.value(), headers, more)
        self._sent += 1
        try:
            while not self._sender.send(record):
                self._serve(0.1)  # the cluster sets the pace
        except Unsendable as why:
            self._refused(record, why)
        self._serve(0)

    def finish(self) -> None:
        """See Into."""
        while self._answered < self._sent:
            self._serve(0.2)

    def left(self) -> str:
        """See Into."""
        mark = f"each with a header {REPLAYED_HEADER}"
        return f"{self.written:,} records at least are in {self.name}, {mark}"

    def _serve(self, seconds: float) -> None:
        self._sender.serve(seconds)
        if self._sender.due:
            self.resent = True
            self._sender.resend()
        waiting = self._sent - self._answered
        if waiting and time.monotonic() - self._heard > SILENCE:
            what = f"of {waiting:,} records nothing was heard for {SILENCE:.0f} s"
            why = f" ({self._sender.trouble})" if self._sender.trouble else ""
            raise RemoteError(f"kafka: {self.name}: {what}{why}", AGAIN)

    def _delivered(self, _record: Outgoing, _message: Message) -> None:
        self._answered, self._heard = self._answered + 1, time.monotonic()
        self.written += 1

    def _refused(self, _record: Outgoing, why: Unsendable) -> None:
        self._answered, self._heard = self._answered + 1, time.monotonic()
        self.refused[str(why)] += 1
