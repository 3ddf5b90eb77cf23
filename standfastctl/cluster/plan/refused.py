"""The changes that are refused once a cluster holds data, each with a reason and an alternative.

Pure: it compares what is in use on the machines with what the inventory asks for. The fixed values
and the sentences are data: cluster/settings/catalogue/fixed.yml.

Over 300 lines: each kind of refusal is one short function.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from standfast.common.formats import properties
from standfastctl.cluster import modes
from standfastctl.cluster.files.difference import SERVER
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.health.servers import broker_id
from standfastctl.cluster.migration import phases
from standfastctl.cluster.model import EXTERNAL, Cluster, Host, Migrating, Node, Witness
from standfastctl.cluster.observed import in_use
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.plan import adoption
from standfastctl.cluster.plan.fold import Told, folded
from standfastctl.cluster.plan.voters import deployed, in_files
from standfastctl.cluster.secure import stages
from standfastctl.cluster.settings.catalogue import fill, fixed, names
from standfastctl.cluster.settings.protocol import PROTOCOL, is_older, newest
from standfastctl.cluster.words import ranges

LISTENER = re.compile(r"\w+://(?P<address>[^:/]*):(?P<port>\d+)")
BROKER_ID = "hosts.NAME.broker_id"
VOTER_ID = "hosts.NAME.voter_id"
OLDEST = [1, 1, 0]  # the oldest release whose hosts this one can read and update
# Where nothing is written, Kafka's default is in force: a change from or to it counts as well.
DEFAULTED = ("offsets.topic.num.partitions", "transaction.state.log.num.partitions")


@dataclass(frozen=True)
class Refusal(Told):
    """One change that is refused: `what` is the inventory's key or the setting, `old` is in use on
    `hosts`. `allow` is the name by which ALLOW lets it through, or "" if nothing does.
    """

    what: str
    old: str
    new: str
    why: str
    instead: str
    allow: str = ""

    def __str__(self) -> str:
        return f"{self.what}: {self.old} -> {self.new}: {self.why}; {self.instead}"


def refusals(
    cluster: Cluster,
    sets: Mapping[str, Sequence[FileSet]],
    seen: Mapping[str, MachineSeen],
    topics: Iterable[Mapping[str, Any]] = (),
    moving: bool = False,
    securing: bool = False,
) -> list[Refusal]:
    """The changes that a deploy of the rendered `sets` must not make on the machines `seen`.

    `topics` are the topics' differences, as `standfast topics --check` prints them. `moving` says
    that the deploy is a step of `move-voter`, `securing` that it is a stage of `secure` or
    `standfastctl migrate`.
    """
    if no := adoption.refusal(cluster, seen):
        return [Refusal((), "adoption", "not final", "this deploy", no.what, str(no.next))]
    if other := _too_old(seen) or _of_phases(cluster, seen, securing):
        return folded(other)  # every other difference follows from it
    differ = {n: _differences(cluster, cluster.nodes[n], sets[n], of) for n, of in seen.items()}
    owners = {(key, old): name for name, of in differ.items() for key, (old, _) in of.items()}
    found = [
        _refusal(cluster.nodes[name], key, old, new, owners.get((key, new), ""))
        for name, of in differ.items()
        for key, (old, new) in of.items()
    ]
    voters = _of_voters(cluster, seen, most=1 if moving else 0)
    found = folded(
        [*found, *_of_protocol(cluster, sets, seen), *voters, *_of_stages(cluster, seen, securing)]
    )
    found += _of_endpoints(cluster, seen)
    for path, what in cluster.undeployable.items():
        why, _, instead = what.partition("; ")
        found.append(Refusal((), path, "in the inventory", "deployed", why, instead))
    return [*found, *of_topics(topics)]


def _too_old(seen: Mapping[str, MachineSeen]) -> list[Refusal]:
    """Refuse a cluster that has not reached OLDEST. A machine that missed that update follows."""
    found = {name: of.standfast for name, of in seen.items() if of.standfast}
    if any([*map(int, re.findall(r"\d+", version))] >= OLDEST for version in found.values()):
        return []
    why = "it updates only a cluster of 1.1.0 or later"
    instead = "deploy and roll with Standfast 1.1.0 (commit 0edde812) first: see CHANGELOG.md"
    return [Refusal((n,), "Standfast", was, "this one", why, instead) for n, was in found.items()]


# --- a machine ---


def _differences(
    cluster: Cluster, node: Node, sets: Sequence[FileSet], seen: MachineSeen
) -> dict[str, tuple[str, str]]:
    """Return (in use, asked for) of each fixed value that would change, by its fixed.yml name."""
    rendered = {s.service: s.files for s in sets}
    voter = cluster.quorum.service
    wanted = _values(rendered.get("kafka", {})) | in_files(rendered.get(voter, {})).fixed
    there = _values(in_use.files(seen, "kafka")) | in_files(in_use.files(seen, voter)).fixed
    # The ids stored with the data count more than those in the configuration.
    if node.voter_id and seen.myid:
        wanted[VOTER_ID], there[VOTER_ID] = str(node.voter_id), seen.myid
    if isinstance(node, Host):
        wanted[BROKER_ID] = str(node.broker_id)
        if number := broker_id(seen.meta_properties):
            there[BROKER_ID] = number
    if cluster.securing or stages.reached(seen) != cluster.stage:  # TLS has a port of its own
        wanted.pop("ports.kafka", None)
    both = {key: (there[key], wanted[key]) for key in fixed() if key in there and key in wanted}
    return {
        key: (old, new)
        for key, (old, new) in both.items()
        if old != new and (key != PROTOCOL or is_older(new, old))
    }


def _refusal(node: Node, key: str, old: str, new: str, owner: str) -> Refusal:
    """Build a refusal. `owner` is the machine that already has the `new` value, or ""."""
    about, section = fixed()[key], "witnesses" if isinstance(node, Witness) else "hosts"
    taken = f"{new} is {owner}'s number, and " if owner and key.endswith("_id") else ""
    what = key.replace("hosts.NAME", f"{section}.{node.name}")
    return Refusal((node.name,), what, old, new, f"{taken}{about.why}", about.instead)


def _values(kafka: Mapping[str, str]) -> dict[str, str]:
    """Return the fixed values in a broker's files, by their names in fixed.yml."""
    found: dict[str, str] = {}
    broker = properties(kafka.get(SERVER, ""))
    if runs := in_use.kafka(kafka):
        found |= {PROTOCOL: runs.protocol} if runs.protocol else {}  # KRaft has none
        found |= {n: broker[n] for n in ("log.dirs",) if n in broker}
        found |= {n: broker.get(n, str(names("broker")[n]["default"])) for n in DEFAULTED}
        found[BROKER_ID] = broker_id(broker)
        if listener := LISTENER.match(broker.get("listeners", "")):
            found["hosts.NAME.address"] = listener["address"]
            found["ports.kafka"] = listener["port"]
    return found


def advertised(seen: MachineSeen) -> str:
    """The "host:port" that a machine's broker now advertises to the second network, or ""."""
    listeners = properties(in_use.files(seen, "kafka").get(SERVER, "")).get("advertised.listeners")
    return (listeners or "").partition(f"{EXTERNAL}://")[2].partition(",")[0]


def _of_endpoints(cluster: Cluster, seen: Mapping[str, MachineSeen]) -> list[Refusal]:
    """Refuse an `external` that another broker still advertises."""
    now = {name: advertised(machine) for name, machine in seen.items()}
    return [
        Refusal(
            (name,), f"hosts.{name}.external", now.get(name) or "none", host.external,
            f"{other} advertises that until its restart, and Kafka starts no second broker with it",
            f"first give {other} an unused port, and deploy and roll that",
        )
        for name, host in cluster.hosts.items()
        for other, endpoint in now.items()
        if endpoint and endpoint == host.external and other != name
    ]  # fmt: skip


# --- ZooKeeper and KRaft ---


def _of_phases(cluster: Cluster, seen: Mapping[str, MachineSeen], staging: bool) -> list[Refusal]:
    """Refuse another mode than the machines have, or another stage of a migration. Only
    `standfastctl migrate` changes that.
    """
    wanted, there = cluster.migrating or Migrating(cluster.phase), phases.standing(seen)
    about = fixed()["a migration" if cluster.migrating else "metadata"]
    if cluster.migrating and not there:
        why, instead = (
            "there is no running cluster to migrate",
            "remove `zookeeper` from the inventory",
        )
        return [Refusal((), "metadata", "nothing", phases.named(wanted), why, instead)]
    if cluster.migrating and (staging or wanted == phases.latest(there.values())):
        return []  # any deploy may complete the stage that an interrupted one began
    return [
        Refusal(
            (name,), "metadata", phases.named(at), phases.named(wanted), about.why, about.instead
        )
        for name, at in there.items()
        if at != wanted
    ]


# --- TLS ---


def _of_stages(cluster: Cluster, seen: Mapping[str, MachineSeen], securing: bool) -> list[Refusal]:
    """Refuse another stage between plaintext and TLS than the machines have. Only `secure` may
    begin the next stage, because only it knows that the last one was rolled completely.
    """
    about, new = fixed()["security"], stages.named(cluster.stage)
    there = {n: at for n, of in seen.items() if (at := stages.reached(of)) is not None}
    if cluster.securing and not there:
        why = "a move to TLS is recorded, but nothing runs on these machines"
        return [Refusal((), "security", "nothing", new, why, "standfastctl secure --dry clears it")]
    most = 1 if securing or cluster.stage in there.values() else 0
    return [
        Refusal((name,), "security", stages.named(stage), new, about.why, about.instead)
        for name, stage in there.items()
        if abs(stage - cluster.stage) > most
    ]


# --- the brokers' protocol ---


def _of_protocol(
    cluster: Cluster, sets: Mapping[str, Sequence[FileSet]], seen: Mapping[str, MachineSeen]
) -> list[Refusal]:
    """Refuse a protocol version that some broker's Kafka does not know yet. During the roll the
    restarted brokers could not talk to those that still run the old Kafka.
    """
    asked = (in_use.kafka(s.files) for of in sets.values() for s in of if s.service == "kafka")
    new = next((kafka.protocol for kafka in asked if kafka), "")
    if not new:  # KRaft has metadata_version.py
        return []
    running = {n: in_use.kafka(in_use.files(machine, "kafka")) for n, machine in seen.items()}
    older = {n: k for n, k in running.items() if k and k.protocol and is_older(k.protocol, new)}
    if not older:
        return []
    speak = next(iter(older.values())).protocol
    # A broker that is down comes back with its old Kafka.
    behind = {
        n: "its Kafka could not be queried: perhaps it" for n in cluster.hosts if n not in seen
    }
    behind |= {
        name: f"Kafka {kafka.version}".strip()
        for name, kafka in older.items()
        if not kafka.version or is_older(newest(kafka.version), new)
    }
    about = fixed()["the protocol of an upgrade"]
    instead = fill(about.instead, {"old": speak})
    return [
        Refusal((name,), PROTOCOL, speak, new, fill(about.why, {"kafka": kafka}), instead)
        for name, kafka in behind.items()
    ]


# --- the voters ---


def _of_voters(cluster: Cluster, seen: Mapping[str, MachineSeen], most: int) -> list[Refusal]:
    """Refuse to add or take away more voters than `most`.

    cluster/voters/steps.py says why one at a time is safe. Two at a time are not: 1 2 are a
    majority of 1 2 3, and 3 4 5 are one of 1 2 3 4 5. They share no voter, so each could elect a
    leader of its own.
    """
    new, static = frozenset(v.voter_id for v in cluster.voters.values()), modes.of(cluster).static
    there = [(name, old) for name, machine in seen.items() for old in deployed(cluster, machine)]
    if most and static and new == frozenset[int]().union(*(old for _, old in there)):
        return []  # it brings an outdated machine up to the others
    found = []
    for name, old in there:
        if len(old ^ new) <= most:
            continue
        why, instead = fixed()["voters"].why, fixed()["voters"].instead
        if static and old - new:
            why, instead = modes.REMOVAL.what, str(modes.REMOVAL.next)
        was, now = (" ".join(map(str, sorted(ids))) for ids in (old, new))
        found.append(Refusal((name,), "voters", was, now, why, instead))
    return found


# --- topics ---


def of_topics(changes: Iterable[Mapping[str, Any]]) -> list[Refusal]:
    """Return the refusals among the topics' differences (standfastd.topics.plan.Change).

    The same refusal for several partitions of a topic is merged into one.
    """
    partitions: dict[Refusal, list[int]] = {}
    for change in changes:
        if change["kind"] != "refused":
            continue
        key = "replication" if change["what"] == "replicas" else change["what"]
        refusal = Refusal(
            (),
            f"topics.{change['topic']}.{key}",
            change["found"],
            change["expected"],
            change["why"],
            change["instead"],
        )
        number = change.get("partition")
        partitions.setdefault(refusal, []).extend([] if number is None else [number])
    return [
        replace(refusal, what=f"{refusal.what} (partition {ranges(numbers)})")
        if numbers
        else refusal
        for refusal, numbers in partitions.items()
    ]
