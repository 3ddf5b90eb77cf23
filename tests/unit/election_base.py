"""A small model of KRaft's elections, for the property "no acknowledged record is cut off".

One partition with min ISR 2. Every order of the events in `Model.events` is explored, without a
bound on their number; a power cut is one crash after another. The fold, the rule and the gate's
decision are the real ones. Kafka's part follows PartitionChangeBuilder and Partition.scala.

The model assumes what the elector's timing provides: an election arrives before the partition has
gained and lost another leader, and its broker stays unfenced until then. Both have a control.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache
from itertools import combinations

from standfast.gate.decide import Others, Step, step
from standfast.kraft.partition import NO_LEADER, Partition, with_eligible
from standfast.quorum.election import complete

# A broker is a sum of these flags. Brokers are interchangeable, so a state has them sorted.
REPLICA, ISR, LEADS, ELIGIBLE = 1, 2, 4, 8
RUNS, UNFENCED = 16, 32
HAS = 64  # every acknowledged record: the truth, which no decision sees
BROKEN = 128  # in a way that its gate will find
DOUBTED = 256  # its gate found damage after the last reset of the eligible set
LOW = 512  # it applies min ISR 1
RESTORING = 1024  # its note stands
DEPOSED = 2048  # it still believes that it leads alone
ASKS = 4096  # its guardian's election is on the way
LOG = REPLICA | ISR | LEADS | ELIGIBLE
UP = RUNS | UNFENCED

Brokers = tuple[int, ...]
State = tuple[int, Brokers]  # min ISR in the metadata log, and the brokers


@cache
def having(brokers: Brokers, flags: int) -> tuple[int, ...]:
    return tuple([n for n, b in enumerate(brokers) if b & flags == flags])


def put(brokers: Brokers, n: int, on: int = 0, off: int = 0) -> Brokers:
    return (*brokers[:n], brokers[n] & ~off | on, *brokers[n + 1 :])


@cache
def partition(log: Brokers) -> Partition:
    leader = max(having(log, LEADS), default=NO_LEADER)
    eligible = having(log, ELIGIBLE)
    return Partition(having(log, REPLICA), having(log, ISR), leader, eligible=eligible)


@cache
def folded(log: Brokers, min_isr: int) -> tuple[tuple[int, ...], bool]:
    """The eligible set after a change, and whether it was reset."""
    now = partition(log)
    after = with_eligible(now, now, min_isr, offset=1)
    return after.eligible, after.eligible_since == 1


@cache
def gate(me: int, isr: tuple[int, ...], broken: bool) -> bool:
    return step(me, isr, broken, Others(controlled=True), late=False) is Step.START


@dataclass(frozen=True)
class Model:
    """What can happen besides crashes, fences and ISR changes, and which ingredient is left out."""

    happens: str = ""
    without: str = ""

    def changed(self, least: int, brokers: Brokers) -> State:
        """The state after the controller wrote a record."""
        leads = [b for b in brokers if b & LEADS]
        assumed = 2 if self.without == "lowering" else least
        if leads and leads[0] & RESTORING and self.without != "confirmation":
            assumed = 1
        log = [b & LOG | (REPLICA if self.without == "removal" else 0) for b in brokers]
        eligible, reset = folded(tuple(log), assumed)
        off = ELIGIBLE | (DOUBTED if reset else 0)
        off |= ASKS if leads and self.without != "deadline" else 0
        return least, tuple(
            [b & ~off | (ELIGIBLE if n in eligible else 0) for n, b in enumerate(brokers)]
        )

    def left(self, least: int, brokers: Brokers, n: int) -> Iterator[State]:
        """Broker `n` leaves the ISR, unless it is the last member. Any other member may lead."""
        led, last = brokers[n] & LEADS, having(brokers, ISR) == (n,)
        deposed = DEPOSED if led and last and brokers[n] & LOW else 0
        brokers = put(brokers, n, deposed, LEADS | (0 if last else ISR))
        heirs = having(brokers, ISR | UNFENCED) if led else ()
        for after in [put(brokers, heir, LEADS) for heir in heirs] or [brokers]:
            yield self.changed(least, after)

    def events(self, state: State) -> Iterator[tuple[str, State]]:
        least, brokers = state
        isr, leader = having(brokers, ISR), having(brokers, LEADS)
        # The controller refuses an ISR change from an old leader epoch.
        working = max(
            (b for b in brokers if b & (LEADS | RUNS | DEPOSED) == LEADS | RUNS), default=0
        )
        enough = 1 if working & LOW else min(2, len(having(brokers, REPLICA)))
        if working and len(isr) >= enough and isr == having(brokers, ISR | RUNS):
            yield "acknowledge", (least, tuple([b if b & ISR else b & ~HAS for b in brokers]))
        for n, b in enumerate(brokers):
            if n and b == brokers[n - 1]:
                continue
            yield from self.of_host(least, brokers, n)
            if b & UNFENCED and (not b & ASKS or self.without == "lock"):
                for after in self.left(least, put(brokers, n, off=UNFENCED), n):
                    yield "fence", after
            if b & UP == RUNS:
                leads = LEADS if b & ISR and not leader else 0
                yield "unfence", self.changed(least, put(brokers, n, UNFENCED | leads))
            if working and b & (ISR | LEADS) == ISR:
                yield "shrink", self.changed(least, put(brokers, n, off=ISR))
            if working and b & (UP | REPLICA | ISR) == UP | REPLICA:
                yield "join", self.changed(least, put(brokers, n, ISR | working & HAS))
            if "reassignment" in self.happens and not b & REPLICA:
                yield "add", self.changed(least, put(brokers, n, REPLICA))
            elif "reassignment" in self.happens and isr != (n,) and not b & ASKS:
                for after in self.left(least, put(brokers, n, off=REPLICA | HAS), n):
                    yield "remove", after
            yield from self.of_guardian(least, brokers, n)
        if "stand" in self.happens:  # at any moment: a guardian's write may be late
            yield "lower", self.changed(1, brokers)
            yield "restore", self.changed(2, tuple([b | RESTORING for b in brokers]))
        if "snapshot" in self.happens:
            known = REPLICA if self.without == "history" else ISR
            fresh = [b & ~(ELIGIBLE | DOUBTED) | (ELIGIBLE if b & known else 0) for b in brokers]
            yield "snapshot", (least, tuple(fresh))

    def of_host(self, least: int, brokers: Brokers, n: int) -> Iterator[tuple[str, State]]:
        b, low = brokers[n], LOW if least == 1 else 0
        if b & RUNS:
            unflushed = HAS if "unflushed" in self.happens else 0
            yield "crash", (least, put(brokers, n, off=RUNS | LOW | DEPOSED | unflushed))
            if b & LOW != low or b & DEPOSED:
                yield "replay", (least, put(brokers, n, low, LOW | DEPOSED))
            elif b & RESTORING:
                yield "confirm", (least, put(brokers, n, off=RESTORING))
            if b & DEPOSED:
                alone = [of if m == n else of & ~HAS for m, of in enumerate(brokers)]
                yield "acknowledge when deposed", (least, tuple(alone))
            return
        if "damage" in self.happens:
            yield "damage", (least, put(brokers, n, BROKEN, HAS))
        broken = bool(b & BROKEN)
        if not b & UNFENCED and (self.without == "gate" or gate(n, having(brokers, ISR), broken)):
            yield "start", (least, put(brokers, n, RUNS | low | (DOUBTED * broken), BROKEN))

    def of_guardian(self, least: int, brokers: Brokers, n: int) -> Iterator[tuple[str, State]]:
        b = brokers[n]
        if b & ASKS:
            yield "time out", (least, put(brokers, n, off=ASKS))
        if any(of & LEADS for of in brokers):
            return
        if b & ASKS:
            ahead = b & UNFENCED and self.without != "order"
            for first in (n,) if ahead else having(brokers, REPLICA | UNFENCED):
                after = tuple([of & ~ISR for of in put(brokers, n, off=ASKS)])
                yield "elect", self.changed(least, put(after, first, ISR | LEADS))
        elif b & (UP | REPLICA) == UP | REPLICA:
            doubted = int(bool(b & DOUBTED) and self.without != "doubts")
            flushed = "unflushed" not in self.happens or self.without == "flush"
            known = partition(tuple([of & LOG for of in brokers]))
            if self.without == "eligibility" or complete(known, n, doubted, flushed):
                yield "ask", (least, put(brokers, n, ASKS))

    def explore(self, count: int = 3) -> tuple[dict[State, list[tuple[str, State]]], list[str]]:
        """Every state with its successors; and the shortest way to a loss, if there is one."""
        whole = REPLICA | ISR | ELIGIBLE | UP | HAS
        start = (2, (*[UP] * (count - 3), whole, whole, whole | LEADS))
        graph: dict[State, list[tuple[str, State]]] = {}
        ways, queue = {start: ()}, deque([start])
        while queue:
            state = queue.popleft()
            graph[state] = []
            for event, (least, brokers) in self.events(state):
                after = least, tuple(sorted(brokers))
                graph[state].append((event, after))
                # Kafka's own elections lose what was not flushed: there only ours are judged.
                judged = event == "elect" or "unflushed" not in self.happens
                if judged and any(b & (LEADS | RUNS | HAS) == LEADS | RUNS for b in brokers):
                    return graph, [*ways[state], event]
                if after not in ways:
                    ways[after] = (*ways[state], event)
                    queue.append(after)
        return graph, []

    def recovers(self, state: State, dead: int) -> bool:
        """Whether, after a power cut in `state`, the other two take writes while `dead` is off."""
        least, brokers = state
        brokers = tuple([b & ~(RUNS | LOW | DEPOSED | ASKS) for b in brokers])
        for n in sorted(having(brokers, UNFENCED), key=lambda n: n == dead):  # the worst order
            least, brokers = next(self.left(least, put(brokers, n, off=UNFENCED), n))
        for wanted in ("start", "start", "unfence", "unfence", "ask", "elect", "join"):
            # A flag of its own tells the dead one from the others.
            for event, after in self.events((least, put(brokers, dead, 2 * ASKS))):
                if event == wanted and not after[1][dead] & RUNS:
                    least, brokers = after
                    break
        return len(having(brokers, ISR | UP | HAS)) == 2 and bool(having(brokers, LEADS | UP))

    def stuck(self) -> list[Brokers]:
        """The states from which two hosts with intact replicas do not come back."""
        return [
            brokers
            for least, brokers in self.explore()[0]
            for pair in combinations(range(3), 2)
            if not any(brokers[n] & (BROKEN | DOUBTED) for n in pair)
            and not self.recovers((least, brokers), 3 - sum(pair))
        ]
