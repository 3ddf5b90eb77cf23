"""Whether a bare machine may take the place of one that died for good, and what comes first. Pure.

The new machine has the old one's name and ids, and none of its data. So no other machine may be
ill, the old one must be off, and no partition may depend on the old disk.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from cluster.files.render import FileSet
from cluster.health import servers as health
from cluster.model import Cluster, Host
from cluster.observed import in_use
from cluster.observed.seen import MachineSeen, Snapshot, TopicsSeen
from cluster.plan import last_stand
from cluster.recovery.ensemble import Refused
from cluster.roll import gates
from cluster.roll.due import is_staged
from cluster.sizes import show_size
from cluster.words import Places, places


def refusal(cluster: Cluster, name: str, seen: Snapshot, begun: bool) -> Refused | None:
    """Return why the machine `name` cannot be replaced yet, or None if it can.

    `begun` says that the deploy on the new machine has started. Then the machine that answers to
    the name is the new one, and its replicas are being filled.
    """
    again = f"then fab replace {name}"
    for stand in last_stand.refusals(cluster, seen):
        return Refused(f"{stand.what}: {stand.old}", f"{stand.instead}; {again}")
    own = cluster.hosts.get(name)
    if ill := [
        *health.ensemble(cluster, seen.voters, but=name),
        *gates.brokers(cluster, seen, but=own),
    ]:
        return Refused(f"another machine is ill: {ill[0]}", f"fab status; {again}")
    if own and not begun and (last := counted_on(seen, own)):
        why = (
            f"the disk of {name} held the last copy in sync of {places(last)}. An empty broker of "
            "its number would lead there, and the other copies would cut themselves down to it"
        )
        return Refused(why, f"fab rescue --gone {name}; {again}")
    # Do not require min ISR: the new machine's replica may be what restores it.
    if ill := health.whole(seen.topics, {own.broker_id} if own else ()):
        return Refused(f"a copy elsewhere is not whole: {ill[0]}", f"fab status --watch; {again}")
    return None


def provisioned(seen: MachineSeen, sets: Iterable[FileSet]) -> bool:
    """Whether a deploy has nothing more to do on the machine."""
    for wanted in sets:
        here = seen.set_of(wanted.service)
        up = not wanted.unit or seen.runs(wanted.unit)
        if not (is_staged(wanted, here) and here.good and up):
            return False
    return True


def shut_out(sets: Mapping[str, Iterable[FileSet]], others: Mapping[str, MachineSeen]) -> bool:
    """Whether the other machines' firewalls may not know the new one's address yet."""
    return any(
        wanted.service == "firewall" and not is_staged(wanted, seen.set_of("firewall"))
        for name, seen in others.items()
        for wanted in sets.get(name, ())
    )


def unknown(
    address: str, sets: Mapping[str, Iterable[FileSet]], others: Mapping[str, MachineSeen]
) -> bool:
    """Whether a service of another machine runs on files that should name `address`, and do not."""

    def names(files: Mapping[str, str]) -> bool:
        return any(re.search(rf"\b{re.escape(address)}:", text) for text in files.values())

    return any(
        names(wanted.files) and not names(runs)
        for name, seen in others.items()
        for wanted in sets.get(name, ())
        if (runs := in_use.files(seen, wanted.service))
    )


def lives(cluster: Cluster, name: str, seen: Snapshot) -> str:
    """Return a sentence on a sign that the machine lives, or on why that is unknown. Return "" if
    the other machines see it as dead.
    """
    voters = dict(seen.voters)
    own = voters.pop(name, None)
    if own and own.state:
        return f"its ZooKeeper is a {own.state}"
    silent = [voter.complaint for voter in voters.values() if voter.complaint]
    if why := next(iter(silent), seen.registry.complaint):
        return f"not all could be asked: {why}"
    following = sum(voter.state == "follower" for voter in voters.values())
    if any((voter.synced or 0) > following for voter in voters.values()):
        return "ZooKeeper's leader has one follower more than the other voters"
    host = cluster.hosts.get(name)
    if host and (at := seen.registry.brokers.get(host.broker_id)):
        return f"broker {host.broker_id} is registered at {at}"
    return ""


@dataclass(frozen=True)
class Size:
    """A machine's cores, and its memory in bytes."""

    cores: int
    memory: int

    def __str__(self) -> str:
        return f"{self.cores} cores and {show_size(self.memory)} of memory"


def smaller(new: Size, others: Iterable[Size]) -> str:
    """A warning where the new machine has fewer cores than each of the others, or a tenth less
    memory; otherwise "".
    """
    there = list(others)
    least = Size(
        min((s.cores for s in there), default=0), min((s.memory for s in there), default=0)
    )
    if new.cores >= least.cores and new.memory >= 0.9 * least.memory:
        return ""
    return f"it has {new}, each of the others {least} at least"


def counted_on(seen: Snapshot, host: Host) -> Places:
    """The partitions whose in-sync set has the host's broker, and no other that lives."""
    alive = seen.registry.brokers.keys() - {host.broker_id}
    return health.partitions(
        seen.topics, lambda _, p: host.broker_id in p.isr and not alive & set(p.isr)
    )


def copied(topics: TopicsSeen, host: Host) -> dict[str, dict[int, tuple[list[int], list[int]]]]:
    """Return the brokers that fill the host's replicas, as {topic: {partition: (from, to)}}. `to`
    is always empty: the host's broker may not run yet, and then it cannot be throttled.
    """
    mine = host.broker_id
    found: dict[str, dict[int, tuple[list[int], list[int]]]] = {}
    for name, numbers in health.partitions(topics, lambda _, p: mine in p.replicas).items():
        partitions = topics.topics[name].partitions
        found[name] = {n: ([b for b in partitions[n].isr if b != mine], []) for n in numbers}
    return found


def behind(topics: TopicsSeen, host: Host) -> Places:
    """The partitions whose copy on the host is not in sync yet."""
    return health.partitions(topics, lambda _, p: host.broker_id in p.behind)
