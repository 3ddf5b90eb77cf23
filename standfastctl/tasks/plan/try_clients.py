"""Create every client that the inventory describes, unconnected, before anything is deployed.

librdkafka itself checks the settings. A setting that it refuses would otherwise kill a collector at
its start, or at its first dead letter months later.
"""

from __future__ import annotations

import os

from standfast import clients
from standfast.errors import UserError
from standfastctl.cluster.inventory.extend import merged
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.problems import Problem
from standfastctl.cluster.settings.values import Setting, consumer_settings, producer_settings


def check(cluster: Cluster) -> None:
    """Raise InventoryError, with a sentence for each client that cannot be created."""
    own = clients.identity()
    if absent := own is not None and not own.exists():  # the first deploy makes it
        os.environ[clients.IDENTITY] = ""
    wrong = problems(cluster)
    if absent:
        os.environ[clients.IDENTITY] = str(own)
    if wrong:
        raise merged(cluster.path).error(Problem(*one.split(": ", 1)) for one in wrong)


def problems(cluster: Cluster) -> list[str]:
    """Return a sentence, with the inventory's key, for each client that librdkafka refuses."""
    found = []
    try:
        clients.producer(_values(producer_settings(cluster)), [])
    except UserError as error:
        found.append(_sentence("feed.settings", error))
    for name, consumer in cluster.consumers.items():
        try:
            values = _values(consumer_settings(cluster, consumer))
            clients.consumer(values, [], group_id=name).close()
        except UserError as error:
            found.append(_sentence(f"consumers.{name}.settings", error))
    return found


def _values(rows: list[Setting]) -> dict[str, str]:
    """Return the client's settings, except file locations: those files are on the hosts."""
    return {row.name: row.value for row in rows if not row.name.endswith(".location")}


def _sentence(place: str, error: UserError) -> str:
    return f"{place}: cannot create a client with these settings: {error.what}"
