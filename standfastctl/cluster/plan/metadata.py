"""Whether machines were deployed with ZooKeeper or with KRaft. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from standfastctl.cluster.files.difference import mode, properties
from standfastctl.cluster.observed.seen import MachineSeen, texts


def deployed_with(seen: Mapping[str, MachineSeen]) -> dict[str, str]:
    """Return the inventory's `metadata` as each node has it, in its probe's file. If none has that,
    all were reinstalled, and the brokers' disks say it.
    """
    found = {}
    for name, machine in seen.items():
        probe = machine.set_of("probe")
        said = properties(texts(probe, probe.current or probe.staged).get("probe.toml", ""))
        if "host" in said:
            found[name] = said.get("metadata", "zookeeper").strip('"')
    return found or {
        name: mode(machine.meta_properties)
        for name, machine in seen.items()
        if machine.meta_properties
    }
