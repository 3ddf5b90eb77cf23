"""Minimum-cost flow in which a crowded arc costs more; spread.py uses it.

Each unit is sent along the cheapest path, which may undo an earlier unit's choice. The result is
optimal as long as any flow that was there before cost nothing (successive shortest paths; the
potentials keep each step's costs from being negative).
"""

from __future__ import annotations

import heapq
from collections.abc import Hashable
from dataclasses import dataclass


@dataclass
class Arc:
    """An arc that carries at most `most` units, each at `cost`. Beyond the first `spare` units,
    `crowd` is added once for the next unit, twice for the one after, and so on.
    """

    start: int
    end: int
    most: int
    cost: int = 0
    crowd: int = 0
    spare: int = 0
    flow: int = 0

    def further(self) -> int:
        """What one more unit costs."""
        return self.cost + self.crowd * max(0, self.flow + 1 - self.spare)

    def last(self) -> int:
        """What the last unit cost."""
        return self.cost + self.crowd * max(0, self.flow - self.spare)


class Network:
    """Nodes by any name, and the arcs between them."""

    def __init__(self) -> None:
        self._numbers: dict[Hashable, int] = {}
        self._out: list[list[Arc]] = []
        self._in: list[list[Arc]] = []
        self._potential: list[int] = []

    def node(self, name: Hashable) -> int:
        """The number of a node, which is made where it is new."""
        if name not in self._numbers:
            self._numbers[name] = len(self._out)
            self._out.append([])
            self._in.append([])
            self._potential.append(0)
        return self._numbers[name]

    def arc(
        self,
        start: Hashable,
        end: Hashable,
        most: int,
        cost: int = 0,
        crowd: int = 0,
        spare: int = 0,
    ) -> Arc:
        """Add an arc and return it. Arc explains the arguments."""
        made = Arc(self.node(start), self.node(end), most, cost, crowd, spare)
        self._out[made.start].append(made)
        self._in[made.end].append(made)
        return made

    def send(self, start: Hashable, end: Hashable) -> None:
        """Send one more unit along the cheapest path. Raises ValueError if there is no path."""
        source, sink, potential = self.node(start), self.node(end), self._potential
        distance, settled = {source: 0}, set[int]()
        came: dict[int, tuple[Arc, int]] = {}
        queue = [(0, source)]
        while queue:
            far, here = heapq.heappop(queue)
            if here in settled:
                continue
            settled.add(here)
            if here == sink:
                break
            ways = [(a, a.end, 1, a.further()) for a in self._out[here] if a.flow < a.most]
            ways += [(a, a.start, -1, -a.last()) for a in self._in[here] if a.flow > 0]
            for arc, there, change, cost in ways:
                total = far + cost + potential[here] - potential[there]
                if there not in settled and total < distance.get(there, total + 1):
                    distance[there], came[there] = total, (arc, change)
                    heapq.heappush(queue, (total, there))
        if sink not in settled:
            raise ValueError(f"no way from {start} to {end}")
        for node in settled:
            potential[node] += distance[node] - distance[sink]
        at = sink
        while at != source:
            arc, change = came[at]
            arc.flow += change
            at = arc.start if change > 0 else arc.end
