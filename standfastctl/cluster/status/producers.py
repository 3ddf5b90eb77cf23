"""The producers' part of `status`. It is added to the finished verdict on the cluster: a producer
can make a full cluster degraded, and never comes before the cluster's own recovery.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from standfastctl.cluster.files.layout import SPOOLS
from standfastctl.cluster.health import relay
from standfastctl.cluster.health.finding import DEPLOY
from standfastctl.cluster.model import RELAY, RELAY_UNIT, UNITS, Cluster
from standfastctl.cluster.observed.producer import ProducerSeen, SpoolSeen
from standfastctl.cluster.observed.seen import BARE, Snapshot
from standfastctl.cluster.status import authority
from standfastctl.cluster.status.causes import certificates
from standfastctl.cluster.status.explain import Cause, Explain, Missing
from standfastctl.cluster.status.notes import MISSED, alarms, changes
from standfastctl.cluster.status.overview import Process, process
from standfastctl.cluster.status.stored import OFTEN, STEADY
from standfastctl.cluster.status.verdict import Verdict

Producers = Mapping[str, ProducerSeen]


@dataclass(frozen=True)
class ProducerView:
    """A producer's rows. `up`: its relay takes records; None if the machine is `unasked`. A spool
    that could not be read is None.
    """

    address: str
    unasked: str
    up: bool | None
    relay: Process | None
    spools: Mapping[str, SpoolSeen | None]


def views(cluster: Cluster, producers: Producers) -> dict[str, ProducerView]:
    """Return a view of each producer that was asked."""
    return {
        name: ProducerView(
            cluster.producers[name].address,
            of.unasked,
            None if of.unasked else not of.refusal,
            process(of.machine, RELAY_UNIT) if of.machine else None,
            {**dict.fromkeys((*cluster.producers[name].topics, *of.unread)), **of.spools},
        )
        for name, of in producers.items()
    }


def with_machines(seen: Snapshot, producers: Producers) -> Snapshot:
    """Return the snapshot with the producers' machines. No verdict or gate may be given that."""
    machines = {name: of.machine for name, of in producers.items() if of.machine}
    return replace(seen, machines={**seen.machines, **machines})


def with_producers(
    found: Verdict, cluster: Cluster, seen: Snapshot, producers: Producers, missing: Missing
) -> Verdict:
    """Return the cluster's verdict with the producers' causes. `missing` is what a deploy has to
    stage on them.
    """
    if not producers:
        return found
    explain = Explain(cluster, with_machines(seen, producers), {})
    # A missed change of authorities, or an expired certificate, explains what else is wrong there.
    theirs = {name: of.machine for name, of in producers.items() if of.machine}
    causes = [] if authority.causes(cluster, seen) else authority.causes(cluster, explain.seen)
    causes += certificates(replace(seen, machines=theirs, voters={}, brokers={}))
    causes += [cause for name, of in producers.items() for cause in _causes(name, of, explain)]
    faults = [cause for cause in causes if cause.state != "full"]
    notes = [cause for cause in causes if cause.state == "full"]
    notes += [*changes(seen, {}, missing), *alarms(producers, explain.seen)]
    if found.state != "full" or not faults:
        return replace(found, causes=(*found.causes, *faults, *notes))
    unread = sum(bool(of.unasked) and of.unasked != BARE for of in producers.values())
    unknown = unread == len(faults)
    sentence = f"the cluster is healthy, but a producer {'is unreachable' if unknown else 'is not'}"
    return Verdict("degraded", sentence, (*faults, *found.causes, *notes), unknown)


def _causes(name: str, seen: ProducerSeen, explain: Explain) -> Iterator[Cause]:
    if seen.unasked and seen.unasked != BARE:
        do = (
            f"switch {name} on, or fix SSH to it; if it is gone for good, remove it from the "
            "inventory"
        )
        yield Cause(f"{name} is unreachable, and may hold unsent records: {seen.unasked}", do)
        return
    if seen.machine is None or not process(seen.machine, RELAY_UNIT).state:
        yield Cause(f"the relay is not installed on {name}", DEPLOY)
        return
    journal = f"{relay.JOURNAL} on {name}"
    if down := explain.together("the relay", [name], lambda n: explain.unit(n, RELAY, RELAY_UNIT)):
        yield from down
    elif seen.refusal:
        yield Cause(f"the relay on {name} {seen.refusal}", journal)
    if often := explain.restarted([name], "the relay", RELAY_UNIT):
        crashes = often.times >= OFTEN and often.ago < STEADY
        yield Cause(often.what, often.do, "degraded" if crashes else "full")
    for topic, why in seen.unread.items():
        yield Cause(f"{name}'s spool for {topic} cannot be read: {why}", f"{journal}; ls {SPOOLS}")
    for topic, spool in seen.spools.items():
        yield from _spool(name, topic, spool, journal)
    for aide in ("alert", "metrics"):
        if stopped := explain.unit(name, aide, UNITS[aide]):
            what = f"{aide} on {name} {stopped.how}: {MISSED[aide]}"
            yield Cause(what, stopped.do.replace("{hosts}", name), "full")


def _spool(name: str, topic: str, spool: SpoolSeen, journal: str) -> Iterator[Cause]:
    what = f"{name}'s spool for {topic}"
    if spool.seconds > relay.OLD or spool.fill >= relay.FULL:
        records = (
            f"{spool.waiting:,} {'record is' if spool.waiting == 1 else 'records are'} waiting"
        )
        figures = f"the oldest for {spool.seconds:.0f} s; it is {spool.fill:.0%} full"
        yield Cause(
            f"{records} in {what}, {figures}",
            f"they are sent once the cluster accepts writes; if the backlog persists: {journal}",
        )
    if spool.set_aside or spool.damaged:
        counts = f"{spool.set_aside:,} set aside, {spool.damaged:,} damaged"
        do = f"{relay.dismiss(topic)} on {name}"
        yield Cause(f"{what} has records that will not reach Kafka: {counts}", do)
