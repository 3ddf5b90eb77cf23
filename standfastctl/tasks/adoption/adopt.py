"""`standfastctl adopt`: Standfast's servers take the places of those that others installed.

Each machine records its old servers and its stage, so an interrupted command resumes when it is run
again, from any control node and in either direction.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial

from standfast.common.formats import few
from standfastctl import tasks
from standfastctl.cluster.adoption import match, obstacles
from standfastctl.cluster.adoption.found import Found, Server, State
from standfastctl.cluster.files.layout import DATA, PROGRAMS
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.model import AIDES, OFFSITE, Cluster
from standfastctl.cluster.plan.adoption import FINALIZE, OPEN, UNDER_WAY, Stage
from standfastctl.cluster.settings.protocol import PROTOCOL
from standfastctl.cluster.words import listed
from standfastctl.errors import RefusedError, UsageError
from standfastctl.request import Part
from standfastctl.tasks import waiting
from standfastctl.tasks.adoption import metadata, survey
from standfastctl.tasks.adoption.handover import Handover, modes
from standfastctl.tasks.adoption.metadata import Before
from standfastctl.tasks.adoption.on_machine import ASIDE
from standfastctl.tasks.deploy import OwnRoles, deploy
from standfastctl.tasks.reassignment.throttle import lift, rate_of
from standfastctl.tasks.roll import stage
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step

ACKS = (
    "A producer with acks=0 or acks=1 can lose records whenever a leader changes, as it will now."
)
BACK = (
    "The old servers run again, with every record. The topics keep their new replicas, and the "
    "settings that you changed since. Kafka deletes by their old retention again, read or not."
)
DONE = (Stage.TAKEN, Stage.COMPLETE, Stage.FINAL)


@dataclass
class Adopt(Operation):
    """Adopts the cluster; with `back` returns it; with `finalize` gives the way back up."""

    heading, doing = "adoption of", "an adoption"
    back: bool
    finalize: bool
    rate: str
    accept_differences: bool

    def __post_init__(self) -> None:
        if self.back and self.finalize:
            raise UsageError("--back or --finalize, not both")
        self.limit = rate_of(self.rate)

    def plan(self, run: Run) -> Plan:
        states = survey.states(run.cluster)
        there = {state.stage for state in states.values()}
        if not self.back:
            _refuse_older(states)
        if not self.finalize and Stage.FINAL in there:
            if self.back:
                raise RefusedError("the adoption was finalized, and there is no way back", "")
            return Plan(preview=["nothing to adopt: that is done; next: standfastctl status"])
        if self.finalize:
            return _finalize(run, there)
        if there == {Stage.NONE} and (self.back or any(of.deployed for of in states.values())):
            return Plan(preview=["no adoption has begun or is due; next: standfastctl status"])
        work = Adoption(run, states, self.limit, self.accept_differences)
        if self.back:
            return work.back()
        if there - {Stage.NONE} == {Stage.COMPLETE}:
            return Plan(preview=[OPEN, f"next: {FINALIZE}"])
        return work.forth()


def _refuse_older(states: Mapping[str, State]) -> None:
    """Refuse a machine that is back in a state which the others have left for good."""
    there = {state.stage for state in states.values()}
    for name, state in states.items():
        behind = state.stage in UNDER_WAY and Stage.FINAL in there
        if behind or (state.running and there & {Stage.COMPLETE, Stage.FINAL}):
            what = f"{name} is as it was before the adoption ended: is it back from a snapshot?"
            raise RefusedError(what, f"boot a fresh machine there; standfastctl replace {name}")


def _finalize(run: Run, there: set[str]) -> Plan:
    if there == {Stage.NONE} or there.intersection(UNDER_WAY):
        raise RefusedError("the adoption is not complete", "standfastctl adopt")
    cluster = run.cluster
    survey.refuse(match.of_sections(replace(cluster, firewall=None)))
    if Stage.FINAL not in there:
        survey.refuse(map(str, health.whole(survey.topics(cluster))))
    steps = [
        Step("give the way back up", partial(_mark, cluster, Stage.FINAL)),
        Step("deploy and roll the inventory", partial(stage.bring, run, cluster)),
    ]
    pinned = PROTOCOL in cluster.kafka.settings
    what = f"The brokers {'keep the old' if pinned else 'speak the newest'} protocol."
    done = "the adoption is final: you may delete the old installation; next: standfastctl status"
    return Plan(steps, [f"The old servers can never run again. {what}"], Question(), [done])


def _mark(cluster: Cluster, to: Stage) -> None:
    survey.everywhere(cluster, "mark", stage=to)


class Adoption:
    """`states` are the machines' when the command began. `rate` is in bytes a second."""

    def __init__(self, run: Run, states: Mapping[str, State], rate: int, accepted: bool) -> None:
        self.run, self.states, self.rate, self.accepted = run, states, rate, accepted
        self.cluster = replace(run.cluster, adopting=True)
        self.machines = {name: Handover(run, name, rate) for name in states}
        kept = survey.everywhere(self.cluster, "before").values()
        self.before: Before | None = next(filter(None, kept), None)

    def forth(self) -> Plan:
        cluster, found = self.cluster, None
        survey.refuse(match.of_sections(cluster))
        servers = {name: of.recorded for name, of in self.states.items() if of.recorded}
        if self.before:
            protocol = match.of_protocol(cluster, self.before["protocol"])
            survey.refuse([*match.of_servers(cluster, servers), *protocol])
        else:
            found = survey.survey(cluster)
            servers = {
                name: {kind: one for kind, of in machine.servers.items() for one in of}
                for name, machine in found.machines.items()
            }
            survey.refuse(obstacles.of_brokers(cluster, found))
            unlike = [*match.of_servers(cluster, servers), *match.of_ports(cluster, found)]
            unlike += match.of_protocol(cluster, found.protocol)
            unlike += match.of_topics(cluster, found.topics)
            survey.refuse([*unlike, *map(str, health.whole(found.topics))])
        sets, roles = tasks.rendered(cluster), OwnRoles(cluster, cluster.nodes)
        left = [name for name, of in self.states.items() if of.stage not in DONE]
        # A fresh machine has no old servers: as one that is half-way, it only has to start ours.
        first = [n for n in left if self.states[n].stage == Stage.CHANGING or n not in servers]
        rest = self.leader_last([name for name in left if name not in first])

        def take(name: str) -> None:
            self.machines[name].take(sets[name])
            if name not in first:  # else more hosts may be down
                self.compare()
                self.know_topics()
            survey.call(cluster, name, "mark", stage=Stage.TAKEN)

        install = partial(deploy, cluster, quiet=True, part=Part.FILES)
        steps = [
            _step("record the old servers, the ids and the offsets", partial(self.record, found)),
            _step("install Standfast beside the old servers", install),
            *self.revival(),
            _step("pin each topic's settings", self.pin),
            *(_step(f"take {name} over", partial(take, name)) for name in first),
            _step("give every topic three replicas, then min ISR 2", self.make_safe),
            *(_step(f"take {name} over", partial(take, name)) for name in rest),
            _step("start the guardians, the probes and the consumers", self.complete),
            *roles.steps(),
        ]
        preview = [_fate(name, servers[name]) for name in left if name in servers]
        if found and (few_replicas := health.partitions(found.topics, lambda _, p: len(p.isr) < 3)):
            preview.append(f"replicas are added to {few(few_replicas)}")
        done = [OPEN, f"next: standfastctl verify; {FINALIZE}"]
        return Plan(steps, [*preview, ACKS], Question(), done)

    def back(self) -> Plan:
        forget = _step("remove the machines' records", self.forget)
        done = [f"the old installation runs; Standfast's programs lie unused in {PROGRAMS}"]
        if not (before := self.before):
            return Plan([forget], done=done)
        changed = [name for name, of in self.states.items() if of.stage != Stage.RECORDED]
        if fresh := [n for n in changed if not (self.states[n].recorded or self.states[n].running)]:
            what = f"{listed(fresh)} never had the old installation"
            raise RefusedError(what, "standfastctl adopt, and then standfastctl adopt --finalize")
        changed = [name for name in changed if self.states[name].recorded]
        first = [name for name in changed if self.states[name].stage == Stage.CHANGING]
        order = [*first, *self.leader_last([name for name in changed if name not in first])]

        def give_back(name: str) -> None:
            self.machines[name].give_back(metadata.compacted(self.cluster))

        steps = [
            _step("stop the guardians, the probes and the consumers", self.stop_aides),
            *self.revival(),
            _step("let the brokers decide again", partial(metadata.release, self.cluster, before)),
            *(_step(f"give {name} back", partial(give_back, name)) for name in order),
            _step("restore the topics' settings", partial(self.restore, before)),
            forget,
        ]
        return Plan(steps, [BACK, ACKS], Question(), done)

    def leader_last(self, names: list[str]) -> list[str]:
        serving = modes(self.cluster)
        return sorted(names, key=lambda name: serving.get(name) == "leader")

    def revival(self) -> list[Step]:
        """Return the step that starts old servers which a boot or a crash has left stopped."""
        down = {
            name: of.whole
            for name, of in self.states.items()
            if of.stage == Stage.RECORDED and of.recorded.keys() - of.running
        }

        empty = [name for name in down if not self.states[name].has_tree]

        def revive() -> None:
            for name in (name for name in down if name not in empty):
                survey.call(self.cluster, name, "start", kind="zookeeper")
            for name in empty:
                self.machines[name].start_empty_voter(empty)
            for name in sorted(down, key=lambda name: not down[name]):
                self.machines[name].start_old_broker(has_all=down[name])

        return [_step(f"start the old servers on {listed(down)} again", revive)] * bool(down)

    def record(self, found: Found | None) -> None:
        """`before` comes last: once any machine has it, one without a record is a fresh one."""
        for name, state in self.states.items():
            if state.stage in (Stage.NONE, Stage.RECORDED):  # a disk may have been mounted since
                is_fresh = self.before and not (state.stage or state.running)
                to = Stage.CHANGING if is_fresh else Stage.RECORDED
                survey.call(self.cluster, name, "record", stage=to)
        if found:
            self.before = metadata.remember(self.cluster, found)
        assert self.before
        metadata.keep(self.cluster, self.before)

    def pin(self) -> None:
        waiting.until(self.unready, self.run.wait, "the cluster")
        self.know_topics()
        metadata.pin(self.cluster, min_isr=False)

    def know_topics(self) -> None:
        """An old broker may have created a topic meanwhile, by its own defaults."""
        survey.refuse(match.of_topics(self.cluster, survey.topics(self.cluster)))

    def unready(self) -> str:
        try:
            survey.topics(self.cluster)
        except OSError as error:
            return str(error)
        return "" if "leader" in modes(self.cluster).values() else "ZooKeeper has no leader"

    def make_safe(self) -> None:
        metadata.replicate(self.run, self.rate)
        metadata.pin(self.cluster, min_isr=True)

    def compare(self) -> None:
        assert self.before
        metadata.same(self.run, self.before, self.accepted)

    def complete(self) -> None:
        self.compare()
        metadata.drop_overrides(self.cluster)
        deploy(self.cluster, quiet=True, staging=True)
        _mark(self.cluster, Stage.COMPLETE)

    def stop_aides(self) -> None:
        """A guardian or a probe would take an old server for a fault."""
        for name, state in self.states.items():
            if state.stage == Stage.COMPLETE:
                survey.call(self.cluster, name, "mark", stage=Stage.TAKEN)
        services = ["alert", *AIDES, OFFSITE, *self.cluster.consumers, "topics"]
        survey.everywhere(self.cluster, "retire", services=services)

    def restore(self, before: Before) -> None:
        lift(self.cluster)
        self.compare()
        metadata.delete(self.cluster, "/standfast")  # a later adoption begins without stamps
        metadata.unpin(self.cluster, before)

    def forget(self) -> None:
        survey.everywhere(self.cluster, "forget")


def _step(title: str, work: Callable[[], None]) -> Step:
    def take() -> None:
        print(title, flush=True)
        work()

    return Step(title, take)


def _fate(name: str, servers: Mapping[str, Server]) -> str:
    """Say what becomes of a machine's old servers."""
    files = [one for of in servers.values() for one in (of.config, of.unit) if one]
    said = f"{name}: {listed(files)} get the suffix {ASIDE}"
    if not (broker := servers.get("kafka")):
        return said
    if list(broker.folders) == [DATA]:
        return said
    if broker.moves:
        return f"{said}; the log moves from {broker.folders[0]} to {DATA}"
    return f"{said}; {DATA} is filled from the other brokers, and {listed(broker.folders)} stays"
