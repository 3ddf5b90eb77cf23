"""What the actions of `standfastctl consumer` share: a look at it, its note, and a restart."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import asdict, dataclass

from standfast import deadlines
from standfast.common.servers import controls
from standfastctl import tasks
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Control, MachineSeen, Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll import holds
from standfastctl.cluster.words import listed
from standfastctl.errors import RefusedError, UsageError
from standfastctl.queries import ask
from standfastctl.tasks import waiting
from standfastctl.tasks.runner import Operation, Run


@dataclass
class ConsumerOperation(Operation):
    """An operation on the consumer `name`. It renders nothing, so it needs none of its files."""

    name: str

    def cluster(self) -> Cluster:
        cluster = super().cluster()
        if self.name not in cluster.consumers:
            there = ", ".join(cluster.consumers) or "none"
            raise UsageError(f"{self.name}: no such consumer; there are {there}")
        self.unit = f"consumer-{self.name}.service"
        own = [FileSet(self.name, self.unit, "root", {self.unit: ""})]
        self.sets = {name: own * (name in cluster.hosts) for name in cluster.present}
        return cluster

    def look(self, run: Run, *parts: str) -> Snapshot:
        """Take a snapshot of the consumer on every host."""
        hosts = {name: sets for name, sets in self.sets.items() if sets}
        return snapshot(ask.everything(run.cluster, hosts, ("machines", *parts), disks=False))

    def observe(self, run: Run) -> tuple[Control, dict[str, MachineSeen]]:
        """Return its note, and the hosts that answer and have it. Raises RefusedError."""
        seen = self.look(run, "controls")
        if why := (control := seen.control(self.name)).complaint:
            what = f"Kafka keeps the note on {self.name}, and does not answer: {why}"
            raise RefusedError(what, "standfastctl status")
        hosts = {host: of for host, of in seen.machines.items() if of.set_of(self.name).current}
        if not hosts:
            raise RefusedError(f"no host that answers has {self.name}", "standfastctl status")
        return control, hosts

    def require_versions(self, hosts: dict[str, MachineSeen]) -> None:
        """Raise RefusedError if a process would not heed the note."""
        if old := [n for n, of in hosts.items() if not holds.running_version(of.set_of(self.name))]:
            what = f"{self.name} on {listed(old)} runs an earlier release of Standfast"
            raise RefusedError(what, "standfastctl deploy, then standfastctl roll")

    def unreached(self, run: Run, hosts: Iterable[str]) -> list[str]:
        """Return a warning if the command cannot stop the consumer on every host."""
        if not (away := sorted(run.cluster.hosts.keys() - set(hosts))):
            return []
        running = "stops within 15 s of reaching Kafka"
        if self.name not in run.cluster.collectors:
            running = "goes on until you run this again"
        return [
            f"not reached: {listed(away)}. After a boot it is on hold there; a process that is "
            f"still running {running}"
        ]

    def note(self, run: Run, control: Control) -> None:
        """Make this the consumer's note. Raises OSError."""
        brokers = list(run.cluster.there(run.cluster.brokers).values())
        note = {key: value for key, value in asdict(control).items() if value}
        controls.write(self.name, note, brokers, deadlines.answering())

    def hold(self, run: Run, hosts: Iterable[str]) -> None:
        """Restart the processes there, which then find the note, and wait until none reads."""
        command = f"systemctl try-restart --no-block {self.unit}"
        tasks.all_of(tasks.run_on(run.cluster, hosts := list(hosts), command))
        self.wait_for(run, hosts, "stop", lambda machine: not holds.may_read(machine, self.name))

    def wait_for(
        self, run: Run, hosts: list[str], verb: str, done: Callable[[MachineSeen], bool]
    ) -> None:
        """Wait until `done` holds on these hosts. Raises RemoteError."""

        def obstacle() -> str:
            seen = self.look(run).machines
            late = [host for host in hosts if host not in seen or not done(seen[host])]
            return f"not on {listed(late)}; see standfastctl logs {self.name}" if late else ""

        if hosts:
            waiting.until(obstacle, run.wait, f"{self.name} to {verb}")
