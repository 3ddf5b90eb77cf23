"""Copies that are damaged: a flipped bit, a sector that cannot be read, files gone.

The start gate must find the damage and mend it by itself. The gate reads closed segments only on
request, so these faults request it, as an operator does after an alarm.

A damage comes alone, or with a power cut on all three hosts. Then the damaged host boots first; or
every host has a damage of its own, and none can wait for the others.
"""

from __future__ import annotations

import shlex
import time

from standfastctl.cluster.files.layout import DATA, KAFKA, SNAPSHOTS, TRANSACTIONS, ZOOKEEPER
from standfastctl.drills.faults.machines import back
from standfastctl.drills.ground import Entry, Ground
from standfastctl.drills.plan import Planned
from standfastctl.drills.wait import now
from standfastctl.lab import badsector

# Chooses the largest file of a kind, in a topic or in one partition, and a byte of it. Prints both,
# and flips a bit there unless told to "see" only. A file's preallocated end of zeros is left alone.
FLIP = (
    f"""
data, snapshots, transactions = "{DATA}", "{SNAPSHOTS}", "{TRANSACTIONS}"
"""
    + """
import glob, os, sys
what, topic, number, flip = sys.argv[1:] + ['[0-9]*', 'flip'][len(sys.argv) - 3:]
if what == 'zookeeper':
    files = glob.glob(transactions + "/version-2/log.*")
    files = sorted(files, key=os.path.getmtime)[-1:]
elif what == 'snapshot':
    files = glob.glob(snapshots + "/version-2/snapshot.*")
    files = sorted(files, key=os.path.getmtime)[-1:]
else:
    places = glob.glob(f"{data}/{topic}-{number}")
    logs = [sorted(glob.glob(d + "/*.log")) for d in places]
    if what == 'closed':
        files = [f for found in logs for f in found[:-1]]
    else:
        files = [found[-1] for found in logs if found]
if not files:
    sys.exit('there is no such file yet')
path = max(files, key=os.path.getsize)
with open(path, 'r+b') as file:
    used = len(file.read().rstrip(b'\\0'))
    if used < 200:
        sys.exit(path + ' holds nothing yet')
    at = used // 2
    print(path, 'at byte', at)
    if flip != 'flip':
        sys.exit()
    file.seek(at)
    byte = file.read(1)[0]
    file.seek(at)
    file.write(bytes([byte ^ 0x10]))
    file.flush()
    os.fsync(file.fileno())
"""
)
KINDS = {
    "bit flipped in the active segment": ("kafka", "active"),
    "bit flipped in a closed segment": ("kafka", "closed"),
    "bit flipped in ZooKeeper's log": ("zookeeper", "zookeeper"),
    "bit flipped in ZooKeeper's snapshot": ("zookeeper", "snapshot"),
    "Kafka's files deleted": ("kafka", ""),
    "ZooKeeper's files deleted": ("zookeeper", ""),
}
SECTORS = {
    "bad sector under the active segment": ("kafka", "active"),
    "bad sector under ZooKeeper's log": ("zookeeper", "zookeeper"),
}
EVERY_SEGMENT = f"install -o kafka /dev/null {KAFKA}/check-every-segment; sync"
POWER = " and the power cut on all three"
ALONE = 10.0  # seconds for which the damaged host is the only one that is on


def damaged(it: Ground, planned: Planned) -> None:
    """Kill a server, damage its files, start it, and wait until it has mended itself."""
    (host,) = planned.targets
    service, what = {**KINDS, **SECTORS}[planned.kind]
    with it.fault(planned.kind, "data", planned.targets, service) as entry:
        entry.aimed = it.aimed([host])
        it.run(host, f"systemctl kill -s KILL {service}; systemctl stop {service}", 60)
        entry.at = now()
        try:
            if planned.kind in SECTORS:
                path, _, _, at = (said := _choose(it, host, what, flip="see")).split()
                badsector.make(it.lab, host, path, int(at))
                entry.say(f"unreadable: {said}")
            else:
                _damage(it, host, service, what, entry)
        finally:
            it.run(host, f"systemctl start --no-block {service}")
        try:
            _mended(it)
        finally:
            it.run(host, f"{badsector.GONE}; true")


def with_power(it: Ground, planned: Planned) -> None:
    """Damage one host's files, cut the power of all three, and boot the damaged host first."""
    host, *others = planned.targets
    service, what = KINDS[planned.kind.removesuffix(POWER)]
    try:
        with it.fault(planned.kind, "data", planned.targets, service) as entry:
            entry.aimed = it.aimed([host])
            _damage(it, host, service, what, entry)
            entry.at = now()
            it.cut(*planned.targets)
            it.boot([host], entry, wait=False)
            # Whatever the damaged host does alone, the others must not have to follow it.
            time.sleep(ALONE)
            it.boot(others, entry)
            it.flows()
            _mended(it)
    finally:
        back(it, list(planned.targets), f"after: {planned.kind}")


def everywhere(it: Ground, planned: Planned) -> None:
    """Damage another partition on each host, then cut the power of all three. No host can wait for
    the others, and each partition has two good copies.
    """
    try:
        with it.fault(planned.kind, "data", planned.targets, "kafka") as entry:
            for number, host in enumerate(planned.targets):
                said = _choose(it, host, "active", number)
                entry.say(f"{host}: {said}")
            entry.at = now()
            it.cut(*planned.targets)
            it.boot(planned.targets, entry)
            it.flows()
            _mended(it)
    finally:
        back(it, list(planned.targets), f"after: {planned.kind}")


def _mended(it: Ground) -> None:
    it.running()
    it.in_sync()
    it.flows()
    it.voting(60)


def _damage(it: Ground, host: str, service: str, what: str, entry: Entry) -> None:
    if what == "closed":
        it.run(host, EVERY_SEGMENT)
        entry.say("every segment is to be read")
    if what:
        entry.say(_choose(it, host, what))
    elif service == "kafka":
        it.run(host, f"rm -rf {DATA}/*; sync -f {KAFKA}", 60)
    else:
        it.run(host, f"rm -rf {ZOOKEEPER}/*/version-2; sync -f {ZOOKEEPER}", 60)


def _choose(
    it: Ground, host: str, what: str, number: int | str = "[0-9]*", flip: str = "flip"
) -> str:
    """Flip a bit in a file, unless `flip` is "see". Returns "PATH at byte N"."""
    of = shlex.join([what, it.stream.topic, str(number), flip])
    return it.run(host, f"python3 -c {shlex.quote(FLIP)} {of}").strip()


def last_resort(it: Ground) -> list[str]:
    """Take away by hand what no gate mended, so that the run can go on. Returns what was done.

    A run that needed this is not good.
    """
    done = []
    for host in it.cluster.hosts:
        found = it.run(host, "systemctl is-active zookeeper kafka; true").split()
        for service, state in zip(("zookeeper", "kafka"), found, strict=False):
            if state == "active":
                continue
            if service == "kafka" and it.stream.seen.brokers().lacks(but=host):
                done.append(f"{host}: {service} is {state}, and the others are not whole: left")
                continue
            if service == "zookeeper" and not it.voters.leader():
                done.append(f"{host}: {service} is {state}, and no other leads: left")
                continue
            gone = f"{ZOOKEEPER}/*/version-2" if service == "zookeeper" else f"{DATA}/*"
            it.run(host, f"systemctl stop {service}; rm -rf {gone}; systemctl start {service}", 120)
            done.append(f"{host}: {service} was {state}: its files were taken away by hand")
    brokers = it.stream.seen.brokers()
    for host in brokers.alive:
        if behind := brokers.lagging(host):
            # A fetcher that gave a partition up takes it up again in a new process.
            it.run(host, "systemctl kill -s KILL kafka")
            done.append(f"{host}: {behind} replicas did not catch up: its broker was killed")
    return done
