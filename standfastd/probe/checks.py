"""Which checks look after a host's servers beyond a hang, in each metadata mode."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from standfast.clients import identity
from standfastd.kraft.controllers import Controllers
from standfastd.probe.certificates import Certificates
from standfastd.probe.clock_back import (
    BrokerClockBack,
    ClockBack,
    in_migration,
    leaderless,
    on_kraft,
)
from standfastd.probe.committed import Committed
from standfastd.probe.dual_write import SESSION, DualWrite
from standfastd.probe.leadership import Leadership
from standfastd.probe.losses import Losses
from standfastd.probe.resending import Resending
from standfastd.probe.segment_check import SegmentCheck
from standfastd.probe.segment_repair import SegmentRepair
from standfastd.probe.stamps import Stamps
from standfastd.probe.stuck_copies import Fetching
from standfastd.probe.topic_repair import TopicRepair
from standfastd.probe.unregistered import InZooKeeper, OnKRaft, admitted
from standfastd.quorum.connect import connect, of_both
from standfastd.quorum.zookeeper import ZooKeeperQuorum

if TYPE_CHECKING:
    from collections.abc import Sequence

    from standfastd.probe.turns import Turns, Watched
    from standfastd.servers.local import Host


def by_mode(host: Host, watches: Sequence[Watched]) -> list[Turns]:
    """Return a thread for each check that this host's servers need."""
    brokers = [one for one in watches if one.server.broker_id is not None]
    # A client serves one thread.
    client = partial(Controllers, host.controllers)
    found: list[Turns] = [Losses()]
    found += [Leadership(one.server) for one in brokers if host.rebalance_leaders]
    old = list(host.voters.values()) if host.metadata == "zookeeper" else []
    if voters := {mode: at for mode, at in (("zookeeper", old), ("kraft", host.controllers)) if at}:
        any_quorum = partial(connect, *of_both(voters, "voters"))
        found.append(Stamps(any_quorum(), watches))
        for one in brokers:
            check = SegmentCheck(one, any_quorum())
            found += [check, SegmentRepair(host, one, any_quorum(), check)]
            found.append(Resending(host, one, any_quorum()))
            if host.created.patterns:
                found.append(TopicRepair(host.created, one, any_quorum()))
    for one in (one for one in watches if one.server.named):
        found.append(Committed(one.server, one.ready, client().quorum))
        found.append(ClockBack(one.server, one.ready, partial(leaderless, client().quorum)))
        if beside := host.servers.get("zookeeper"):
            found.append(DualWrite(one.server, beside, one.ready, client().quorum))
    if host.metadata == "zookeeper":
        ensemble = partial(ZooKeeperQuorum, old, SESSION)
        for one in brokers:
            if host.controllers:  # in a migration the broker may run in KRaft mode already
                found.append(in_migration(one, client().image, ensemble().brokers))
            else:
                found.append(BrokerClockBack(one, ensemble().brokers))
                found.append(InZooKeeper(one.server, one.ready, ensemble()))
            found.append(Fetching(one.server, one.ready))
        return [*found, Certificates(host.servers.get("kafka"))] if identity() else found
    for one in brokers:
        found += [
            on_kraft(one, client().image),
            OnKRaft(one.server, one.running, client().image),
            Fetching(one.server, one.ready, admitted=partial(admitted, one.server, client().image)),
        ]
    unchanging = [one for one in host.servers.values() if one.kind != "zookeeper"]
    return [*found, Certificates(None, unchanging=unchanging)] if identity() else found


def is_stuck(checks: Sequence[Turns]) -> bool:
    """Whether one of the checks finds that writes wait for this host's broker."""
    return any(isinstance(one, BrokerClockBack) and one.unfetched.replicas for one in checks)
