"""Where an upgrade of Kafka stands, and whether its way back is open."""

from __future__ import annotations

from collections.abc import Iterable

from standfastctl.cluster.observed import in_use
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.settings.protocol import is_older, newest
from standfastctl.cluster.words import listed


def stands(machines: Iterable[MachineSeen]) -> str:
    """Return a sentence on brokers whose protocol is older than their Kafka; "" if none is."""
    found = [kafka for m in machines if (kafka := in_use.kafka(in_use.files(m, "kafka")))]
    found = [kafka for kafka in found if kafka.protocol]  # KRaft has metadata_version.py
    older = sorted({k.protocol for k in found if is_older(k.protocol, newest(k.version))})
    if not older:
        return ""
    runs = listed(sorted({k.version or "of an unknown version" for k in found}))
    speak = listed(sorted({k.protocol for k in found}))
    back = f"a downgrade to Kafka {older[0]} is still possible"
    return f"the brokers run Kafka {runs} with protocol {speak}: {back}"
