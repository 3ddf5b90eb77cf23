"""`standfastctl move-voter`: the running ensemble gets the inventory's voters, one at a time.

Each step is an ordinary change: a deploy stages it, and a roll makes it live. Each turn looks at
the current voters, so an interrupted command resumes when it is run again.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping

from standfast.common.servers import questions
from standfastctl import connect, resume, tasks
from standfastctl.cluster import modes
from standfastctl.cluster.model import Cluster, Host, Voter
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.voters import between, commands
from standfastctl.cluster.voters.steps import Voters, members, steps
from standfastctl.errors import RefusedError
from standfastctl.queries import ask
from standfastctl.tasks import waiting
from standfastctl.tasks.deploy import OwnRoles, deploy
from standfastctl.tasks.roll.roll import Roll, roll_out
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step
from standfastctl.tasks.voters import grow
from standfastctl.tasks.voters.before import NOTHING, refusal, table_of

ANSWER = 2.0  # seconds for a voter's answer
LEADS = 60.0  # seconds for another voter to lead
STOP = 180.0  # seconds for a machine's services to end


class MoveVoter(Operation):
    """Brings the quorum to the inventory's voters."""

    heading, doing = "voters of", "a move of voters"

    def plan(self, run: Run) -> Plan:
        cluster = run.cluster
        if modes.of(cluster).static:
            return grow.plan(run)
        wanted, running = between.voters_of(cluster), look(cluster)
        if not (ahead := _ahead(running, wanted)):
            return Plan(preview=[NOTHING])
        names = named(cluster, frozenset().union(*running))
        everybody = between.with_voters(cluster, wanted.union(*running), names)
        if refused := refusal(cluster, everybody, running):
            raise refused
        if not run.dry:
            run.lock.require(everybody)

        def move() -> None:
            if look(cluster) != running:  # the question may have been open for long
                raise RefusedError(
                    "the voters changed since the steps were shown", resume.command()
                )
            if refused := refusal(cluster, everybody, running):
                raise refused
            Move(run, everybody, names).take_all()

        def tell() -> None:
            run.console.print("the brokers and all others learn of it by a roll")
            # If it stops, move-voter would find nothing to move.
            roll_out(run, again=f"standfastctl roll{resume.flags(resume.kept('wait'))}")

        known = {address for _, address in frozenset.intersection(*running)}
        new = [name for name, voter in cluster.voters.items() if voter.address not in known]
        return Plan(
            [
                Step("change the voters, one at a time", move),
                Step("roll the other services", tell),
                *OwnRoles(cluster, new).steps(),
            ],
            [table_of(everybody, running, ahead)],
            Question(),
        )


def _ahead(running: Collection[Voters], wanted: Voters) -> list[Voters]:
    if isinstance(found := steps(running, wanted), RefusedError):
        raise found
    return found


def look(cluster: Cluster) -> set[Voters]:
    """Return the voter lists that the serving voters run with, also outside the inventory."""
    port = cluster.ports.zookeeper
    asked: dict[str, Voters] = {}
    new = {node.address for node in cluster.nodes.values()}
    while new:
        found = questions.each(_members, {at: f"{at}:{port}" for at in new}, ANSWER)
        asked |= {at: found.get(at, frozenset()) for at in new}
        new = {at for of in asked.values() for _, at in of} - set(asked)
    return {of for of in asked.values() if of}


def _members(address: str, timeout: float) -> Voters:
    return members(questions.zookeeper_answer(address, "conf", timeout).splitlines())


def named(cluster: Cluster, voters: Voters) -> dict[str, str]:
    """Return names, by address, for the voters that the inventory does not name. A host of the
    cluster resolves them; addresses that no host knows are left out.
    """
    known = {node.address for node in cluster.nodes.values()}
    found = {}
    for address in sorted(at for _, at in voters if at not in known):
        for name in cluster.hosts:
            try:
                found[address] = connect.run(cluster, name, f"getent hosts {address}").split()[1]
                break
            except OSError, IndexError:
                continue
    return found


class Move:
    """Takes the steps of a move. `everybody` is the cluster with both old and new voters."""

    def __init__(self, run: Run, everybody: Cluster, names: Mapping[str, str]) -> None:
        self.run, self.cluster, self.console = run, run.cluster, run.console
        self.everybody, self.names = everybody, names
        self.let_in = False  # whether firewalls still admit a voter that was stopped

    def take_all(self) -> None:
        """Take the steps one by one. Raises CommandError."""
        began, wanted = time.monotonic(), between.voters_of(self.cluster)
        while ahead := _ahead(running := look(self.cluster), wanted):
            self.take(running, ahead[0])
        self.console.print(f"the voters are the inventory's ({time.monotonic() - began:.0f} s)")
        if self.let_in:
            deploy(self.cluster)

    def take(self, running: Collection[Voters], voters: Voters) -> None:
        """Make all `voters` run with that list, and stop any other."""
        now = frozenset().union(*running)
        by_number = {v.voter_id: v for v in self.everybody.voters.values()}
        goes = [by_number[number] for number, _ in now - voters]
        comes = [by_number[number].name for number, _ in voters - now]
        what = f"{comes[0]} comes" if comes else f"{goes[0].name} goes" if goes else "goes on"
        self.console.print(f"{len(voters)} voters: {what}", style="bold")
        leaving = [voter.address for voter in goes]
        cluster = between.with_voters(self.cluster, voters, self.names, leaving)
        for number, _ in voters - frozenset.intersection(*running):
            self.begin_empty(by_number[number])
        deploy(cluster, relays=False)
        self.let_in = bool(self.cluster.firewall and (leaving or self.let_in))
        for voter in goes:
            self.lead_elsewhere(voter, cluster)
        sets, run = tasks.rendered(cluster), self.run
        roll = Voting(cluster, sets, lambda step: step.service == "zookeeper", run.wait, run.lock)
        roll.before_last = lambda: [self.retire(voter) for voter in goes]
        roll.complete()
        if not roll.done:
            roll.before_last()

    def begin_empty(self, voter: Voter) -> None:
        """Empty a joining voter's data, unless it serves already. Data from an earlier try would
        make its start gate take it for a voter that a last stand left out.
        """
        address = f"{voter.address}:{self.cluster.ports.zookeeper}"
        if not questions.each(_members, {"": address}, ANSWER).get(""):
            connect.run(self.everybody, voter.name, commands.empty(), STOP)

    def lead_elsewhere(self, voter: Voter, others: Cluster) -> None:
        """Move the lead off a leaving voter: voters that no longer count it cannot follow."""
        address = f"{voter.address}:{self.cluster.ports.zookeeper}"

        def leads() -> str:
            found = questions.each(questions.zookeeper_mode, {"": address}, ANSWER)
            return "it leads" if found.get("") == "leader" else ""

        if not leads():
            return

        def silent() -> str:
            """Return the complaint about the first other voter that is silent, or ""."""
            seen = snapshot(ask.everything(others, {}, ("voters",)))
            away = (f"{name}: {of.complaint}" for name, of in seen.voters.items() if of.complaint)
            return next(away, "")

        waiting.until(silent, LEADS, "all other voters to answer")
        self.console.print(f"{voter.name} leads: it is restarted, and another voter takes over")
        connect.run(self.everybody, voter.name, commands.AGAIN, STOP)
        waiting.until(leads, LEADS, f"another voter than {voter.name} to lead")

    def retire(self, voter: Voter) -> None:
        """Stop a voter for good, and put its data aside. A witness has nothing else to do."""
        name = voter.name
        stays = isinstance(voter, Host)
        units = self.everybody.units(name)
        connect.run(self.everybody, name, commands.empty(), STOP)
        gone = {"zookeeper": units["zookeeper"]} if stays else units
        connect.run(self.everybody, name, commands.retire(gone), STOP)
        rest = "" if stays else "; nothing of Standfast runs there any more"
        self.console.print(f"{name}: votes no more, its ZooKeeper data are put aside{rest}")


class Voting(Roll):
    """A roll of the voters only. `before_last` runs before the last voter, the leader, restarts;
    until then one voter still knows the old list.
    """

    task = "move-voter"
    over = "every voter has the new list"
    before_last: Callable[[], object]

    def take(self, step: Due) -> None:
        """Take a step as a roll does; before the last one, call `before_last`."""
        if self.count == 1:
            self.before_last()
        super().take(step)
