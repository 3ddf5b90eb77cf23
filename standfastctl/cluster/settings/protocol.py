"""The protocol that brokers speak among themselves: each release of Kafka has its own, and knows
all older ones. With KRaft the metadata version takes its place.
"""

from __future__ import annotations

from standfastctl.cluster.settings.catalogue import names

PROTOCOL = "inter.broker.protocol.version"
# Each release's newest level of the feature metadata.version.
LEVELS = {"3.9": 21, "4.3": 30, "4.4": 33}
SHIPPED = {3: (3, 9, 2), 4: (4, 4, 0)}  # the archives that Standfast builds, by major version
FIRST = "4.3"  # that of a new cluster (standfastd.on_disk.format)
OLDEST_KAFKA = "3.7"
OLDEST_PROTOCOL = "2.8-IV1"  # below it topics have no ids


def newest(version: str) -> str:
    """Return the newest protocol that a version of Kafka knows: 3.9 for 3.9.2. For an unknown
    version (""), use the Kafka that Standfast ships.
    """
    return _release(version or str(names("broker")[PROTOCOL]["default"]))


def is_older(one: str, other: str) -> bool:
    """Whether a protocol is older than another. A release may have several steps (3.7-IV0 …
    3.7-IV4); a version without a step means the last.
    """
    return _rank(one) < _rank(other)


def _rank(protocol: str) -> tuple[int, ...]:
    release, _, step = protocol.partition("-IV")
    known = str(names("broker")[PROTOCOL]["valid"]).strip("[]").split(", ")
    last = sum(1 for name in known if name.startswith(f"{release}-IV")) - 1
    return (*(int(part) for part in release.split(".")), int(step or last))


def _release(version: str) -> str:
    return ".".join(version.partition("-")[0].split(".")[:2])
