"""The one place that chooses an implementation of the quorum."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING

from standfast.errors import UserError

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from standfast.quorum.interface import Local, Quorum

SESSION = 6.0  # seconds of a ZooKeeper session
GUARDIANS = 3.0  # the same of a guardian; a server that died silently is left after two thirds
SHAPES = {"zookeeper": ("host:port", r".+:\d+"), "kraft": ("id@host:port", r"\d+@.+:\d+")}


def connect(metadata: str, voters: Sequence[str], local: Local | None = None) -> Quorum:
    """Return a client of the quorum; it connects at first use. `metadata` is as in the inventory.
    Put the local one of the `voters` first. Only a guardian gives `local`.
    """
    # Imported late: `deregister` has a fraction of a second.
    if metadata == "kraft":
        from standfast.quorum.kraft import KRaftQuorum

        return KRaftQuorum(voters, local)
    from standfast.quorum.zookeeper import ZooKeeperQuorum

    return ZooKeeperQuorum(voters, GUARDIANS if local else SESSION)


def add_voters(parser: argparse.ArgumentParser) -> None:
    """Add the options that name the voters, of which one is required."""
    either = parser.add_mutually_exclusive_group(required=True)
    first = "the ensemble; the first one is asked first: put the local one there"
    either.add_argument("--zookeeper", metavar="HOST:PORT,…", help=first)
    either.add_argument("--controllers", metavar="ID@HOST:PORT,…", help="all of KRaft's voters")


def voters(args: argparse.Namespace) -> tuple[str, list[str]]:
    """Return the mode and the voters that the options name. Raises UserError."""
    if args.zookeeper is not None:
        return "zookeeper", checked("zookeeper", args.zookeeper.split(","), "--zookeeper")
    return "kraft", checked("kraft", args.controllers.split(","), "--controllers")


def checked(metadata: str, voters: Sequence[str], place: str) -> list[str]:
    """Return the voters' addresses without blanks. Raises UserError, which names `place`."""
    found, (shape, pattern) = [at.strip() for at in voters if at.strip()], SHAPES[metadata]
    if not found or not all(re.fullmatch(pattern, at) for at in found):
        raise UserError(place, f"should be {shape},{shape},…, is {','.join(voters)!r}")
    return found
