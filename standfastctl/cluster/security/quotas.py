"""How much each broker gives an application at most, so that none starves the others."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from standfastctl.cluster.model import Application, Cluster, Script
from standfastctl.cluster.security.identities import principal

# The defaults for an application without a quota in the inventory.
WRITES, READS = 10_000_000, 50_000_000  # bytes a second
REQUESTS = 200  # percent of a thread's time; a broker has eleven threads for requests


@dataclass(frozen=True)
class Quota:
    """`principal` gets at most `most` of the quota that Kafka calls `what`."""

    principal: str
    what: str
    most: int


def quotas(cluster: Cluster) -> list[Quota]:
    """Return the quotas of the user's applications and scripts. The feed, the relays and the
    collectors have none, because their work comes first.
    """
    return list(_all(cluster)) if cluster.tls else []


def _all(cluster: Cluster) -> Iterator[Quota]:
    brought: list[Script | Application] = [*cluster.applications.values()]
    brought += [one for one in cluster.consumers.values() if isinstance(one, Script)]
    for own in brought:
        who = principal(cluster, own.name)
        yield Quota(who, "producer_byte_rate", own.quota.get("writes", WRITES))
        yield Quota(who, "consumer_byte_rate", own.quota.get("reads", READS))
        yield Quota(who, "request_percentage", own.quota.get("requests", REQUESTS))
