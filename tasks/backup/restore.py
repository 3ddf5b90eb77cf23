"""`fab restore FILE`: rebuild ZooKeeper when all voters' data are lost, and the brokers' are not.

ZooKeeper starts anew with a tree built from the backup, the inventory and the brokers' disks. The
start gate holds each broker until ZooKeeper knows the cluster id, which is written last. So no
broker sees half a tree, and the command can be interrupted anywhere and run again.
"""

from __future__ import annotations

import json
import os
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from rich.console import Console

import connect
import tasks
from asking import ask
from cluster.files.layout import (
    DATA,
    INITIALIZE,
    META,
    MYID,
    SETS,
    SNAPSHOTS,
    TRANSACTIONS,
    UNITS,
    ZOOKEEPER,
)
from cluster.health import servers as health
from cluster.model import Cluster, Stage
from cluster.observed.snapshot import snapshot
from cluster.recovery.access import with_access
from cluster.recovery.ensemble import Refused
from cluster.recovery.partitions import Copy
from cluster.recovery.tree import CLUSTER, Tree, restored
from cluster.roll import gates
from cluster.roll.commands import sh, tool
from cluster.security.identities import subject
from cluster.settings.values import topic_values
from cluster.words import listed, places
from tasks.backup import archive, tree
from tasks.deploy import deploy
from tasks.lock import Lock, ending
from tasks.recovery import ensemble

START = "fab status; make deploy starts what is stopped"
NONE = "none"  # in place of a file: there is no backup
STOPPED = 60.0  # seconds for a broker to be stopped
READ = 1800.0  # seconds for a host to read the last segments of its copies
WHOLE = 1800.0  # seconds for the brokers to recover their logs, and to be in sync
SERVERS = "kafka.service standfast-guardian.service"
# Kill the broker, which would wait for ZooKeeper for ever. What it acknowledged is on its disk.
STOP = sh(
    f"{{ systemctl stop --no-block {SERVERS} 2>/dev/null; sleep 2; true; }}",
    "{ systemctl kill --signal=KILL kafka.service 2>/dev/null; true; }",
    f"{{ systemctl stop {SERVERS} 2>/dev/null; true; }}",
    "! pgrep -f '^/usr/bin/java .* kafka[.]Kafka '",
)
# An ensemble that started and was never written to has only the empty snapshot.0.
HOLDS = sh(
    f"find {SNAPSHOTS}/version-2 {TRANSACTIONS}/version-2 -name 'log.*' -o -name 'snapshot.*' "
    "! -name snapshot.0 2>/dev/null | head -n 1"
)
# What a machine has: the id of its broker's cluster, and whether Standfast is installed.
HAS = sh(
    f"{{ grep -aE '^cluster.id=[A-Za-z0-9_-]+$' {META} 2>/dev/null; true; }}",
    f"{{ [ -e {SETS}/probe/staged ] || echo bare; }}",
)


def main(file: str, yes: bool) -> int:
    """Restore, and return the exit code: 0 all is in sync, 1 not, 2 wrong usage, 130 Ctrl-C."""
    cluster, console = connect.begin("restore of"), tasks.console()
    try:
        before = {} if file == NONE else archive.unpack(Path(file).read_bytes(), file).tree
    except OSError as error:
        connect.die(f"restore: {error}", code=2)
    if brokers := sorted(cluster.without & cluster.hosts.keys()):
        why = "a broker's disk may have what no other has; only a witness can be left out"
        connect.die(f"restore: without {listed(brokers)}: {why}", code=2)
    with ending("restore", f"fab restore {file}"), Lock(cluster, cluster.present, "a restore"):
        return _restore(cluster, console, before, yes)


def _restore(cluster: Cluster, console: Console, before: Mapping[str, Any], yes: bool) -> int:
    serving = _serving(cluster)
    if refused := refusal(cluster, serving):
        ensemble.refuse("restore", refused)
    number = identify(cluster, before)
    if isinstance(number, Refused):
        ensemble.refuse("restore", number)
    passwords = cluster.passwords() if cluster.stage >= Stage.APPLICATIONS else {}
    question = "Stop every broker, and let ZooKeeper begin anew?"
    if not tasks.may(cluster, yes, "restore", question):
        connect.die("restore: nothing was changed")
    _everywhere(cluster, cluster.hosts, STOP, STOPPED)
    console.print("the brokers are stopped, and their disks are read")
    copies = _copies(cluster)
    settings = {name: topic_values(cluster, topic) for name, topic in cluster.all_topics.items()}
    replication = {name: topic.replication for name, topic in cluster.all_topics.items()}
    made = restored(before, copies, settings, replication, time.time())
    show(console, made)
    if made.doubtful and not yes:
        question = f"What only a missing copy had is gone: {places(made.doubtful)}. Go on?"
        if not tasks.agreed("restore", question):
            connect.die("restore: the brokers are stopped, and nothing else was changed")
    if not serving:
        begin(cluster)
        console.print(
            f"ZooKeeper serves on {listed(cluster.there(cluster.voters))}, with an empty tree"
        )
    servers = ensemble.serving(cluster)
    owner = subject(cluster.name, "kafka") if cluster.tls else ""
    nodes = with_access(made.nodes, cluster, passwords, os.urandom(24))
    tree.write(servers, {"/consumers": "", **nodes}, owner)
    if cluster.stage == Stage.SECURE:  # a new ensemble's top nodes are open to everybody
        tree.hand_over(servers, owner)
    tree.write(servers, {CLUSTER: {"version": "1", "id": number}}, owner)
    console.print("ZooKeeper has its tree again: the brokers may start")
    return _start(cluster, console)


# --- what there is ---


def _serving(cluster: Cluster) -> bool:
    """Whether ZooKeeper serves, on any machine."""
    try:
        return bool(ensemble.serving(cluster))
    except ensemble.NoQuorum:
        return False


def refusal(cluster: Cluster, serving: bool) -> Refused | None:
    """Return why ZooKeeper must not start anew, or None. Any data that a voter still has is newer
    than a backup. Raises OSError.
    """
    if serving:  # an earlier restore may have come so far
        if CLUSTER not in connect.registry(cluster):
            return None
        return Refused("ZooKeeper serves, and knows its cluster", START)
    voters = cluster.there(cluster.voters)
    found = connect.each(voters, lambda name: connect.run(cluster, name, HOLDS).strip())
    if silent := [str(of) for of in found.values() if isinstance(of, OSError)]:
        gone = "where it is a witness that is destroyed: --without it"
        return Refused(f"what it holds is not known: {'; '.join(silent)}", f"switch it on; {gone}")
    if holding := [name for name, of in found.items() if of]:
        hosts = [name for name in holding if name in cluster.hosts]
        then = f"fab status; where no quorum comes back: fab last-stand {(hosts or ['HOST'])[0]}"
        why = f"ZooKeeper's data are still there on {listed(holding)}, newer than any backup"
        return Refused(why, then)
    return None


def identify(cluster: Cluster, before: Mapping[str, Any]) -> str | Refused:
    """Return the cluster id on the brokers' disks, or why the machines and the backup's tree do not
    fit together. Changes nothing. Raises OSError.
    """
    has = {n: of.split() for n, of in _everywhere(cluster, cluster.present, HAS, STOPPED).items()}
    if bare := [name for name, words in has.items() if "bare" in words]:
        then = f"fab replace {','.join(bare)}; then fab restore again"
        return Refused(f"nothing of Standfast is on {listed(bare)}", then)
    ids = {
        name: of[0].partition("=")[2] for name, of in has.items() if of and name in cluster.hosts
    }
    if not ids:
        then = "fab status; where the brokers' disks are not mounted, mount them"
        return Refused("no broker's data name a cluster", then)
    if len(set(ids.values())) != 1:
        said = ", ".join(f"{name}: {of}" for name, of in ids.items())
        then = f"on the host with foreign data, stop Kafka and move {DATA} away; then fab restore"
        return Refused(f"the brokers' data are not of one cluster ({said})", then)
    number = next(iter(ids.values()))
    if before and before[CLUSTER]["id"] != number:
        why = f"the backup is of cluster {before[CLUSTER]['id']}, the brokers' data of {number}"
        return Refused(why, "fab restore with a backup of this cluster, or fab restore none")
    return number


def disks(cluster: Cluster) -> tuple[str, dict[int, dict[str, Copy]]]:
    """Return the cluster id on the brokers' disks, and their replicas by id. Raises OSError."""
    if isinstance(number := identify(cluster, {}), Refused):
        raise OSError(number.why)
    return number, _copies(cluster)


def _copies(cluster: Cluster) -> dict[int, dict[str, Copy]]:
    answers = _everywhere(cluster, cluster.hosts, tool("standfast copies"), READ)
    return {
        cluster.hosts[name].broker_id: {n: Copy(**copy) for n, copy in json.loads(of).items()}
        for name, of in answers.items()
    }


def show(console: Console, made: Tree) -> None:
    """Print what is restored, and the topics with unknown settings or without data."""
    states = [path for path in made.nodes if path.endswith("/state")]
    console.print(f"{len(states)} partitions are on the disks; the most complete copies lead")
    if made.unknown:
        console.print(f"kept for ever, since nobody knows their settings: {listed(made.unknown)}")
    if made.left_out:
        console.print(f"in the backup, and on no disk any more: {listed(made.left_out)}")


# --- what is done ---


def begin(cluster: Cluster) -> None:
    """Start all voters at once, each with an empty tree. Raises OSError."""
    # The epoch exceeds all earlier ones, so a voter that turns up with old data follows.
    epoch = int(time.time() // 60)
    own, unit = f"{SETS}/zookeeper", "zookeeper.service"
    folders = f"{ZOOKEEPER} {SNAPSHOTS} {TRANSACTIONS} {SNAPSHOTS}/version-2"
    voters = cluster.there(cluster.voters)
    _everywhere(cluster, voters, tool("standfast ensemble whole"), STOPPED)

    def prepared(name: str) -> str:
        first = f"cp -P {own}/staged {own}/current && ln -sfn {own}/current/{unit} {UNITS}/{unit}"
        command = sh(
            f"{{ [ -e {own}/current ] || {{ {first} && systemctl daemon-reload; }}; }}",
            f"systemctl stop {unit}",
            f"install -d -o zookeeper -g zookeeper -m 750 {folders}",
            f"echo {cluster.voters[name].zookeeper_id} > {MYID}",
            f"echo {epoch} > {SNAPSHOTS}/version-2/currentEpoch",
            f"echo {epoch} > {SNAPSHOTS}/version-2/acceptedEpoch",
            f"touch {INITIALIZE}",
            f"chown -R zookeeper: {SNAPSHOTS} {TRANSACTIONS}",
            "sync",
        )
        return connect.run(cluster, name, command, ensemble.STEP)

    tasks.all_of(connect.each(voters, prepared))
    _everywhere(cluster, voters, f"systemctl start --no-block {unit}", STOPPED)
    numbers = [voter.zookeeper_id for voter in cluster.voters.values()]
    for name in voters:
        ensemble.serves(cluster, name, numbers)


def _start(cluster: Cluster, console: Console) -> int:
    began = time.monotonic()
    try:
        for name in cluster.there(cluster.nodes):
            units = " ".join(cluster.units(name).values())
            connect.run(cluster, name, f"systemctl start --no-block {units}")
    except OSError:  # a bare machine has no units yet
        deploy(cluster)

    def lacks() -> str:
        seen = snapshot(ask.everything(cluster, {}, ask.SERVERS))
        found = [*gates.brokers(cluster, seen), *health.whole(seen.topics)]
        return str(found[0]) if found else ""

    ensemble.until(lacks, WHOLE, "every copy to be in sync")
    console.print(f"every copy is in sync ({time.monotonic() - began:.0f} s)")
    if cluster.tls:
        console.print("ACLs, quotas and passwords are the inventory's; a deploy checks the rest")
        deploy(cluster)
    console.print("next: fab status, and fab audit")
    return 0


def _everywhere(
    cluster: Cluster, names: Mapping[str, object], command: str, seconds: float
) -> dict[str, str]:
    """Run a command on the machines, and return each output. Raises OSError if any fails."""
    return tasks.all_of(tasks.run_on(cluster, names, command, seconds))
