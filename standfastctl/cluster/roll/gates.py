"""The roll's gates: whether a host may be restarted now, and whether it is well again after it.

Each gate is a pure function of a snapshot and returns findings; an empty list opens the gate.
Anything unreadable counts as unhealthy. A fault of the service itself never blocks its restart,
because the restart may cure it.
"""

from __future__ import annotations

from collections.abc import Iterable

from standfast.common.formats import few
from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.health.created import with_repair
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.health.machines import free
from standfastctl.cluster.migration import mute
from standfastctl.cluster.model import AIDES, Cluster, Host, Phase
from standfastctl.cluster.observed.seen import MachineSeen, Snapshot, TopicsSeen
from standfastctl.cluster.recovery.under_way import inside, last_stand, narrowed, survivor
from standfastctl.cluster.roll.due import WHOLE, Due
from standfastctl.cluster.roll.progress import History, progress
from standfastctl.cluster.roll.without import returned, waits
from standfastctl.cluster.words import listed, places

# --- before a host is touched ---


def before(cluster: Cluster, seen: Snapshot, step: Due) -> list[Finding]:
    """Return the findings that forbid this step now."""
    whole = step.service in WHOLE
    found = asked(seen, step.host) or ([] if whole else told(seen.machines[step.host], step))
    if stand := last_stand(seen):
        where = "standfastctl status: bring the other hosts back first"
        shown = f"{survivor(cluster, stand)} is, or was, accepting writes alone"
        found.append(Finding("cluster", "no last stand", shown, where))
    if of := narrowed(seen.machines.values()):
        shown = f"{cluster.quorum.title}'s ensemble is narrowed to {listed(inside(cluster, of))}"
        found.append(
            Finding(
                "ensemble", "all of its voters", shown, "standfastctl rejoin, one machine at a time"
            )
        )
    if step.service in AIDES:
        return found
    if why := seen.control(step.service).complaint:
        what = "Kafka's note on whether it was rolled back"
        found.append(Finding(step.service, what, why, "standfastctl status"))
    found += disks(cluster, seen, [step.host] if step.down else cluster.present)
    if step.down:
        # A stopped service cannot get worse, and the other services may be waiting for it.
        return found + (_quorum(cluster, seen) if step.service == "kafka" else [])
    for service, view in cluster.quorums.items():
        mine = step.host if whole or step.service == service else None
        found += health.ensemble(view, seen.voters_of(cluster, service), but=mine)
    if harm := waits(cluster, seen.topics, step.host, step.service):
        where = f"switch {listed(sorted(cluster.without - cluster.producers.keys()))} on first"
        found.append(Finding(step.name, "a restart that is safe", harm, where))
    own = cluster.hosts.get(step.host) if whole or step.service == "kafka" else None
    found += (others := brokers(cluster, seen, but=own))
    cures = step.service == "kafka" and step.host in mute.hosts(cluster, seen)
    topics = mute.excused(cluster, seen) if cures else seen.topics
    found += replicas(cluster, topics, but=own)
    if own is not None:
        few_left = [*keeps_min_isr(topics, own), *copies(topics, own)]
        found += with_repair(cluster, seen.topics, few_left)
        if not others and not whole and step.runs not in (None, step.good):
            found += unfollowed(topics, own)
    for name in cluster.consumers:
        if name == step.service or (whole and own is not None):
            found += others_run(cluster, seen, name, step.host)
    return found


def asked(seen: Snapshot, host: str) -> list[Finding]:
    """Return a finding if the host did not answer over SSH."""
    if host in seen.machines:
        return []
    where = f"is {host} switched on and reachable?"
    return [Finding(host, "a response over SSH", seen.silence(host), where)]


def told(machine: MachineSeen, step: Due) -> list[Finding]:
    """Return a finding if systemd did not report the state of the step's unit."""
    where = f"systemctl status {step.unit} on {step.host}"
    silence = Finding(step.unit, "its state from systemd", "none", where)
    return [] if machine.units.get(step.unit) else [silence]


def disks(cluster: Cluster, seen: Snapshot, hosts: Iterable[str]) -> list[Finding]:
    """Return a finding for each of `hosts` whose broker disk is nearly full or was not seen."""
    found = []
    for name in (name for name in hosts if name in cluster.hosts):
        machine, what = seen.machines.get(name), f"{DATA} on {name}"
        if disk := machine.disks.get(DATA) if machine else None:
            found += free(what, disk)
        else:
            why = seen.silence(name) or "no such directory"
            found.append(Finding(what, "free disk space", why, f"df {DATA}"))
    return found


def quorums(cluster: Cluster, seen: Snapshot) -> list[Finding]:
    """Find what is wrong with the voters, of both kinds during a migration."""
    every = cluster.quorums.items()
    return [f for name, of in every for f in health.ensemble(of, seen.voters_of(cluster, name))]


def brokers(cluster: Cluster, seen: Snapshot, but: Host | None = None) -> list[Finding]:
    """Find brokers that are unregistered, unknown to the inventory, silent or unaware of a peer,
    and a missing controller. The broker of `but` may be ill; those in --without must be down.
    """
    found = health.registered(cluster, seen.registry, but) + returned(cluster, seen.registry)
    for name, host in cluster.there(cluster.hosts).items():
        if host != but:
            found += health.knows_all(cluster, name, seen.broker(name), but)
    return found


def replicas(cluster: Cluster, topics: TopicsSeen, but: Host | None = None) -> list[Finding]:
    """Find partitions that are offline, under their min ISR, or have a replica out of sync.
    Replicas on `but` and on machines that are down for days may be out of sync.
    """
    found = health.whole(topics, cluster.dead_brokers | ({but.broker_id} if but else set()))
    found += [] if topics.complaint else health.writable(topics)
    return with_repair(cluster, topics, found)


def keeps_min_isr(topics: TopicsSeen, host: Host) -> list[Finding]:
    """Return a finding for each topic that would fall under its min ISR without the host."""
    where = "writes to them would fail during the restart: journalctl -u kafka.service"
    return [
        Finding(
            name,
            f"{topics.topics[name].min_isr} in-sync replicas without broker {host.broker_id}",
            f"fewer on partitions {few(numbers)}",
            where,
        )
        for name, numbers in health.short(topics, but={host.broker_id}).items()
    ]


def copies(topics: TopicsSeen, host: Host) -> list[Finding]:
    """Return a finding for each topic with a partition whose only replica is on this host."""
    found = []
    for name, numbers in health.single(topics).items():
        there = topics.topics[name].partitions
        if alone := [n for n in numbers if host.broker_id in there[n].replicas]:
            shown = f"one, on partitions {few(alone)}"
            where = f"kafka-reassign-partitions.sh, or standfastctl delete-topic {name}"
            found.append(Finding(name, "more than one replica", shown, where))
    return found


def unfollowed(topics: TopicsSeen, host: Host) -> list[Finding]:
    """Return a finding if the broker leads partitions without a follower in sync. It names the way
    out for a broker whose new set keeps its followers away, so that its gate never opens.
    """
    alone = health.partitions(topics, lambda _, p: p.isr == (host.broker_id,) != p.replicas)
    if not alone:
        return []
    shown = f"none on {places(alone)}, and it has never been healthy with these settings"
    where = (
        "if these settings block its followers: deploy a corrected inventory, systemctl stop "
        f"kafka.service on {host.name}, which takes these partitions offline, and roll"
    )
    return [Finding(f"broker {host.broker_id}", "followers in sync", shown, where)]


def others_run(cluster: Cluster, seen: Snapshot, consumer: str, host: str) -> list[Finding]:
    """Return a finding if no other host runs the consumer, so that none could take over."""
    unit = cluster.units(host)[consumer]
    others = [machine for name, machine in seen.machines.items() if name != host]
    if any(machine.runs(unit) for machine in others):
        return []
    where = f"journalctl -u {unit} on the other hosts"
    return [Finding(consumer, "the same consumer on another host", "none running", where)]


def _quorum(cluster: Cluster, seen: Snapshot) -> list[Finding]:
    if health.leading(seen.voters):
        return []
    where = f"{health.every_voter(cluster)}: a majority must be running"
    return [Finding("ensemble", "a quorum with a leader", "none", where)]


# --- after it was restarted ---


def after(
    cluster: Cluster, seen: Snapshot, step: Due, began: Snapshot, history: History | None = None
) -> list[Finding]:
    """Find what is wrong with the step's own service. `began` is a snapshot of its new process.

    If a finding lasts until the timeout, the roll puts the last good set back.
    """
    found = asked(seen, step.host)
    if found:
        return found
    found = runs(seen.machines[step.host], step)
    if of := cluster.quorums.get(step.service):
        voters = seen.voters_of(cluster, step.service)
        ill = health.serves(of, step.host, voters.get(step.host))
        found += ill or health.membership(of, step.host, voters[step.host])
    elif step.service == "kafka":
        found += _rejoined(cluster, seen, cluster.hosts[step.host])
    elif step.service in cluster.consumers and not seen.topics.complaint:
        found += progress(cluster, seen, began, step, history or History())
    return found


def around(
    cluster: Cluster, seen: Snapshot, step: Due, began: Snapshot, history: History | None = None
) -> list[Finding]:
    """Find what is wrong with the rest of the cluster after a step. If a finding lasts until the
    timeout, the roll stops and leaves the host as it is.
    """
    if step.down or step.service in AIDES or mute.hosts(cluster, seen):
        return []  # other ill services come next, or are not the roll's to cure
    found = quorums(cluster, seen) + brokers(cluster, seen)
    found += replicas(cluster, seen.topics)
    if step.service == "kafka":
        found += led(cluster, seen.topics) if not seen.topics.complaint else []
        found += progress(cluster, seen, began, step, history or History())
    return found


def led(cluster: Cluster, topics: TopicsSeen) -> list[Finding]:
    """Find partitions that their preferred leader should lead, and does not. Under KRaft's
    controllers a broker in ZooKeeper mode cannot lead from a new disk: it never reports its id.
    """
    return [] if cluster.phase == Phase.COPY else health.preferred(topics, cluster.dead_brokers)


def runs(machine: MachineSeen, step: Due) -> list[Finding]:
    """Return a finding if the unit is not active, or runs with another set than the step's."""
    shown = machine.units.get(step.unit, {})
    here = machine.set_of(step.service)
    where = f"journalctl -u {step.unit} on {step.host}"
    state = shown.get("ActiveState", "unknown")
    if state != "active":
        restarts = shown.get("NRestarts", "0")
        often = f", restarted {restarts} times" if restarts != "0" else ""
        return [
            Finding(step.unit, "active", f"{state} ({shown.get('SubState', '')}){often}", where)
        ]
    if here.running != step.fingerprint:
        now = f"with {here.running or 'an unknown configuration'}"
        return [Finding(step.unit, f"to run with {step.fingerprint}", now, where)]
    return []


def _rejoined(cluster: Cluster, seen: Snapshot, host: Host) -> list[Finding]:
    """Return findings if the broker is unregistered, silent, or out of sync on any partition."""
    found = health.registration(cluster, seen.registry, host)
    found += health.answers(host.name, seen.broker(host.name))
    if late := health.behind(mute.excused(cluster, seen), host.broker_id):
        what, where = f"broker {host.broker_id}", f"journalctl -u kafka.service on {host.name}"
        shown = f"out of sync for {places(late)}"
        found.append(Finding(what, "all replicas in sync", shown, where))
    return found + health.unread(seen.topics)
