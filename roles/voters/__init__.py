"""The voters, ZooKeeper's or KRaft's, on the hosts and on the witnesses."""

from __future__ import annotations

from pyinfra import inventory
from pyinfra.api import deploy

import roles
from roles.sets.facts import read
from roles.sets.operations import activate
from standfastctl.cluster.files.layout import PROBE
from standfastctl.cluster.model import VOTERS_START, Quorum
from standfastctl.cluster.recovery.under_way import narrowed
from standfastctl.connect import cluster


def is_narrowed() -> bool:
    """Whether the quorum is narrowed. A new voter then cannot serve before its rejoin."""
    return bool(narrowed(filter(None, map(read, inventory.get_group("node")))))


@deploy("Start the voters")
def start(quorum: Quorum | None = None) -> None:
    quorum = quorum or cluster().quorum
    wait = f"{roles.program()} wait {PROBE} {quorum.service} --deadline {VOTERS_START}"
    activate(
        name=f"Start {quorum.title}, and wait until it is serving",
        sets=[roles.rendered()[quorum.service]],
        waits=None if is_narrowed() else {quorum.service: wait},
    )
