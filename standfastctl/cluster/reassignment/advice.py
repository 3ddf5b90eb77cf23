"""What `init` and `add` say of a cluster's size. Pure."""

from __future__ import annotations


def of_size(metadata: str, brokers: int, remedy: str) -> list[str]:
    """Return a warning for more than three brokers on ZooKeeper, which ends in `remedy`."""
    if metadata != "zookeeper" or brokers <= 3:
        return []
    risk = "two hosts that die at once can keep partitions offline until they return"
    return [f"warning: with {brokers} brokers on ZooKeeper, {risk}. Use KRaft: {remedy}"]
