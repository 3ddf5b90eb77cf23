"""One machine's change from the old servers to Standfast's, and back. Every method can be repeated,
and raises OSError.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from contextlib import nullcontext
from dataclasses import dataclass
from typing import Any

from standfast.common.servers import questions
from standfast.deadlines import CONNECT
from standfastctl import connect
from standfastctl.cluster.files.layout import SETS
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed import snapshot
from standfastctl.cluster.plan.adoption import Stage
from standfastctl.cluster.replace.decide import copied
from standfastctl.cluster.roll import commands, gates
from standfastctl.cluster.system.shell import sh
from standfastctl.cluster.words import listed, places
from standfastctl.queries import ask
from standfastctl.tasks import waiting
from standfastctl.tasks.adoption import metadata, survey
from standfastctl.tasks.reassignment.throttle import throttled
from standfastctl.tasks.replace import copies
from standfastctl.tasks.roll.dynamic import elect_preferred
from standfastctl.tasks.runner import Run

SEE_LOG = "see its log; Standfast's servers: journalctl -u kafka -u zookeeper"


def modes(cluster: Cluster) -> dict[str, str]:
    """Return the role of each voter that serves. An old one may answer nothing but `srvr`."""
    found = questions.each(questions.zookeeper_mode, cluster.voter_addresses, CONNECT)
    return {name: mode for name, mode in found.items() if mode}


@dataclass
class Handover:
    """`rate` is in bytes a second."""

    run: Run
    name: str
    rate: int

    def __post_init__(self) -> None:
        self.cluster = self.run.cluster
        self.host = self.cluster.hosts.get(self.name)
        self.voter_id = self.cluster.nodes[self.name].voter_id

    def now(self) -> tuple[Sequence[str], bool]:
        """Return the kinds of old servers that run, and whether the log moves with the broker."""
        state = self.call("state")
        return state["running"], state["recorded"].get("kafka", {}).get("moves", False)

    def take(self, sets: list[FileSet]) -> None:
        """Stop the old broker and voter, start Standfast's, and wait until they are in sync."""
        running, moves = self.now()
        if "kafka" in running:
            self.until("it to be safe to stop its broker", self.needs_broker)
        if "zookeeper" in running:
            self.until("it to be safe to stop its voter", self.needs_voter)
        self.call("mark", stage=Stage.CHANGING)
        self.say("stopping the old servers")
        self.call("stop", kind="kafka")
        if "zookeeper" in running:  # the broker may have taken minutes
            self.until("it to be safe to stop its voter", self.needs_voter)
        self.call("stop", kind="zookeeper")
        own = {one.service: one for one in sets}
        self.call("take", voter_id=self.voter_id)
        self.say("starting Standfast's servers")
        if self.voter_id:
            self.start(own["zookeeper"])
            self.until("its voter to serve", self.lacks_voter)
            self.shell(commands.good("zookeeper", own["zookeeper"].fingerprint))
        if self.host:
            self.leave_isrs()
            refill = {}
            if not moves:  # only a cluster with a controller takes a throttle
                self.until("a controller, to fill the broker", self.lacks_controller)
                refill = copied(survey.topics(self.cluster), [self.host])
            with throttled(self.cluster, refill, self.rate) if refill else nullcontext():
                self.start(own["kafka"])
                self.rejoined()
            self.shell(commands.good("kafka", own["kafka"].fingerprint))

    def give_back(self, compacted: list[str]) -> None:
        """Stop Standfast's broker and voter, and run the old ones. `compacted` are topics."""
        if self.is_registered():
            self.until("it to be safe to stop its broker", self.needs_broker)
        self.until("it to be safe to stop its voter", self.needs_voter)
        self.call("mark", stage=Stage.CHANGING)
        self.say("stopping Standfast's servers")
        self.call("retire", services=["kafka"])
        self.until("it to be safe to stop its voter", self.needs_voter)
        self.call("retire", services=["zookeeper"])
        self.call("give_back", compacted=compacted)
        self.say("starting the old servers")
        self.call("start", kind="zookeeper")
        self.start_old_broker(has_all=self.now()[1])
        self.rejoined()
        self.call("mark", stage=Stage.RECORDED)

    def start_empty_voter(self, empty: Collection[str]) -> None:
        """Start an old voter that has lost its data, once one runs that has not: the `empty` ones
        would elect an empty tree by themselves.
        """
        others = {n: at for n, at in self.cluster.voter_addresses.items() if n not in empty}

        def obstacle() -> str:
            up = questions.each(questions.zookeeper_mode, others, CONNECT)
            return "" if up else "it has lost its data, and no voter runs that has them"

        self.until("it to be safe to start the old voter", obstacle)
        self.call("start", kind="zookeeper")
        self.until("its voter to serve", self.lacks_voter)

    def start_old_broker(self, has_all: bool) -> None:
        """Start it once its last session has ended. Nothing checks an old broker's log, so unless
        it `has_all` that it ever had, it must not count as in sync where others have a replica.
        """

        def obstacle() -> str:
            assert self.host
            if self.is_registered():
                return "it is still registered"
            seen = snapshot.topics({"topics": {}} if has_all else ask.topics(self.cluster))
            me = self.host.broker_id
            found = health.partitions(seen, lambda _, p: me in p.isr and len(p.replicas) > 1)
            return seen.complaint or (f"it counts as in sync for {places(found)}" if found else "")

        if self.voter_id:
            self.until("its voter to serve", self.lacks_voter)
        if self.host and "kafka" not in self.now()[0]:
            self.leave_isrs()
            self.until("it to be safe to start the old broker", obstacle)
            self.call("start", kind="kafka")

    def leave_isrs(self) -> None:
        """An old controller lets a leader take a stopping broker back into an ISR, and in an idle
        partition it stays there. A new controller takes every stopped broker out.
        """
        assert self.host
        seen, me = snapshot.topics(ask.topics(self.cluster)), self.host.broker_id
        stays = health.partitions(seen, lambda _, p: me in p.isr and len(p.isr) > 1)
        if stays and not self.is_registered():
            metadata.delete(self.cluster, "/controller")

    def start(self, files: FileSet) -> None:
        """Start a server. One that was never healthy gets the staged set, which may correct it."""
        folder, unit = f"{SETS}/{files.service}", files.unit
        keeps = f'[ -e {folder}/good ] || [ "$(readlink {folder}/current)" = {files.fingerprint} ]'
        staged = commands.link(files.service, files.fingerprint, "current")
        self.shell(sh(
            f"{{ {keeps} || {{ systemctl stop {unit} 2>&-; {staged}; }}; }}",
            *(f"ln -sfn {source} {target}" for target, source in files.targets.items()),
            f"systemctl enable --quiet {unit}",
            commands.SYNC,
            f"systemctl start --no-block {unit}",
        ))  # fmt: skip

    def rejoined(self) -> None:
        """Wait until the broker's replicas are in sync, and let it lead again."""
        if self.host:
            self.until("its broker to register", lambda: "" if self.is_registered() else SEE_LOG)
            copies.fill(self.cluster, self.run.console, self.host)
            elect_preferred(self.cluster, snapshot.topics(ask.topics(self.cluster)))

    # --- the gates: each returns what stands in the way, or "" ---

    def needs_broker(self) -> str:
        assert self.host
        seen = snapshot.topics(ask.topics(self.cluster))
        found = gates.replicas(self.cluster, seen, but=self.host)
        found += [*gates.keeps_min_isr(seen, self.host), *gates.copies(seen, self.host)]
        return str(found[0]) if found else ""

    def needs_voter(self) -> str:
        serving = modes(self.cluster)
        silent = [name for name in self.cluster.voters if name not in serving]
        return f"{listed(silent)} does not serve" if self.name in serving and silent else ""

    def lacks_voter(self) -> str:
        return "" if self.name in modes(self.cluster) else SEE_LOG

    def lacks_controller(self) -> str:
        seen = snapshot.registry(ask.registry(self.cluster))
        return "" if seen.controller in seen.brokers else seen.complaint or "no broker is one"

    def is_registered(self) -> bool:
        """Whether a broker with this host's id is registered, as far as ZooKeeper can say."""
        brokers = snapshot.registry(ask.registry(self.cluster)).brokers
        return self.host is not None and self.host.broker_id in brokers

    def until(self, what: str, obstacle: Callable[[], str]) -> None:
        waiting.until(obstacle, self.run.wait, f"{what} on {self.name}")

    def call(self, method: str, **own: object) -> Any:
        return survey.call(self.cluster, self.name, method, **own)

    def shell(self, command: str) -> None:
        connect.run(self.cluster, self.name, command, self.run.wait)

    def say(self, what: str) -> None:
        print(f"{self.name}: {what}", flush=True)
