"""What backup and restore need of the quorum that stores the metadata. Errors are OSError."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol

from rich.console import Console

from standfastctl.cluster.model import Cluster, Metadata
from standfastctl.cluster.recovery.rebuild import Disks, Rebuilt, Settings
from standfastctl.tasks.backup import kraft, zookeeper


class Store(Protocol):
    """`metadata` is the JSON object that a backup holds; {} without a backup."""

    HOLDS: str  # the command that prints something if a machine's voter still has data

    def read(self, cluster: Cluster) -> dict[str, Any]:
        """Return the present metadata."""

    def summary(self, metadata: Mapping[str, Any]) -> str:
        """Say in a line what it holds."""

    def cluster_id(self, metadata: Mapping[str, Any]) -> str:
        """Return Kafka's id of its cluster."""

    def topic_configs(self, metadata: Mapping[str, Any], /) -> Settings:
        """Return the settings that it has on each topic."""

    def knows_cluster(self, cluster: Cluster) -> bool:
        """Whether a quorum that serves lets brokers start. If not, a restore was interrupted."""

    def newest(self, cluster: Cluster, metadata: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return `metadata`, or newer metadata from a broker's disk."""

    def restored(
        self,
        metadata: Mapping[str, Any],
        copies: Disks,
        settings: Settings,
        replication: Mapping[str, int],
        now: float,
        /,
    ) -> Rebuilt:
        """Decide what `write` shall write, as rebuild.rebuilt does. `now` is in Unix seconds."""

    def format_empty_brokers(self, cluster: Cluster, number: str) -> None:
        """Write the cluster id `number` onto each broker's disk that has none."""

    def write(
        self,
        cluster: Cluster,
        console: Console,
        made: Any,
        number: str,
        passwords: Mapping[str, str],
        serving: bool,
    ) -> None:
        """Let the quorum begin anew with what `restored` made, and with the inventory's ACLs,
        quotas and `passwords`. It is `serving` already if an earlier restore came so far.
        """


STORES: Mapping[Metadata, Store] = {"zookeeper": zookeeper, "kraft": kraft}
