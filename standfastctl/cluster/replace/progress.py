"""The progress of a new broker's replicas, and an estimate of the time left. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from standfastctl.cluster.observed.seen import TopicsSeen
from standfastctl.cluster.sizes import show_size


@dataclass(frozen=True)
class Progress:
    """A broker is to have `copies` replicas, of which `behind` are not in sync. `total` is the
    bytes of all of them, and `left` the bytes still to fetch.
    """

    copies: int
    behind: int
    total: int
    left: int

    def sentence(self, first: Progress, seconds: float) -> str:
        """Describe the progress, with the time left going by `first`, seen `seconds` ago."""
        done = f"{show_size(self.total - self.left)} of {show_size(self.total)}"
        said = f"{self.copies - self.behind} of {self.copies} replicas in sync, {done}"
        came = first.left - self.left
        if came <= 0 or seconds <= 0:
            return said
        return f"{said}, about {self.left * seconds / came:.0f} s more"


def progress(
    seen: TopicsSeen, sizes: Mapping[int, Mapping[tuple[str, int], int]], broker: int
) -> Progress:
    """Return a broker's progress. `sizes` has the logs' bytes by broker, topic and partition."""
    copies = behind = total = left = 0
    for topic in seen.topics.values():
        for number, partition in enumerate(topic.partitions):
            if broker not in partition.replicas:
                continue
            name = (topic.name, number)
            size = max((sizes.get(n, {}).get(name, 0) for n in partition.isr), default=0)
            copies, total = copies + 1, total + size
            if broker not in partition.isr:
                behind += 1
                left += max(0, size - sizes.get(broker, {}).get(name, 0))
    return Progress(copies, behind, total, left)
