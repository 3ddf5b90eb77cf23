"""Find the faults that cost a cluster redundancy or writes, each with its remedy.

Each fault is reported once, by the cause that explains most of it. A failed query is a cause too.
"""

from __future__ import annotations

from datetime import UTC, datetime

from standfast.common.formats import few
from standfastctl.cluster import modes
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.health.created import REPAIR, weak
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.recovery.losses import members
from standfastctl.cluster.recovery.under_way import last_stand, narrowed, survivor
from standfastctl.cluster.renewal.certificates import ended
from standfastctl.cluster.status import authority, losses, room
from standfastctl.cluster.status.explain import Cause, Explain
from standfastctl.cluster.status.overview import lag
from standfastctl.cluster.status.way_back import way_back
from standfastctl.cluster.status.writes import Writes, lives
from standfastctl.cluster.voters.growth import awaited
from standfastctl.cluster.words import Places, listed, places

EXPIRED = "certificate has expired"  # OpenSSL's words


def causes(cluster: Cluster, seen: Snapshot, writes: Writes, explain: Explain) -> list[Cause]:
    """Return every cause, the most urgent first."""
    first, last = way_back(cluster, seen, explain)
    return [
        *authority.causes(cluster, seen),
        *certificates(seen),
        *first,
        *room.causes(cluster, seen, explain),
        *quorum(cluster, seen, explain),
        *losses.causes(cluster, seen),
        *brokers(cluster, seen, explain),
        *partitions(cluster, seen, writes, explain),
        *ensemble(cluster, seen, explain),
        *beside(cluster, seen, explain),
        *last,
        *topics(cluster, seen, writes),
        *unasked(cluster, seen, writes, explain),
    ]


def certificates(seen: Snapshot) -> list[Cause]:
    """Find expired certificates, in files or as a server presents them. They shut every client out,
    so that all servers look dead.
    """
    now = datetime.fromtimestamp(seen.at, UTC)
    there = {name for name, machine in seen.machines.items() if ended(machine.identities, now)}
    there |= {name for name, voter in seen.voters.items() if EXPIRED in voter.complaint}
    there |= {name for name, broker in seen.brokers.items() if EXPIRED in broker.complaint}
    if not there:
        return []
    what = f"certificates have expired on {listed(sorted(there))}: TLS connections there fail"
    return [Cause(what, "standfastctl renew")]


def quorum(cluster: Cluster, seen: Snapshot, explain: Explain) -> list[Cause]:
    """Report voters without a leader: no failover happens, and nothing can be changed."""
    if explain.led:
        return []
    voters = members(cluster, seen)
    most = len(voters)
    answer = sum(not v.complaint for name, v in seen.voters.items() if name in voters)
    title, service = cluster.quorum.title, cluster.quorum.service
    short = "but none is the leader" if answer > most // 2 else f"{most // 2 + 1} are needed"
    what = f"{title} has no quorum: {answer} of {most} voters are reachable, {short}"
    here = [name for name in cluster.voters if name not in explain.away]
    mends = [cause.do for cause in explain.together(service, here, explain.voter)]
    first, _ = way_back(cluster, seen, explain)
    mends += [cause.do for cause in first]
    do = next(
        iter(mends), f"standfastctl status --watch; if it persists: {health.every_voter(cluster)}"
    )
    # A new producer gets its producer id from the quorum.
    return [Cause(f"{what}; no leader can be elected, and no new producer can start", do)]


def brokers(cluster: Cluster, seen: Snapshot, explain: Explain) -> list[Cause]:
    """Find brokers that are missing, unhealthy or unknown, and a missing controller."""
    here = [name for name in cluster.hosts if name not in explain.away]
    found = explain.together("kafka", here, explain.broker)
    registry = seen.registry
    if registry.complaint:
        return found
    for number, address in health.strangers(cluster, registry).items():
        what = f"broker {number} at {address} is not in the inventory"
        found.append(Cause(what, "stop it, or add its host to the inventory"))
    alive = any(lives(cluster, seen, name) for name in cluster.hosts)
    if alive and not health.has_controller(cluster, registry):
        what = "there is no active controller: failed leaders are not replaced"
        found.append(Cause(what, health.EVERY_BROKER))
    return found


def partitions(cluster: Cluster, seen: Snapshot, writes: Writes, explain: Explain) -> list[Cause]:
    """Find leaderless or lagging partitions on live brokers, and those with too few replicas."""
    found = []
    # Where the last in-sync replica is on a dead broker, that broker is the cause.
    leaderless = health.partitions(
        seen.topics, lambda _, p: p.leader not in writes.live and bool(set(p.isr) & writes.live)
    )
    if leaderless:
        what = f"no leader yet for {places(leaderless)}"
        found.append(
            Cause(
                what,
                "run standfastctl status again in a few seconds; if it persists: standfastctl "
                "rescue, which only shows the replicas",
            )
        )
    if writes.stuck:
        what = f"kafka on {listed(sorted(writes.stuck))} stopped fetching when its clock went back"
        do = "standfastctl status --watch: its probe restarts it as soon as the voters serve"
        found.append(Cause(what, do))
    late: dict[str, list[str]] = {}
    for name, host in cluster.hosts.items():
        there = health.behind(seen.topics, host.broker_id) if host.broker_id in writes.live else {}
        if not there or explain.broker(name) is not None:
            continue  # brokers() already reports an unhealthy broker
        count = sum(map(len, there.values()))
        which = places(there) if count < writes.all else f"all {count} partitions"
        late.setdefault(which, []).append(name)
    for which, hosts in late.items():
        what = f"kafka on {listed(hosts)} is running, but out of sync for {which}"
        where = f"journalctl -u kafka.service on {listed(hosts)}"
        found.append(
            Cause(what, f"standfastctl status --watch: it is catching up; if it persists: {where}")
        )
    if unsafe := weak(cluster, seen.topics, writes.lowered):
        which = few((f"{name} ({', '.join(faults)})" for name, faults in unsafe.items()), 3)
        found.append(Cause(f"an application created an unsafe topic: {which}", REPAIR))
    if never := {name: there for name, there in writes.never.items() if name not in unsafe}:
        found.append(
            Cause(f"fewer replicas than min ISR, so writes fail: {places(never)}", _copies(never))
        )
    single, told = health.single(seen.topics), {*never, *unsafe}
    if alone := {name: there for name, there in single.items() if name not in told}:
        what = f"only one replica, which is lost if its machine fails: {places(alone)}"
        found.append(Cause(what, _copies(alone)))
    return found


def _copies(found: Places) -> str:
    return f"kafka-reassign-partitions.sh, or delete {listed(found)}"


def ensemble(cluster: Cluster, seen: Snapshot, explain: Explain) -> list[Cause]:
    """Find voters that do not serve, are out of sync, or belong to another ensemble."""
    if not explain.led:
        return []  # quorum() says so
    of = narrowed(seen.machines.values())
    title, service, unit = cluster.quorum.title, cluster.quorum.service, cluster.quorum.unit
    voters = members(cluster, seen)
    here = [name for name in voters if name not in explain.away]
    due = awaited(cluster, seen) if cluster.joining and not of else []
    found = explain.together(service, (name for name in here if name not in due), explain.voter)
    marked = [name for name in here if name in seen.machines and seen.machines[name].left_out]
    if marked and not of:
        what = f"{title} on {listed(marked)} is still blocked by a last stand that has ended"
        found.insert(0, Cause(what, f"standfast ensemble whole on {listed(marked)}, as root"))
    if cluster.joining:
        return found  # the lists differ for a known reason
    others = len(voters) - 1
    silent = sum(explain.voter(name) is not None for name in voters)
    leaders = health.leading(seen.voters)
    for name in leaders:
        synced = seen.voters[name].synced
        if synced is None or synced < others - silent:
            count = "an unknown number" if synced is None else synced
            what = f"{title}'s leader {name} has {count} of {others} followers in sync"
            found.append(Cause(what, f"journalctl -u {unit} on the followers"))
    if len(leaders) > 1:
        what = f"{listed(leaders)} both claim to be {title}'s leader"
        found.append(Cause(what, f"journalctl -u {unit} on {listed(leaders)}"))
    apart = [
        name
        for name, voter in seen.voters.items()
        if voter.state and not of and health.membership(cluster, name, voter)
        if (name, service) not in explain.steps  # otherwise the roll mends it
    ]
    if apart:
        what = f"{title} on {listed(apart)} has a voter list that differs from the inventory"
        found.append(Cause(what, modes.advice(cluster, "move-voter")))
    return found


def beside(cluster: Cluster, seen: Snapshot, explain: Explain) -> list[Cause]:
    """Find voters of a migration's second quorum that do not serve, on machines that are up."""
    if not (other := cluster.beside):
        return []
    here = [name for name in cluster.there(cluster.voters) if name not in explain.away]
    if not (ill := [name for name in here if health.serves(other, name, seen.beside.get(name))]):
        return []
    what = f"{other.quorum.title} is not serving on {listed(ill)}, and the migration needs it"
    return [Cause(what, f"journalctl -u {other.quorum.unit} there; standfastctl deploy starts it")]


def topics(cluster: Cluster, seen: Snapshot, writes: Writes) -> list[Cause]:
    """Find topics that are missing, or whose min ISR is lowered."""
    found: list[Cause] = []
    if not writes.known:
        return found
    lost = [n for n in (*cluster.topics, cluster.canary.name) if n not in seen.topics.topics]
    if lost:
        found.append(Cause(f"missing topic: {listed(lost)}", "standfastctl deploy", "down"))
    stand = last_stand(seen)
    if writes.lowered and stand:
        names = listed(writes.lowered)
        what = f"{survivor(cluster, stand)}'s guardian lowered min ISR to 1 on {names}"
        back = "once every partition has its replicas in sync"
        found.append(Cause(what, f"standfastctl status --watch: the guardian restores it {back}"))
    elif writes.lowered:
        what = f"min ISR is lowered on {listed(writes.lowered)}"
        inner = [name for name in writes.lowered if name.startswith("__")]
        do = "standfastctl deploy"
        if inner:
            set_to = f"--add-config min.insync.replicas=2 --topic {inner[0]}"
            who = '${KAFKA_CLIENT:+--command-config "$KAFKA_CLIENT"}'
            tool = f'kafka-configs.sh --bootstrap-server "$KAFKA" {who} --alter {set_to}'
            do = f"on a host: {tool}; then standfastctl deploy"
        if writes.alone:
            do = f"wait for a second broker; {do}"
        found.append(Cause(what, do))
    return found


def unasked(cluster: Cluster, seen: Snapshot, writes: Writes, explain: Explain) -> list[Cause]:
    """Find the failed queries that no dead machine explains."""
    found = [
        Cause(f"{name} could not be checked: {why}", f"ssh {name}")
        for name in cluster.nodes
        if (why := seen.silence(name)) and name not in explain.away
    ]
    again = f"run standfastctl status again; {health.EVERY_BROKER}"
    if explain.led and seen.registry.complaint:
        what = f"{cluster.quorum.title}'s metadata could not be read: {seen.registry.complaint}"
        found.append(
            Cause(what, f"run standfastctl status again; journalctl -u {cluster.quorum.unit}")
        )
    if not any(not broker.complaint for broker in seen.brokers.values()):
        return found  # nobody to ask: the brokers' own causes say so
    if not writes.known:
        there = seen.topics.complaint or "there are no topics"
        return [*found, Cause(f"the topics could not be read: {there}", again)]
    if explain.led and seen.topics.unset:
        found.append(Cause(f"the topics' settings could not be read: {seen.topics.unset}", again))
    for name in cluster.hosts:
        own = seen.overridden(name)
        if own.complaint and name not in explain.away and explain.broker(name) is None:
            what = f"the settings of {name}'s broker could not be read: {own.complaint}"
            found.append(Cause(what, again))
    silent: dict[str, list[str]] = {}
    for name in cluster.consumers:
        behind = lag(cluster, name, seen)
        reason = behind.complaint
        if behind.partitions and not writes.stopped:
            reason = f"no end offset for {behind.partitions} of its partitions"
        elif behind.records and behind.seconds is None and not writes.stopped:
            reason = "its unread records could not be fetched"
        if reason:
            silent.setdefault(reason, []).append(name)
    for reason, names in silent.items():
        what = f"lag unknown for {listed(names)}"
        found.append(Cause(f"{what}: {reason}", again))
    return found
