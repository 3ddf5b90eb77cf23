"""The records that have not reached a sink, a reader or the off-site copy: find and send them."""

from __future__ import annotations

import shlex
import time
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from standfast.supervision import turns
from standfastctl import connect, tasks
from standfastctl.cluster.files.layout import IDENTITIES, SETS, SPOOLS, STANDFAST
from standfastctl.cluster.model import OFFSITE, RELAY, UNITS, Cluster
from standfastctl.cluster.observed.producer import producer
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.status import offsite, proven
from standfastctl.cluster.status.overview import lag
from standfastctl.cluster.system.shell import sh
from standfastctl.queries import ask, producers
from standfastctl.tasks.destroy.survey import Seen

USUAL_AGE = 60.0  # seconds that a healthy off-site copy may be behind
SHIPPED = sh("date +%s", f"systemctl show --value -p StatusText {UNITS[OFFSITE]}")


class Stranded(NamedTuple):
    """Some records, in a sentence. `moving` says that waiting may help."""

    what: str
    moving: bool = False


Found = dict[str, list[Stranded]]  # by the machine that has them


def find(cluster: Cluster, seen: Mapping[str, Seen], age: float = USUAL_AGE) -> Found:
    """Ask the relays and Kafka; where an earlier run has stopped them, its notes answer. `age` is
    the seconds that the off-site copy may be behind.
    """
    found = {
        name: [Stranded(what) for what in of.noted["stranded"]]
        for name, of in seen.items()
        if "stranded" in of.noted
    }
    for name in seen.keys() & cluster.producers.keys() - found.keys():
        found[name] = [*_spooled(cluster, name)] if SPOOLS in seen[name].data else []
    hosts = [name for name in cluster.hosts if name in seen and seen[name].cluster_ids]
    if hosts and found.keys().isdisjoint(hosts):
        saved = "{} keeps records that the log lacks: standfastctl salvage"
        own = [Stranded(saved.format(name)) for name in hosts if seen[name].saved]
        own += [*_unread(cluster), *_uncopied(cluster, age)]
        found |= dict.fromkeys(hosts, own)
    return found


def sentences(found: Found) -> list[str]:
    """Return each sentence once."""
    return list(dict.fromkeys(one.what for its in found.values() for one in its))


def drain(cluster: Cluster, seen: Mapping[str, Seen], seconds: int) -> Found:
    """Send what the stopped relays' spools hold, and let the readers catch up, each for `seconds`
    at most. Returns what is stranded then.
    """

    def send(name: str) -> None:
        identity = [f"STANDFAST_IDENTITY={IDENTITIES}/{RELAY}"] * cluster.tls
        for topic, spool in producer(producers.relay(cluster, name)).spools.items():
            command = [
                "runuser", "-u", "standfast-relay", "--", "env", *identity, "timeout", str(seconds),
                STANDFAST, "spool", f"{SPOOLS}/{topic}", "--drain", "--bootstrap",
                cluster.bootstrap, "--settings", f"{SETS}/{RELAY}/current/producer.properties",
            ]  # fmt: skip
            if spool.waiting:  # what it leaves is found below
                connect.run(cluster, name, sh(f"{shlex.join(command)} || true"), seconds + 30)

    due = [name for name, of in seen.items() if SPOOLS in of.data and "stranded" not in of.noted]
    tasks.all_of(connect.each(cluster.producers.keys() & due, send))
    began = time.monotonic()
    for _ in turns(seconds, 1):
        found = find(cluster, seen, time.monotonic() - began)
        if not any(one.moving for its in found.values() for one in its):
            break
    return found


def _spooled(cluster: Cluster, name: str) -> Iterator[Stranded]:
    seen = producer(producers.relay(cluster, name))
    for why in filter(None, (seen.unasked, *seen.unread.values())):
        yield Stranded(f"a spool of {name} cannot be read: {why}")
    for topic, spool in seen.spools.items():
        if count := spool.waiting + spool.set_aside + spool.damaged:
            yield Stranded(f"the spool of {name} has not sent {count:,} records of {topic}")


def _unread(cluster: Cluster) -> Iterator[Stranded]:
    seen = snapshot(ask.everything(cluster, {}, ("topics", "groups", "offsets")))
    if why := seen.offsets.complaint:
        yield Stranded(f"Kafka does not say which records are unread: {why}", moving=True)
        return
    unread = dict(seen.offsets.lag)
    for name in cluster.consumers:
        behind = lag(cluster, name, seen)
        if behind.complaint or behind.partitions:
            unread[name] = None
        elif behind.records and seen.group(name).waiting is not None:  # else: transactions' markers
            unread[name] = behind.records
        if behind.dead_letters:
            yield Stranded(f"{behind.dead_letters:,} dead letters of {name} wait")
        if name in cluster.with_sinks and proven.missing(cluster, name, seen):
            yield Stranded(f"the sink of {name} lacks records: standfastctl audit", moving=True)
    for name, count in unread.items():
        if count != 0:
            what = f"has not read {count:,} records" if count else "may have unread records"
            yield Stranded(f"the group {name} {what}", moving=True)


def _uncopied(cluster: Cluster, age: float) -> Iterator[Stranded]:
    if cluster.offsite:
        said = tasks.split(tasks.run_on(cluster, cluster.there(cluster.hosts), SHIPPED))[0].values()
        cuts = ((one.partition("\n")[0], offsite.SAID.search(one)) for one in said)
        if not any(cut and abs(int(now) - int(cut[2])) <= age for now, cut in cuts):
            yield Stranded("the off-site copy may lack the latest records", moving=True)
