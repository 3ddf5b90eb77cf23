"""The one place that chooses an implementation of the quorum."""

from __future__ import annotations

from typing import TYPE_CHECKING

from standfast.errors import UserError
from standfast.quorum.zookeeper import ZooKeeperQuorum

if TYPE_CHECKING:
    import argparse
    from collections.abc import Sequence

    from standfast.quorum.interface import Quorum


def connect(metadata: str, voters: Sequence[str], session: float = 6.0) -> Quorum:
    """Return a client of the quorum; it connects at first use. `metadata` is as in the inventory.
    The first of the `voters` is asked first. `session` is the timeout of a ZooKeeper session.
    """
    return ZooKeeperQuorum(voters, session)


def add_voters(parser: argparse.ArgumentParser) -> None:
    """Add the option that names the voters."""
    first = "the ensemble; the first one is asked first: put the local one there"
    parser.add_argument("--zookeeper", required=True, metavar="HOST:PORT,…", help=first)


def voters(args: argparse.Namespace) -> tuple[str, list[str]]:
    """Return the mode and the voters that the options name. Raises UserError."""
    servers = [server.strip() for server in args.zookeeper.split(",") if server.strip()]
    for server in servers or [""]:
        if not server.rpartition(":")[0] or not server.rpartition(":")[2].isdecimal():
            raise UserError(
                "--zookeeper", f"should be host:port,host:port,…, is {args.zookeeper!r}"
            )
    return "zookeeper", servers
