"""The demo: a lab from nothing, a stream, and everything in turn killed under it.

Exits with 0 only where nothing is missing, nothing is twice, all that was killed came back, and
the control without a spool lost records.
Exits with 3 if all of that holds but a pause was longer than its target.
"""

from __future__ import annotations

import argparse
import os
import signal
import sys
import time
from pathlib import Path

from standfastctl import connect, project
from standfastctl.cluster.model import Cluster
from standfastctl.drills import closing, demo_setup, fab, hosts, monitor, power
from standfastctl.drills.demo_setup import FOLDER, Failed
from standfastctl.drills.judge.ladder import SLOW
from standfastctl.drills.outside import outside
from standfastctl.drills.result import Result
from standfastctl.drills.screen import Screen
from standfastctl.drills.spool.last_step import LastStep, Outcome
from standfastctl.drills.spool.remote import producer_of
from standfastctl.drills.stream import Stream
from standfastctl.drills.wait import LONG, Overdue, now, wait_until
from standfastctl.drills.watch import Watch
from standfastctl.errors import RefusedError, ending
from standfastctl.lab import network, require
from standfastctl.lab.machine import Lab, LabError
from standfastctl.paths import INSTALLED, PROJECT
from standfastctl.tasks.monitoring import page

TOPIC = "trades"
RATE = 150.0  # records a second: what two cores carry with three brokers that flush each record
STEADY = 600  # records between one fault and the next, so that each is seen apart


def main(arguments: list[str] | None = None) -> int:
    """Run the demo, or take its lab away; return the exit code."""
    parser = argparse.ArgumentParser(prog="standfastctl demo", description=__doc__)
    parser.add_argument("--down", action="store_true", help="take the lab away")
    down = parser.parse_args(arguments).down
    with ending("demo"):
        if INSTALLED and not os.environ.get(project.INVENTORY):
            require.linux_and_root()
            demo_setup.restart_in(demo_setup.folder(Path.cwd()), ["--down"] if down else [])
        cluster = connect.cluster()
        if not cluster.is_lab:
            what = "is no lab, and the demo kills what it runs on: name no inventory"
            connect.die(f"{cluster.path.name}: {what}", code=2)
        require.linux_and_root()
        lab = Lab.load(cluster.path)
        if down:
            lab.down()
            print(f"The lab is down. Archives and logs stay in {PROJECT / 'build'}.")
            return 0
        demo_setup.install_tools()
        if network.exists(lab.plan.title) and not (lab.plan.folder / "base").exists():
            what = f"the lab {lab.plan.name} is up, and belongs to another folder"
            raise RefusedError(f"{what}: run the demo there, or take it away with `demo --down`")
        return _run(cluster)


def _run(cluster: Cluster) -> int:
    os.environ.update(fab.environment(cluster.path))
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    FOLDER.mkdir(parents=True, exist_ok=True)
    screen = Screen()
    try:
        demo_setup.build(screen)
        connect.begin("demo on", may_be_new=True)
        demo_setup.deploy(screen, cluster)
    except Failed as error:
        connect.die(str(error))
    except KeyboardInterrupt:
        connect.die("interrupted; nothing was killed, and the same command resumes", code=130)
    return Demo(cluster, screen).run()


class Demo:
    """The stream, and what befalls it."""

    def __init__(self, cluster: Cluster, screen: Screen) -> None:
        self.cluster, self.screen = cluster, screen
        self.lab = Lab.load(cluster.path)
        folder = FOLDER / time.strftime("%Y%m%d-%H%M%S")
        self.stream = Stream(cluster, folder, topic=TOPIC, rate=RATE, name="demo")
        self.killed: list[str] = []  # machines that are off by our hand
        self.began = time.time()
        self.struck = 0  # when the last machine was killed (Unix ms)
        names = list(self.stream.collectors)
        self.watch = Watch(cluster, self.lab, self.stream.seen, names, TOPIC)
        self.collector = names[0]
        producer = producer_of(cluster, TOPIC)
        self.last_step = LastStep(self.lab, self.stream, producer) if producer else None
        self.outcome: Outcome | None = None

    def run(self) -> int:
        """Run the story and the verification, and print the tables. Returns the exit code."""
        try:
            result = self.story()
            verified = closing.verify(self.screen)
            address = page.write(self.cluster, self.began)
        except KeyboardInterrupt:
            return self.leave_whole("interrupted", 130)
        except (Failed, Overdue, LabError, OSError) as error:
            return self.leave_whole(str(error), 1)
        self.screen.console.print(closing.closing_table(result, verified))
        problems = result.problems()
        if self.outcome:
            self.screen.console.print(closing.spool_table(self.outcome))
            problems += self.outcome.problems()
        self.screen.console.print(closing.ladder_table(result))
        for problem in problems:
            self.screen.say(problem, "bold red")
        if slow := closing.missed(result):
            self.screen.say(f"slower than the target on this machine: {'; '.join(slow)}", "yellow")
        # Do not wrap the commands: they must be copyable from a narrow terminal too.
        self.screen.console.print(closing.try_next(self.cluster, address), soft_wrap=True)
        return 1 if problems or not verified else SLOW if slow else 0

    def story(self) -> Result:
        """Start the stream, do every fault, stop the stream, and return the result."""
        say = self.screen.say
        self.watch.start()
        with self.screen.showing(self.cluster, self.stream, self.watch):
            self.stream.start()
            self.stream.healthy()
            say(f"a feed sends {RATE:.0f} trades a second to the topic {TOPIC}")
            self.steadily()
            self.kill_consumer()
            self.steadily()
            self.kill_broker()
            self.steadily()
            self.climb()
            if self.last_step:
                say("the relay sends what it spooled: is each of those records in every sink?")
                self.outcome = self.last_step.outcome()
            say("the feed stops: is every record that was acknowledged in every sink?")
            if not self.stream.stop():
                raise Failed(f"the feed did not end well: see {self.stream.folder / 'feed.log'}")
            self.watch.stop()
            return self.stream.result()

    def steadily(self) -> None:
        """Let the stream run for a while, so that one fault's pause is not the next one's."""
        target = self.stream.acknowledged + STEADY
        wait_until(
            lambda: self.stream.acknowledged >= target, LONG, f"{STEADY} records to be acknowledged"
        )

    def kill_consumer(self) -> None:
        """kill -9 of a collector that holds partitions."""
        held = self.stream.seen.holders(self.collector, TOPIC)
        host = max(held, key=lambda name: len(held[name]))
        self.screen.say(
            f"kill -9: the consumer {self.collector} on {host}, which reads partitions "
            f"{' and '.join(map(str, held[host]))}",
            "bold yellow",
        )
        self.kill(host, f"consumer-{self.collector}.service", "consumer's kill -9")
        self.screen.say(f"systemd restarted it; it reads on ({self.felt()})", "green")

    def kill_broker(self) -> None:
        """kill -9 of the broker on the controller's machine."""
        host = self.controller()
        self.screen.say(f"kill -9: the broker on {host}, the controller's machine", "bold yellow")
        self.kill(host, "kafka.service", "broker's kill -9")
        self.screen.say(f"it is back, every replica in sync again ({self.felt()})", "green")

    def climb(self) -> None:
        """Kill two hosts in turn, cut the power of the third and of the producer, and boot all."""
        host = self.controller()
        self.die(host, f"{host} dies: its cable first, then every process at once. It says nothing")
        self.lives_on("machine's silent death (the controller)", "the others lead every partition")
        self.seen_as("degraded")
        left = [name for name in self.cluster.hosts if name not in self.killed]
        second = wait_until(self.stream.seen.controller, LONG, "the cluster to have a controller")
        host, last = sorted(left, key=lambda name: name != second)
        self.die(host, f"{host} dies as well. Nothing may be written now: {last} is alone")
        self.lives_on("second machine's silent death", f"{last}'s guardian lets it write alone")
        self.seen_as("last stand")
        if step := self.last_step:
            step.start()
            self.screen.say(
                f"{step.host} produces through its relay, and a control without a spool"
            )
        self.screen.say(f"the power of {last} is cut, with all three off now", "bold yellow")
        self.killed.append(last)
        with outside():
            self.lab.cut(last)
        self.screen.say("nobody is left. What was acknowledged lies on the disks", "yellow")
        if step:
            self.cut_producer(step)
        self.seen_as("down")
        self.power_on()
        self.seen_as("full")

    def cut_producer(self, step: LastStep) -> None:
        """With no host up, let the applications go on, cut their machine's power, and boot it."""
        say = self.screen.say
        self.killed.append(step.host)
        spooled = step.cut()
        say(f"{step.host} spooled {spooled:,} more records, then its power was cut", "bold yellow")
        step.boot(say)
        self.killed.remove(step.host)
        say(f"{step.host} is back: its relay takes records with no broker to reach", "green")

    def seen_as(self, state: str) -> None:
        """Stay on a rung until the monitor has seen it."""
        if self.cluster.monitors:
            monitor.shows(self.cluster, state)
            self.screen.say(f"the page says: {state}")

    def die(self, host: str, words: str) -> None:
        """Say `words`, and kill the machine silently."""
        self.screen.say(words, "bold yellow")
        self.struck = now()
        self.killed.append(host)
        with outside():
            self.lab.kill(host)

    def lives_on(self, name: str, words: str) -> None:
        """Wait until the stream goes on, and note what the fault cost it."""
        with self.stream.fault(name, self.struck):
            self.stream.flows()
            self.screen.say(f"{words}: the stream goes on", "green")
            self.stream.caught_up()
        # Every partition stores once more, or the next fault's pause would count for this one too.
        self.stream.flows()
        self.stream.caught_up()
        self.screen.say(f"and what is left reads on ({self.felt()})", "green")

    def power_on(self) -> None:
        """Switch every machine on. The pause counts from when sshd answers."""
        self.screen.say("all three are switched on again", "bold yellow")

        at = power.boot(self.lab, self.killed, self.screen.say)
        with self.stream.fault("all three powered on again, after sshd answers", at, since=True):
            self.stream.flows()
            self.screen.say("the stream goes on", "green")
        self.stream.healthy()
        self.stream.restored()
        self.killed.clear()
        self.screen.say("every replica is in sync again, and min ISR is what it was", "green")

    def kill(self, host: str, unit: str, name: str) -> None:
        """kill -9 of a service, and wait until all is well again."""
        before = hosts.unit(self.cluster, host, unit).pid
        with self.stream.fault(name):
            hosts.signal(self.cluster, host, unit)
            hosts.restarted(self.cluster, host, unit, before)
            self.stream.healthy()

    def controller(self) -> str:
        """Return the host of Kafka's controller, which is moved there if a witness has it."""
        seen, what = self.stream.seen, "the cluster to have a controller"
        if wait_until(seen.controller, LONG, what) in self.cluster.witnesses:
            self.screen.say("a witness has the active controller: it hands over to a host")
            seen.voters.lead_on_a_host()
        return wait_until(seen.controller, LONG, what)

    def felt(self) -> str:
        """Return a phrase: how long acknowledgements paused at the last fault."""
        pause = self.stream.faults[-1].acknowledged
        return f"acknowledgements paused for {pause.worst:.1f} s at most"

    def leave_whole(self, why: str, code: int) -> int:
        """Stop the feed, switch on what was killed, and say how things stand. Returns `code`."""
        say = self.screen.say
        say(f"{why}", "bold red")
        try:
            self.watch.stop()
            for host in self.killed:
                say(f"switching {host} on again")
            power.boot(self.lab, self.killed, say)
            if self.last_step:
                self.last_step.end()
            self.stream.stop()
            say("the feed is stopped")
            if self.stream.faults or self.killed:
                self.stream.whole()
            say(f"the cluster is whole: {self.stream.acknowledged:,} records were acknowledged")
        except (KeyboardInterrupt, Overdue, LabError, OSError) as error:
            say(str(error) or "interrupted again", "bold red")
            say("the lab is not whole: the demo brings it back, `demo --down` takes it away")
        return code


if __name__ == "__main__":
    sys.exit(main())
