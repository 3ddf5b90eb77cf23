"""`restore FILE`: rebuild the metadata when all voters' data are lost, not the brokers'.

The quorum starts anew with metadata built from the backup, the inventory and the brokers' disks. No
broker starts before all of it is there, so the command can be interrupted and run again.
"""

from __future__ import annotations

import json
import time
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from rich.console import Console

from standfastctl import connect, tasks
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.model import Cluster, Stage
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.recovery.partitions import Copy
from standfastctl.cluster.recovery.rebuild import Rebuilt
from standfastctl.cluster.roll import gates
from standfastctl.cluster.settings.values import topic_values
from standfastctl.cluster.system.shell import sh, tool
from standfastctl.cluster.words import listed, places
from standfastctl.errors import UsageError
from standfastctl.paths import PROJECT
from standfastctl.queries import ask
from standfastctl.tasks import waiting
from standfastctl.tasks.backup import archive
from standfastctl.tasks.backup.restore_checks import Left, check
from standfastctl.tasks.backup.stores import STORES
from standfastctl.tasks.deploy import OwnRoles, deploy
from standfastctl.tasks.midway import count_voters
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step

NONE = "none"  # in place of a file: there is no backup
STOPPED = 60.0  # seconds for a broker to be stopped
READ = 1800.0  # seconds for a host to read the last segments of its copies
SERVERS = "kafka.service standfast-guardian.service"
# Kill the broker, which would wait for the quorum for ever. What it acknowledged is on its disk.
STOP = sh(
    f"{{ systemctl stop --no-block {SERVERS} 2>/dev/null; sleep 2; true; }}",
    "{ systemctl kill --signal=KILL kafka.service 2>/dev/null; true; }",
    f"{{ systemctl stop {SERVERS} 2>/dev/null; true; }}",
    "! pgrep -u kafka -f '^[^ ]*/bin/java .* kafka[.]Kafka '",
)


@dataclass
class Restore(Operation):
    """Restores from the backup in `file`, whose metadata is `before`."""

    heading, doing = "restore of", "a restore"
    file: str
    before: Mapping[str, Any] = field(default_factory=dict)

    def cluster(self) -> Cluster:
        cluster, file = count_voters(super().cluster(), "restore"), self.file
        try:
            backup = None if file == NONE else archive.unpack(Path(file).read_bytes(), file)
        except OSError as error:
            raise UsageError(str(error)) from error
        if backup and backup.metadata != cluster.metadata:
            why = f"is of a cluster with `metadata: {backup.metadata}`, not `{cluster.metadata}`"
            then = f"name a backup of this cluster, or run standfastctl restore {NONE}"
            raise UsageError(f"{file}: {why}", then)
        if brokers := sorted(cluster.without & cluster.hosts.keys()):
            why = "a broker's disk may hold records that no other has"
            raise UsageError(f"without {listed(brokers)}: {why}; only a witness can be left out")
        if backup:
            self.before = backup.tree
            _require_secrets(cluster, backup.about.get(archive.LEFT_OUT, []))
        return cluster

    def plan(self, run: Run) -> Plan:
        cluster, store = run.cluster, STORES[run.cluster.metadata]
        left, metadata = check(cluster, self.before), f"{cluster.quorum.title}'s metadata"
        passwords = cluster.passwords() if cluster.stage >= Stage.APPLICATIONS else {}

        def stop() -> None:
            nonlocal left
            if not run.yes:  # a voter may have come back while the question was open
                left = check(cluster, left.metadata)
            tasks.all_of(tasks.run_on(cluster, cluster.hosts, STOP, STOPPED))

        def read() -> Plan:
            print("the brokers are stopped; reading their disks", flush=True)
            show(run.console, made := _rebuilt(cluster, left))
            question = Question("The brokers are stopped. Go on?", in_lab=True)
            step = Step(f"write {metadata}", partial(write, made))
            return Plan([step], question=question if made.doubtful else None)

        def write(made: Rebuilt) -> None:
            now = check(cluster, left.metadata) if made.doubtful and not run.yes else left
            store.format_empty_brokers(cluster, now.cluster_id)
            store.write(cluster, run.console, made, now.cluster_id, passwords, now.serving)

        return Plan(
            [
                Step("stop every broker", stop),
                Step(f"rebuild {metadata} from the brokers' disks", read),
                Step("start all services", partial(_start, run)),
                *OwnRoles(cluster, cluster.nodes).steps(),  # some may be new
            ],
            question=Question(f"Stop every broker, and rebuild {metadata}?"),
            done=["next: standfastctl status, and standfastctl audit"],
        )


def _require_secrets(cluster: Cluster, left_out: list[str]) -> None:
    """Name the files that neither the backup nor this project has. Raise UsageError if the restore
    needs one, rather than fail when the brokers are stopped.
    """
    missing = [name for name in left_out if not (PROJECT / name).exists()]
    keys = ("password_file", "authority")
    needed = {getattr(sink, key, None) for sink in cluster.sinks.values() for key in keys}
    needed |= {*cluster.password_files.values()}
    lacks = "the backup is not encrypted, so it lacks"
    if names := [name for name in missing if PROJECT / name in needed]:
        raise UsageError(f"{lacks} {listed(names)}: put them back from your own copy")
    if missing:
        then = "put them back before the next deploy or roll"
        tasks.console().print(f"{lacks} {listed(missing)}: {then}", style="yellow")


# --- what there is ---


def _rebuilt(cluster: Cluster, left: Left) -> Rebuilt:
    answers = tasks.all_of(tasks.run_on(cluster, cluster.hosts, tool("standfast copies"), READ))
    copies = {
        cluster.hosts[name].broker_id: {n: Copy(**copy) for n, copy in json.loads(of).items()}
        for name, of in answers.items()
    }
    settings = {name: topic_values(cluster, topic) for name, topic in cluster.all_topics.items()}
    counts = {name: topic.replication for name, topic in cluster.all_topics.items()}
    return STORES[cluster.metadata].restored(left.metadata, copies, settings, counts, time.time())


def show(console: Console, made: Rebuilt) -> None:
    """Print what is restored, what may be lost, and the topics with unknown settings or no data."""
    count = sum(len(topic.partitions) for topic in made.topics.values())
    console.print(f"{count} partitions are on the disks; the most complete replicas become leaders")
    if made.doubtful:
        console.print(
            f"Records held only by a missing replica are lost: {places(made.doubtful)}", style="red"
        )
    if made.unknown:
        console.print(
            f"given unlimited retention, since their settings are unknown: {listed(made.unknown)}"
        )
    if made.left_out:
        console.print(f"in the backup, but no longer on any disk: {listed(made.left_out)}")


# --- what is done ---


def _start(run: Run) -> None:
    cluster, console, began = run.cluster, run.console, time.monotonic()

    def start(name: str) -> str:
        units = " ".join(cluster.units(name).values())
        return connect.run(cluster, name, f"systemctl start --no-block {units}")

    # Start all others first: a deploy leaves a stopped broker with a staged change to the roll.
    if tasks.split(connect.each(cluster.there(cluster.nodes), start))[1]:
        deploy(cluster, repeatable=False)  # a new machine has no units yet
    wait_until_whole(cluster, run.wait)
    console.print(f"every replica is in sync ({time.monotonic() - began:.0f} s)")
    if cluster.tls:
        console.print(
            "ACLs, quotas and passwords come from the inventory; a deploy checks the rest"
        )
        deploy(cluster, repeatable=False)


def wait_until_whole(cluster: Cluster, seconds: float) -> None:
    """Wait until every replica is in sync. Raises OSError."""

    def lacks() -> str:
        seen = snapshot(ask.everything(cluster, {}, ask.SERVERS))
        found = [*gates.brokers(cluster, seen), *health.whole(seen.topics)]
        return str(found[0]) if found else ""

    waiting.until(lacks, seconds, "every replica to be in sync")
