"""One word for how a cluster is, why, and what to do next.

    full        everything that there should be is there, and what is written is stored
    degraded    everything can be written, as far as is known; but one more machine may not die, or
                a consumer does not store it
    last stand  the only copy that lives takes writes alone, min ISR lowered to 1
    down        something cannot be written

Pure. Missing data never yields "full". Where no fault was seen but something could not be asked,
the verdict is `unknown`: its headline says so, and its state, for programs, is "degraded". A stale
process, or a consumer that is down while others take over, is reported but costs nothing.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.plan import adoption
from standfastctl.cluster.status import authority
from standfastctl.cluster.status.causes import causes, certificates, unasked
from standfastctl.cluster.status.explain import (
    KAFKA,
    Cause,
    Explain,
    Missing,
    State,
    Steps,
    open_ports,
    serves,
    unreached,
)
from standfastctl.cluster.status.notes import notes, ranked
from standfastctl.cluster.status.stored import consumers
from standfastctl.cluster.status.unseen import undecided, unseen
from standfastctl.cluster.status.writes import Writes
from standfastctl.cluster.voters.growth import MOVE, Growth, following, growth, obstacle, within
from standfastctl.cluster.words import listed


@dataclass(frozen=True)
class Verdict:
    """`sentence` is what the state means here; `causes` have the most urgent first."""

    state: State
    sentence: str
    causes: tuple[Cause, ...] = ()
    unknown: bool = False

    def __post_init__(self) -> None:
        object.__setattr__(self, "causes", ranked(self.causes, healthy=self.state == "full"))

    @property
    def headline(self) -> str:
        """The state and its sentence."""
        return f"{'unknown' if self.unknown else self.state}: {self.sentence}"

    @property
    def next(self) -> str:
        """The next thing to do; "" where there is nothing."""
        return self.causes[0].do if self.causes else ""

    @property
    def line(self) -> str:
        """All in one line: the verdict, the first cause and what to do about it."""
        if not self.next:
            return self.headline
        first = self.causes[0]
        but = ", but " if self.state == "full" else "; "
        return f"{self.headline}{but}{first.what}; next: {first.do}"


def verdict(cluster: Cluster, seen: Snapshot, steps: Steps, missing: Missing) -> Verdict:
    """Judge a snapshot. `steps` is what a roll has to do (cluster.roll.due), and `missing` what a
    deploy has to stage. Both are empty if they are unknown.
    """
    if adoption.is_under_way(seen.machines):
        return _adopting(cluster, seen)
    if found := growth(cluster, seen):
        return _growing(cluster, seen, steps, found)
    return _judged(cluster, seen, steps, missing)


def _adopting(cluster: Cluster, seen: Snapshot) -> Verdict:
    """No repair but the adoption's own knows the old servers."""
    do = adoption.RESUME
    if silent := [name for name in cluster.nodes if name not in seen.machines]:
        do = f"switch {listed(silent)} on, or boot a fresh machine with its address; then {do}"
    cause = Cause("an adoption is in progress, or was interrupted", do)
    if stopped := Writes(cluster, seen).stopped:
        return Verdict("down", stopped, (cause,))
    return Verdict("degraded", "the promise holds only once the adoption is complete", (cause,))


def _growing(cluster: Cluster, seen: Snapshot, steps: Steps, found: Growth) -> Verdict:
    """Judge the voters that there are. move-voter comes after the repairs that it would wait for,
    and takes the place of a deploy and a roll, which refuse meanwhile.
    """
    down = {at: s for at, s in steps.items() if s.down and s.service != cluster.quorum.service}
    judged = _judged(found.now, within(found.now, seen), down, {})
    told = following(cluster, found, seen)
    own = Cause(told.what, str(told.next))
    barred = ("standfastctl deploy", "standfastctl roll")
    rest = [replace(cause, do=MOVE) if cause.do in barred else cause for cause in judged.causes]
    waits = obstacle(cluster, found, seen) or told
    first = (found.unnamed or found.outdated) and waits.what == told.what
    every = (own, *rest) if first else (*rest, own)
    if judged.state != "full":
        return replace(judged, causes=every)
    word = "all partitions accept writes, but the voters are not the inventory's"
    return Verdict("degraded", word, every)


def _judged(cluster: Cluster, seen: Snapshot, steps: Steps, missing: Missing) -> Verdict:
    explain, writes = Explain(cluster, seen, steps), Writes(cluster, seen)
    deployed = seen.machines.keys() - set(explain.bare)
    if explain.bare and not (deployed or explain.gone or explain.new or serves(seen)):
        what = f"Standfast is not installed on {listed(explain.bare)}"
        return Verdict(
            "down", "the cluster is not deployed", (Cause(what, "standfastctl deploy", "down"),)
        )
    if undecided(seen, explain.gone):
        return Verdict("degraded", "some health checks timed out", (*unseen(cluster, seen),), True)
    running = [n for n in cluster.hosts if n in seen.machines and not explain.unit(n, *KAFKA)]
    locked_out = certificates(seen) or authority.causes(cluster, seen)
    if running and not serves(seen) and not seen.by and not locked_out:
        what = f"{unreached(cluster)}, although Kafka is running on {listed(running)}"
        do = (
            f"{open_ports(cluster)}, or run standfastctl deploy, after which status can query "
            "them over SSH"
        )
        word = "write availability is unknown"
        return Verdict("degraded", word, (Cause(what, do),), True)
    lost, read = causes(cluster, seen, writes, explain), consumers(cluster, seen, explain)
    stored = (cause for of in read.values() for cause in of)
    found = (*lost, *stored, *notes(cluster, seen, explain, missing), *authority.notes(cluster))
    lost = [cause for cause in lost if cause.state != "full"]
    if all(b.complaint for b in seen.brokers.values()):
        return Verdict("down", "all writes fail: no broker is reachable", found)
    if writes.stopped:
        rest = (
            f"; {writes.alone} accepts the other writes alone"
            if writes.alone and writes.lowered
            else ""
        )
        return Verdict("down", f"{writes.stopped}{rest}", found)
    if ends := [cause.what for cause in lost if cause.state == "down"]:
        return Verdict("down", ends[0], found)
    # The first line must not suggest that records are stored while a consumer lags.
    late = [name for name, of in read.items() if any(cause.state != "full" for cause in of)]
    behind = f"{listed(late)} {'are' if len(late) > 1 else 'is'} falling behind" if late else ""
    if writes.stand:
        word = f"{writes.stand}; {behind}" if late else writes.stand
        return Verdict("last stand", word, found)
    word = "all partitions accept writes"
    if not writes.known:
        word = "write availability is unknown"
    elif not explain.led:
        word = f"{word} from existing producers"
    word = f"{word}, but {behind}" if late else word
    if lost and not late and lost == unasked(cluster, seen, writes, explain):
        word = f"no fault found, but some checks could not run; {word}"
        return Verdict("degraded", word, (*unseen(cluster, seen), *found), True)
    if lost or not writes.known:
        return Verdict("degraded", f"another failure may stop writes; {word}", found)
    if late:
        return Verdict("degraded", word, found)
    good = f"all replicas are in sync, and all {cluster.quorum.title} voters follow the leader"
    return Verdict("full", good, found)
