"""`standfastctl replace`: bare machines take the places of those that died for good.

A new machine takes the old one's name and ids. The inventory says whether its address is new.
Each step checks whether it is due, so an interrupted command resumes when it is run again. A record
on the new machine's disk tells it from the old one; that record is removed last.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

from standfast.supervision import turns
from standfastctl import request, resume, tasks
from standfastctl.cluster.files.layout import REPLACEMENT
from standfastctl.cluster.model import Cluster, Host
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.recovery import losses
from standfastctl.cluster.recovery.under_way import last_stand, narrowed
from standfastctl.cluster.replace import decide
from standfastctl.cluster.replace.route import Loss, Route, Wait, hopeless, route
from standfastctl.cluster.status import files
from standfastctl.cluster.words import listed, places
from standfastctl.errors import CommandError, RemoteError, UsageError
from standfastctl.queries import ask
from standfastctl.request import Part, Request
from standfastctl.tasks import waiting
from standfastctl.tasks.deploy import OwnRoles, deploy
from standfastctl.tasks.midway import count_voters
from standfastctl.tasks.reassignment.throttle import lift, rate_of, throttled
from standfastctl.tasks.recovery import ensemble, rejoin, rescue
from standfastctl.tasks.recovery.last_stand import narrow_to
from standfastctl.tasks.replace import arrival, copies, host_key, moved
from standfastctl.tasks.roll.dynamic import elect_preferred
from standfastctl.tasks.roll.roll import roll_out
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step

GONE = 30.0  # seconds for the old machine's sessions to end
ELECTS = 10  # looks for which a loss must last: a guardian may be about to elect a survivor


@dataclass
class Replace(Operation):
    """Replaces the machines that `host` lists."""

    heading, doing = "replacement in", "a replacement"
    optional_lock = True  # if every machine is new, none can be locked before its key is taken
    host: str
    off: bool
    key: str
    rate: str
    discard: bool

    def cluster(self) -> Cluster:
        cluster = count_voters(super().cluster(), "replace")
        self.names = list(dict.fromkeys(word.strip() for word in self.host.split(",")))
        for name in self.names:
            if name in cluster.databases:
                why = "is a database machine: restore it from PostgreSQL's own backup"
                raise UsageError(f"{name} {why}")
            if name in cluster.producers:
                page = "docs/operate/producers.md#replace-a-machine"
                raise UsageError(f"{name} is a producer: a deploy brings it back ({page})")
            tasks.check_host(name, cluster.present)
        self.limit = rate_of(self.rate)
        return cluster

    def plan(self, run: Run) -> Plan:
        work = Replacement(run, self.names, self.limit, self.off, self.discard)
        work.route(work.look())
        keys = {name: host_key.check(run.cluster, name, self.key) for name in self.names}
        if unknown := {name: of for name, of in keys.items() if of.steps}:
            takes = [
                Step(f"take the host key of {name}", partial(unknown.get, name)) for name in unknown
            ]
            plan = Plan(
                [
                    *takes,
                    Step(f"look at {listed(self.names)}, and replace what is bare", work.plan),
                ],
                [line for of in unknown.values() for line in of.preview if run.dry],
            )
        else:
            plan = work.plan()
        loss = f"--discard loses the records that only {listed(self.names)} held. Continue?"
        return replace(plan, question=Question(loss) if self.discard else None)


class Replacement:
    """The replacement of some machines; `rate` is in bytes a second. Methods raise CommandError."""

    def __init__(self, run: Run, names: Sequence[str], rate: int, off: bool, discard: bool) -> None:
        self.run, self.cluster, self.console = run, run.cluster, run.console
        self.names, self.rate, self.off, self.discard = list(names), rate, off, discard
        self.sets = tasks.rendered(run.cluster)
        self.roles = OwnRoles(run.cluster, self.names)

    def plan(self) -> Plan:
        """Return what is left to do once ssh knows the machines' keys."""
        if not self.run.dry:
            self.run.lock.require(self.cluster)
        seen, preview = self.look(), []
        todo = [name for name in self.names if not losses.is_begun(seen, name)]
        new = [name for name in todo if name in losses.never_deployed(self.cluster, seen)]
        emptied = losses.emptied(self.cluster, seen)
        for name in (name for name in todo if name not in (*new, *emptied)):
            if why := seen.silence(name):
                raise RemoteError(f"{name}: {why}")
            preview.append(f"{name}: Standfast is running there, and no replacement is in progress")
            self.names.remove(name)
        if not self.names:
            return Plan(preview=[*preview, "nothing to replace; next: standfastctl status"])
        preview.append(self.route(seen).value)
        for name in filter(self.cluster.hosts.__contains__, new):
            if warning := files.uncopied(self.cluster, seen, name):
                preview.append(f"{warning}; {files.RESCUE}")
        steps = self.admission(new) if new else []
        for name in filter(emptied.__contains__, todo):
            admit = partial(arrival.admit_emptied, self.cluster, name, emptied[name])
            steps.append(Step(f"kill the servers on {name} whose data are gone", admit))
        return Plan([*steps, Step(f"bring {listed(self.names)} in", self.install)], preview)

    def admission(self, new: Sequence[str]) -> list[Step]:
        """Check the bare machines, see the old ones gone, and write the record on the new ones."""

        def record() -> None:
            for name in new:
                if (host := self.cluster.hosts.get(name)) and host.external:
                    to = f"{host.address}:{self.cluster.ports.kafka_external}"
                    self.console.print(
                        f"{name}: make sure that {host.external} is forwarded to {to}"
                    )
            gone = f"the old {listed(new)} to be gone"
            waiting.until(lambda: decide.lives(self.cluster, new, self.look()), GONE, gone)
            arrival.record(self.cluster, new)

        measure = partial(arrival.measure, self.cluster, self.console, new)
        off = partial(arrival.old_is_off, self.run, word=self.off)
        return [
            Step(f"run the preflight checks on {listed(new)}", measure),
            *(Step(f"make sure that the old {name} is off", partial(off, name)) for name in new),
            Step(f"mark {listed(new)} as new, once the others see the old as dead", record),
        ]

    def install(self) -> Plan:
        """Decide the route anew, now that the old machines are off, and return its steps."""
        if self.route(seen := self.look(), self.run.wait) is Route.NARROW:
            narrow_to(self.cluster, self.console, losses.holders(self.cluster, seen))
        how = self.route(self.look(), self.run.wait)
        if how is Route.JOIN:
            return Plan([Step("deploy, and let the replicas catch up", self.join)])
        if how is Route.NARROW:
            raise RemoteError("the narrowed ensemble has lost its leader")
        aside = Step("put the voters' data aside", self.put_voters_aside)
        forget = Step("remove the marks", self.forget)
        if how is Route.RESTORE:
            stage = Step("deploy the files", partial(deploy, self.cluster, part=Part.FILES))
            then = "FILE, with the newest backup; without one: standfastctl restore none"
            return Plan(
                [aside, stage, forget], done=[f"next: standfastctl restore {then}"], exit_code=1
            )

        def anew() -> None:  # a first deploy, which `standfastctl deploy` resumes
            deploy(self.cluster)
            self.console.print("the cluster started empty: restart the applications")

        empty = Step("deploy an empty cluster", anew)
        return Plan([aside, forget, empty, *self.roles.steps(), Step("verify", self.verify)])

    def join(self) -> Plan:
        """Bring the new machines into a cluster that has a quorum, and return what follows."""
        seen = self.look()
        hosts = [host for name, host in self.cluster.hosts.items() if name in self.names]
        addresses = [self.cluster.nodes[name].address for name in self.names]
        others = {name: of for name, of in seen.machines.items() if name not in self.names}
        elsewhere = any(decide.unknown(address, self.sets, others) for address in addresses)
        everywhere = elsewhere or decide.shut_out(self.sets, others)
        if lost := hopeless(self.cluster, self.names, seen):
            rescue.begin_empty(self.cluster, lost)
            self.console.print(f"{places(lost)} starts empty")
        with throttled(self.cluster, decide.copied(seen.topics, hosts), self.rate):
            if decide.unaware(self.cluster, self.names, self.sets, seen):
                self.deploy(Part.BROKERS, everywhere)
                self.fill(hosts)
                moved.announce(self.run, self.sets, self.names)
            self.deploy(Part.SERVICES, everywhere)
            self.rejoin()
            self.fill(hosts)
            # Kafka writes a topic's settings whole: removing the throttle could undo the guardian.
            seen = self.settle()
        if left := lift(self.cluster):
            raise RemoteError(f"cannot tell whether a replication throttle is still set: {left[0]}")
        if hosts and self.cluster.copy_topics:
            self.say("its SQLite files fill by themselves; until then, status does not say full")
        last = [*self.roles.steps(), Step("remove the marks", self.forget)]
        status = "next: standfastctl status"
        if last_stand(seen) or narrowed(seen.machines.values()):
            away = "the other machines are not back yet: deploy when they are"
            return Plan(last, done=[away, status])
        # The others' list of topics names the brokers too.
        steps = [Step("deploy the rest", partial(self.deploy, Part.ALL, everywhere))]
        if elsewhere:
            steps.append(Step("roll the others, which learn the new address", self.roll))
        if self.cluster.moving:  # verify would fail on the voter lists
            return Plan([*steps, *last], done=[status])
        return Plan([*steps, *last, Step("verify", self.verify)])

    def fill(self, hosts: Sequence[Host]) -> None:
        """Wait until the replicas of these hosts are in sync."""
        for host in hosts:
            copies.fill(self.cluster, self.console, host)

    def say(self, what: str) -> None:
        """A line about the machines."""
        self.console.print(f"{listed(self.names)}: {what}")

    def look(self) -> Snapshot:
        """Take a snapshot of the cluster's servers and machines."""
        return snapshot(ask.everything(self.cluster, self.sets, disks=False))

    def route(self, seen: Snapshot, seconds: float = 0) -> Route:
        """Return the route, or raise its refusal. Waits `seconds` for the others to heal."""
        doubts, flags = ELECTS, resume.flags(resume.kept("rate", "wait"))
        for _ in turns(seconds, waiting.POLL_SECONDS):
            how = route(self.cluster, self.names, seen, self.discard, flags)
            doubts -= isinstance(how, Loss)
            if not (seconds and doubts and isinstance(how, Wait | Loss)):
                break
            seen = self.look()
        if isinstance(how, Route):
            return how
        raise CommandError(f"stopped before the deploy: {how}", how.next or "") if seconds else how

    def forget(self) -> None:
        """Remove the records: the machines are members like the others."""
        tasks.all_of(tasks.run_on(self.cluster, self.names, f"rm -f {REPLACEMENT}"))

    def put_voters_aside(self) -> None:
        """Put aside the data that voters still hold: they describe logs that are gone or newer."""
        for name, machine in self.look().machines.items():
            if name in self.cluster.voters and machine.set_of(self.cluster.quorum.service).current:
                ensemble.step(self.cluster, name, "wipe")
                ensemble.step(self.cluster, name, "whole")

    def deploy(self, part: Part, everywhere: bool = False) -> None:
        """Deploy on the new machines that need it, or on all machines with `everywhere`."""
        seen = self.look().machines
        due = [
            n for n in self.names if not (n in seen and decide.provisioned(seen[n], self.sets[n]))
        ]
        if due or everywhere:
            self.say("deploying to it")
            deploy(self.cluster, only=() if everywhere else due, part=part)

    def rejoin(self) -> None:
        """Bring the new voters into a narrowed ensemble: first those that it counts on already."""
        seen = self.look()
        if not narrowed(seen.machines.values()):
            return
        members = losses.members(self.cluster, seen)
        voters = [name for name in self.names if name in self.cluster.voters]
        for name in sorted(voters, key=lambda name: name not in members):
            if narrowed(self.look().machines.values()):
                rejoin.widen(self.cluster, self.console, name)

    def roll(self) -> None:
        """Let the others learn the new address, one after the other."""
        self.say("has a new address: rolling the others to apply it")
        roll_out(self.run, sets=self.sets)

    def settle(self) -> Snapshot:
        """Wait until the new machines' processes run, each partition has its preferred leader, and
        the guardian has restored what it can. Return the last snapshot.
        """
        for _ in turns(self.run.wait, waiting.POLL_SECONDS):
            seen = self.look()
            elect_preferred(self.cluster, seen.topics)
            if not (lacks := decide.unsettled(self.cluster, self.names, seen)):
                return seen
        what = f"{listed(self.names)}: {lacks}"
        raise RemoteError(f"timed out after {self.run.wait} s waiting for {what}")

    def verify(self) -> Plan:
        """Run `verify` without the producers, and end with its exit code."""
        if self.cluster.producers:
            print("the producers are not checked here; later: standfastctl verify")
        away = self.cluster.without.union(self.cluster.producers)
        command = [sys.executable, "-P", "-m", "standfastctl.verify"]
        roles = self.roles.complete()  # no other role's check can fail the replacement
        done = request.run(command, Request(replace(self.cluster, without=away, roles=roles)))
        self.roles.remind()
        return Plan(exit_code=done.returncode)
