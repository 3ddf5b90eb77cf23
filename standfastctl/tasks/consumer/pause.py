"""`standfastctl consumer pause` and `resume`. A note in Kafka decides, and the hosts follow it."""

from __future__ import annotations

import time
from dataclasses import replace
from functools import partial

from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.roll import holds
from standfastctl.cluster.words import listed
from standfastctl.tasks import lock
from standfastctl.tasks.consumer.base import ConsumerOperation
from standfastctl.tasks.runner import Plan, Question, Run, Step


class Pause(ConsumerOperation):
    """Stops a consumer's reading on every host, until it is resumed."""

    heading, doing = "a pause of a consumer of", "a pause of a consumer"

    def plan(self, run: Run) -> Plan:
        (control, hosts), name, steps = self.observe(run), self.name, []
        self.require_versions(hosts)
        preview, question = self.unreached(run, hosts), None
        if control.paused_by:
            preview.append("{}; next: {}".format(*holds.paused(name, control)))
        else:
            control = replace(control, paused_by=lock.operator(), paused_at=int(time.time()))
            steps.append(Step(f"note that {name} is paused", partial(self.note, run, control)))
            topics = run.cluster.consumers[name].topics
            if by_age := [of for of in topics if not run.cluster.topics[of].wait_for_readers]:
                lost = f"retention deletes the old records of {listed(by_age)} unread"
                preview.append(f"{lost}, because of wait_for_readers: false")
                question = Question(f"Pause {name}?")
        # A process that is starting may have read the note just before it changed.
        if steps or any(holds.may_read(machine, name) for machine in hosts.values()):
            steps.append(Step(f"stop {name} on {listed(hosts)}", partial(self.hold, run, hosts)))
        done = [f"{name} is paused", f"next: standfastctl consumer resume {name}"]
        return Plan(steps, preview, question, done)


class Resume(ConsumerOperation):
    """Lets a paused consumer go on from its committed offsets."""

    heading, doing = "a resume of a consumer of", "a resume of a consumer"

    def plan(self, run: Run) -> Plan:
        (control, hosts), name = self.observe(run), self.name
        if not control.paused_by:
            return Plan(preview=[f"{name} is not paused"])

        def goes_on(machine: MachineSeen) -> bool:
            return not holds.status_line(machine, name).startswith(f"{holds.ON_HOLD}: paused")

        note = partial(self.note, run, replace(control, paused_by="", paused_at=0))
        wait = partial(self.wait_for, run, list(hosts), "go on", goes_on)
        return Plan(
            [Step(f"note that {name} is resumed", note), Step(f"wait for {listed(hosts)}", wait)],
            [holds.paused(name, control)[0]],
            done=[f"{name} is resumed", "next: standfastctl status"],
        )
