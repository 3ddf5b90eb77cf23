"""Follow a restarting broker through another broker's metadata, between two checks of a roll.

This decides nothing: it only tells when the gates are worth checking. One request costs the cluster
far less than a check, so it can be made often.
"""

from __future__ import annotations

import time
from contextlib import suppress

from standfast.common.servers import questions
from standfastctl.cluster.model import Cluster
from standfastctl.tasks.roll.dynamic import elect

PAUSE = 0.1  # seconds between two requests, at least


def rejoined(cluster: Cluster, host: str, seconds: float, stopping: bool) -> bool:
    """Wait `seconds` at most until the host's broker is in sync, and has the leaderships that it is
    preferred for; elect those. Return whether it came to that. If it is `stopping`, it must first
    be seen out of sync.
    """
    until, number = time.monotonic() + seconds, cluster.hosts[host].broker_id
    others = [cluster.brokers[name] for name in cluster.there(cluster.hosts) if name != host]
    elected = False
    while others and (asked := time.monotonic()) < until:
        with suppress(OSError):
            if not stopping:  # a refused connection costs nobody a handshake
                questions.kafka_metadata(cluster.brokers[host], seconds)
            found = questions.kafka_partitions(others[0], seconds)
            held = {name: p for name, p in found.items() if number in p.replicas}
            astray = [n for n, p in held.items() if p.replicas[0] == number != p.leader]
            if any(number not in p.isr for p in held.values()):
                stopping = stopping and any(number in p.isr for p in held.values())
            elif not stopping and not astray:
                return True
            elif not stopping and not elected:
                elect(cluster, [(t, int(n)) for t, _, n in (of.rpartition("-") for of in astray)])
                elected = True
                continue
        time.sleep(max(PAUSE, time.monotonic() - asked))  # many partitions make a long answer
    return False
