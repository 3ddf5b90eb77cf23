"""`standfastctl add`: a machine that the inventory names becomes a broker, and gets its share."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from standfastctl import resume, tasks
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.reassignment import advice
from standfastctl.cluster.reassignment.spread import spread
from standfastctl.tasks.deploy import OwnRoles, deploy
from standfastctl.tasks.reassignment import guardians
from standfastctl.tasks.reassignment.movement import Movement, planner
from standfastctl.tasks.reassignment.screen import preview
from standfastctl.tasks.reassignment.throttle import rate_of
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step


@dataclass
class Add(Operation):
    """Adds `host`. `rate` is the throttle, as a size per second."""

    heading, doing = "add to", "an addition"
    host: str
    rate: str

    def cluster(self) -> Cluster:
        cluster = super().cluster()
        tasks.check_host(self.host, cluster.there(cluster.hosts))
        self.limit = rate_of(self.rate)
        return cluster

    def plan(self, run: Run) -> Plan:
        cluster, host = run.cluster, run.cluster.hosts[self.host]
        # A host that is down for days gets no replica: none could be filled, and none is missed.
        there = cluster.there(cluster.hosts).values()
        movement = Movement(cluster, run.console, planner(spread, there), self.limit)
        seen = movement.look()
        bare = host.broker_id not in seen.registry.brokers
        moves = movement.planned(movement.whole(but=host) if bare else seen)

        def tell_guardians() -> None:
            if guardians.findings(cluster, there):
                movement.whole()
                guardians.roll(run)

        return Plan(
            [
                # The other machines get files that name it; nothing restarts.
                *[Step(f"deploy to {host.name}", partial(deploy, cluster))] * bare,
                Step("restart the guardians that do not know every broker", tell_guardians),
                Step(f"move replicas to {host.name}", partial(movement.run, run.lock)),
                *OwnRoles(cluster, [host.name]).steps(),
            ],
            [
                *[f"{host.name} is not a broker yet: deploying to it first"] * bare,
                *preview(moves, movement.name, movement.rate),
                *advice.of_size(cluster.metadata, len(cluster.hosts), "standfastctl migrate"),
            ],
            Question() if bare or moves else None,
            [
                f"{host.name} holds its share; the other services learn of it by a roll",
                f"next: standfastctl plan{resume.flags(resume.kept('without'))}",
            ],
        )
