"""`standfastctl restore-site`: build the cluster on bare machines from its off-site copy.

Install; write the replicas; make the metadata as `restore` does; start. A note on each host says
that its replicas are a restore's, and how far they are, so the command can be run again.
"""

from __future__ import annotations

import math
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial

from standfast.common.formats import topic_of
from standfastctl import resume, tasks
from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.model import Cluster, Stage
from standfastctl.cluster.recovery.partitions import Copy as Replica
from standfastctl.cluster.recovery.rebuild import Rebuilt, unthrottled
from standfastctl.cluster.settings.values import topic_values
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.system.shell import sh
from standfastctl.cluster.words import listed
from standfastctl.errors import RefusedError, RemoteError
from standfastctl.request import Part
from standfastctl.tasks.backup import restore, restore_checks
from standfastctl.tasks.backup.stores import STORES
from standfastctl.tasks.deploy import OwnRoles, deploy
from standfastctl.tasks.offsite import hosts, layout, source
from standfastctl.tasks.offsite.fetch import copy_at
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step
from standfastd.offsite.chain import State
from standfastd.offsite.check import Report, check
from standfastd.offsite.reader import Copy
from standfastd.offsite.transactions import windows
from standfastd.offsite.unpack import NOTE, Job
from standfastd.servers.retention import held

ALIVE = 120.0  # seconds: a copy that is younger is still being written
RECOVERS = 10e6  # bytes a second at which a broker must read its restored log
# "noted" for an unfinished restore, "used" for any other records, and "" on a bare host.
HAS = sh(
    f"if [ -e {DATA}/{NOTE} ]; then echo noted; "
    f"elif ls -d {DATA}/*-[0-9]* >/dev/null 2>&1; then echo used; fi"
)


@dataclass
class RestoreSite(Operation):
    """Restores from the copy at `url`. `again` is the line that resumes it, once that differs."""

    heading, doing = "restore of", "a restore of the site"
    url: str
    key: str
    until: str
    discard: bool
    again: str = ""

    def cluster(self) -> Cluster:
        _check_inventory(cluster := super().cluster(), self.url)
        return cluster

    def resume_line(self) -> str:
        return self.again or resume.command()

    def plan(self, run: Run) -> Plan:
        cluster, (private, text) = run.cluster, source.private_key(self.key)
        print(source.SUSPEND, flush=True)
        copy = copy_at(self.url, self.until)
        newest = copy.last if not self.until else Copy(copy.store, self.url).last
        print(f"checking the copy up to {source.when(copy.last.time)}", flush=True)
        report = check(copy, key=private)
        _preview(copy, report, newest.time, self.discard)
        # The same object also if the copy grows, or --until was an age.
        stored = max(copy.last.time, copy.entries[copy.last.number].stored)
        self.again = resume.command(until=source.when(math.ceil(stored)))

        def start() -> None:
            tasks.all_of(tasks.run_on(cluster, cluster.hosts, sh(f"rm -f {DATA}/{NOTE}", "sync")))
            self.again = "standfastctl deploy"
            _start(cluster, report.size, run.wait)

        last = [Step("start the brokers", start), *OwnRoles(cluster, cluster.machines).steps()]
        then = "standfastctl audit, which names what the sinks lack; then standfastctl refill"
        if _written(cluster):
            return Plan(last, done=[f"next: {then}"])
        given = {"url": self.url, "login": source.login(), "key": text}
        write = partial(_write, cluster, copy, report, newest.state, given, self.discard)
        return Plan(
            [Step("install Standfast, and write the replicas and their metadata", write), *last],
            question=Question(f"Restore it onto {listed(cluster.hosts)}?"),
            done=[f"next: {then}"],
        )


def _check_inventory(cluster: Cluster, url: str) -> None:
    if not cluster.offsite or cluster.offsite.url.rstrip("/") == url.rstrip("/"):
        raise RefusedError(
            "the restored cluster needs a place for a copy of its own",
            f"set offsite.url in {cluster.path.name} to a new folder or prefix",
        )
    if cluster.migrating or cluster.securing:
        raise RefusedError(
            "the project is between two modes, or on its way to TLS",
            "remove migrating.json and securing.json from the authority folder, and keep only one "
            "of `zookeeper` and `metadata: kraft`",
        )


def _preview(copy: Copy, report: Report, newest: float, discard: bool) -> None:
    """Say what comes back and what is lost. Raises RefusedError for a damaged copy."""
    state = copy.last.state
    print(*source.told(report), sep="\n")
    if not (report.good or discard):
        raise RefusedError(
            "the copy is not whole",
            f"name an earlier time with --until, or accept it: {resume.command(discard=True)}",
        )
    print(f"{len(state.topics)} topics with {len(state.logs)} partitions come back")
    if report.cut:
        print(f"What was acknowledged after {source.when(report.cut)} may be lost.")
    if report.lost:
        for before, after in windows(copy, report.first, report.lost):
            since = source.when(before.state.cut.time) if before else "the log's beginning"
            until = source.when(after.state.cut.time)
            print(f"Every transaction that ended between {since} and {until} will be aborted.")
    if time.time() - newest < ALIVE:
        print(
            "The site was alive a moment ago. In a rehearsal, first take the sinks and `alert` out."
        )


def _written(cluster: Cluster) -> bool:
    """Whether an interrupted restore has only the start left. Raises RefusedError unless the
    machines are bare, or hold what such a restore has left.
    """
    has = {
        name: of.strip()
        for name, of in tasks.all_of(tasks.run_on(cluster, cluster.hosts, HAS)).items()
    }
    noted = set(has.values()) == {"noted"}
    store, serving = STORES[cluster.metadata], noted and restore_checks.quorum_serves(cluster)
    if serving:
        return store.knows_cluster(cluster)
    holds = tasks.all_of(tasks.run_on(cluster, cluster.voters, store.HOLDS))
    used = [
        name for name in cluster.nodes if has.get(name) == "used" or holds.get(name, "").strip()
    ]
    if used:
        raise RefusedError(
            f"{listed(used)} hold a cluster's data",
            "name bare machines in the inventory; if a restore came this far: standfastctl deploy",
        )
    return False


def _write(
    cluster: Cluster,
    copy: Copy,
    report: Report,
    newest: State,
    given: Mapping[str, object],
    discard: bool,
) -> None:
    state, store = copy.last.state, STORES[cluster.metadata]
    print("installing", flush=True)
    deploy(cluster, quiet=True, part=Part.FILES)
    store.format_empty_brokers(cluster, state.cluster)
    placed, offsets = layout.replicas(cluster, state), layout.resume(state, newest, time.time())
    jobs = {
        name: Job(
            report.first, copy.last.number, copy.last.digest,
            {p: offsets[p] for p, brokers in placed.items() if host.broker_id in brokers}, discard,
        )
        for name, host in cluster.hosts.items()
    }  # fmt: skip
    print(f"each host reads {show_size(report.size)} from the store", flush=True)
    try:
        results = hosts.unpack(cluster, jobs, given)
    except RemoteError as error:
        error.add_note("for a damaged object, name an earlier time with --until, or add --discard")
        raise
    _same([result.lost for result in results])
    aborted = {name: spans for result in results for name, spans in result.aborted.items()}
    for line in (
        *{fault for result in results for fault in result.faults},
        *source.offsets(results[0].lost, "lacks"),
        *source.offsets(aborted, "has aborted transactions at"),
    ):
        print(line)
    print(*layout.jumps(state, offsets), sep="\n")
    passwords = cluster.passwords() if cluster.stage >= Stage.APPLICATIONS else {}
    made = metadata(cluster, state, store.newest(cluster, {}))
    serving = restore_checks.quorum_serves(cluster)
    store.write(cluster, tasks.console(), made, state.cluster, passwords, serving)


def _same(lost: list[dict[str, list[tuple[int, int]]]]) -> None:
    """Raise RemoteError if a read failed on one host alone: its replicas would differ."""
    if any(own != lost[0] for own in lost):
        then = f"move {DATA} away on every host, and run {resume.command()}"
        raise RemoteError("the hosts did not get the same objects from the store", then)


def metadata(cluster: Cluster, state: State, before: Mapping[str, object]) -> Rebuilt:
    """Return the metadata for the restored replicas, all of them in sync. Kafka's clock would
    delete their old records at once, so an application's own retention is held like any other.
    `before` is the store's for a cluster that has none left.
    """
    disks: dict[int, dict[str, Replica]] = {host.broker_id: {} for host in cluster.hosts.values()}
    epoch = layout.epoch(state, time.time())
    for name, brokers in layout.replicas(cluster, state).items():
        its = state.topics[topic_of(name)].id
        for broker in brokers:
            disks[broker][name] = Replica(noted=epoch - 1, topic_id=its)
    wanted = {name: topic_values(cluster, topic) for name, topic in cluster.all_topics.items()}
    settings = {
        name: held(unthrottled(topic.settings)) | wanted.get(name, {})
        for name, topic in state.topics.items()
    }
    counts = layout.replication(cluster, state)
    return STORES[cluster.metadata].restored(before, disks, settings, counts, time.time())


def _start(cluster: Cluster, size: int, seconds: int) -> None:
    """A broker rebuilds its indexes first, for which a deploy may not wait long enough. The
    consumers follow: a sink passes to this site before their first start, and only if Kafka serves.
    """
    print("starting the brokers, which read all of the log", flush=True)
    try:
        deploy(cluster, quiet=True, part=Part.SERVERS)
    except RemoteError:
        with suppress(OSError):
            tasks.all_of(tasks.run_on(cluster, cluster.hosts, "systemctl is-active kafka.service"))
            print("the brokers are still reading", flush=True)
            restore.wait_until_whole(cluster, seconds + size / RECOVERS)
    deploy(cluster, quiet=True)
    restore.wait_until_whole(cluster, seconds)
    print("every replica is in sync")
