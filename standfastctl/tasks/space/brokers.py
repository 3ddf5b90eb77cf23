"""What `prune --records` does to the brokers: start them on a full disk, and have them delete."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from standfast.common.formats import few, place_of
from standfast.common.servers import questions
from standfast.supervision import turns
from standfastctl import connect
from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.maintenance.oldest import Cuts, Disk, Place
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import python
from standfastctl.cluster.words import listed
from standfastctl.tasks import read_from, split
from standfastctl.tasks.space.readers import log_of
from standfastd.retention.log import Log
from standfastd.servers import hold

SEGMENTS = Path(__file__).with_name("segments.py")
FULL = 0.01  # the free share of a disk below which its broker cannot be relied on
START_BYTES = 2**20  # with less room, a broker crashes as it rebuilds its indexes
ANSWER = 10.0


def disks(cluster: Cluster, names: Iterable[str], *action: str) -> dict[str, Disk]:
    """Run segments.py on hosts, and return their disks. Says which hosts fail, and omits them."""
    line = python("-c", SEGMENTS.read_text(), DATA, *action)
    found, wrong = split(connect.each(names, lambda n: read_from(cluster, n, line, Disk.of, 300)))
    for why in wrong.values():
        print(f"skipped: {why}", flush=True)
    return found


def with_reserve_due(seen: Mapping[str, Disk]) -> list[str]:
    """Return the hosts whose disk is full, and still has its reserve."""
    return [name for name, disk in seen.items() if disk.reserve and disk.free < FULL * disk.size]


def revive(cluster: Cluster, seen: Mapping[str, Disk], seconds: float) -> None:
    """Give up the reserve on each full disk, and wait until its broker, which systemd keeps
    restarting, has joined the others. Producers are held back as soon as any broker answers. A
    broker whose disk has filled up again is waited for only while a partition has no leader.
    """
    full = with_reserve_due(seen)
    print(f"giving up the reserve on {listed(full)}, and waiting for the brokers", flush=True)
    now = {**seen, **disks(cluster, full, "release")}
    shares = [now[n].free / now[n].size if n in now else None for n in cluster.hosts]
    unheld = cluster.tls and hold.is_due(shares, held=False)
    for _ in turns(seconds, 0.25):
        up = serving(cluster, seen)
        with suppress(OSError):
            if up and unheld:
                hold.begin([cluster.brokers[name] for name in up])
                unheld = False
            if up and not unheld and _all_led(cluster.brokers[min(up)]):
                down = disks(cluster, set(full) - up).values()
                if all(disk.free < START_BYTES for disk in down):
                    return


def _all_led(broker: str) -> bool:
    every = questions.kafka_partitions(broker, ANSWER).values()
    return bool(every) and all(one.leader >= 0 for one in every)


def serving(cluster: Cluster, names: Iterable[str]) -> set[str]:
    """Return the hosts whose broker answers, and counts itself among the live ones."""
    said = questions.each(questions.kafka_metadata, {n: cluster.brokers[n] for n in names}, 3)
    return {name for name, view in said.items() if cluster.hosts[name].broker_id in view.brokers}


def starts(cluster: Cluster, places: Collection[Place]) -> Cuts:
    """Return the first offset of those partitions whose leader answers."""
    log, names = _looked(cluster, places)
    return {place_of(name): offset for name, offset in log.offsets(names, first=True).items()}


def delete(cluster: Cluster, cuts: Cuts) -> str:
    """Move the start of these partitions' logs. Returns why that failed for some, or ""."""
    log, names = _looked(cluster, cuts)
    done = log.delete({name: cuts[place_of(name)] for name in names})
    left = [f"{topic}/{n}" for topic, n in cuts.keys() - set(map(place_of, done))]
    return f"no leader deleted in {few(sorted(left))}" if left else ""


def _looked(cluster: Cluster, places: Collection[Place]) -> tuple[Log, list[str]]:
    """Return a client, and its names for those of the partitions that the brokers know."""
    log = log_of(cluster)
    with suppress(OSError):
        log.look(host.broker_id for host in cluster.hosts.values())
    return log, [name for name in log.partitions if place_of(name) in places]


def trim(cluster: Cluster, seen: Mapping[str, Disk], cuts: Cuts) -> None:
    """Delete the segments below the cuts from the disks whose broker cannot do it itself."""
    up = serving(cluster, seen)
    for name, disk in seen.items():
        crippled = disk.free < (FULL if name in up else hold.LEAST_FREE) * disk.size
        if crippled and (disk.freed(cuts) or disk.freeing):
            print(f"{name}: stopping its broker to delete the segments", flush=True)
            own = {f"{at[0]}-{at[1]}": cuts[at] for at in disk.replicas if cuts.get(at)}
            disks(cluster, [name], "trim", json.dumps(own))
