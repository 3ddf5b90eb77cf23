"""What a command asks of a deploy, which runs in a process of its own."""

from __future__ import annotations

import os
import pickle
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from standfastctl.cluster.model import Cluster

ALLOW = "ALLOW"


class Part(StrEnum):
    """How much a deploy does. Less than all is possible during a last stand."""

    FILES = "files"  # packages, archives, sets and identities; nothing is started
    BROKERS = "brokers"  # as SERVICES, but no voter is formatted or started
    SERVERS = "servers"  # as SERVICES, but no consumer is started
    SERVICES = "services"  # and the services; the topics are left as they are
    ALL = "all"


def names(text: str) -> frozenset[str]:
    """Return the names in a list such as ALLOW's or WITHOUT's."""
    return frozenset(re.findall(r"[^\s,]+", text))


@dataclass(frozen=True)
class Request:
    """One deploy. The defaults are those of `standfastctl deploy`."""

    cluster: Cluster | None = None  # None: the one that INVENTORY and WITHOUT name
    only: tuple[str, ...] = ()  # the machines; none stands for all
    part: Part = Part.ALL
    allow: frozenset[str] = field(default_factory=lambda: names(os.environ.get(ALLOW, "")))
    yes: bool = False
    dry: bool = False
    verbose: bool = False
    parent: int = 0  # the process of the command that this deploy is a step of
    locked: bool = False  # that command holds the cluster's lock
    staging: bool = False  # it is `secure` or `migrate`, and may advance the cluster's stage
    command: str = ""  # the line that repeats the running command, if one does

    @property
    def repairs(self) -> bool:
        """Whether this deploy is a step of `replace`, `restore` or the like. A user's program must
        not stop these: neither by a secret that this control node lacks, nor by crashing.
        """
        return bool(self.parent) and not self.staging


_received: Request | None = None


def current() -> Request:
    """Return the request of this process. pyinfra's own command line gets none, and has a --dry."""
    return _received or Request(dry="--dry" in sys.argv)


def received() -> bool:
    """Whether a command of Standfast has started this process."""
    return _received is not None


@contextmanager
def sent(request: Request) -> Iterator[int]:
    """Yield a file descriptor from which a new process can `receive` the request."""
    with tempfile.TemporaryFile() as file:
        pickle.dump(request, file)
        file.seek(0)
        os.set_inheritable(file.fileno(), True)
        yield file.fileno()


def run(
    command: Sequence[str], request: Request, quiet: bool = False
) -> subprocess.CompletedProcess[str]:
    """Run a program of ours that takes a `--request`. With `quiet`, capture its output."""
    with sent(request) as descriptor:
        return subprocess.run(
            [*command, "--request", str(descriptor)], pass_fds=[descriptor],
            stdin=subprocess.DEVNULL, capture_output=quiet, text=True, errors="replace",
        )  # fmt: skip


def receive(descriptor: str) -> Request:
    """Make what the command has `sent` the request of this process, and return it."""
    global _received
    with os.fdopen(int(descriptor), "rb") as file:
        _received = pickle.load(file)
    return current()
