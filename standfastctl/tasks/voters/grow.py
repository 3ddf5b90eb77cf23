"""`move-voter` on KRaft: the quorum gets the inventory's new voters, one at a time.

Each turn reads from the machines how far it has come, so an interrupted command resumes.
"""

from __future__ import annotations

import time
from collections.abc import Mapping, Sequence
from functools import partial

from standfast.supervision import turns
from standfastctl import connect, resume, tasks
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import CONTROLLER, Cluster
from standfastctl.cluster.observed.seen import SetSeen, Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.recovery.under_way import last_stand
from standfastctl.cluster.roll.commands import restart
from standfastctl.cluster.voters.between import voters_of, with_voters
from standfastctl.cluster.voters.growth import Growth, following, growth, newcomer, obstacle
from standfastctl.cluster.voters.steps import Voters
from standfastctl.errors import CommandError, RefusedError
from standfastctl.queries import ask
from standfastctl.request import Part
from standfastctl.tasks import waiting
from standfastctl.tasks.deploy import OwnRoles, deploy
from standfastctl.tasks.recovery.rejoin import IN_SYNC
from standfastctl.tasks.roll.roll import roll_out
from standfastctl.tasks.roll.step import SERVERS
from standfastctl.tasks.runner import Plan, Question, Run, Step
from standfastctl.tasks.voters.before import NOTHING, table_of

SETTLES = 30.0  # seconds for the cluster to be healthy between two steps


def plan(run: Run) -> Plan:
    """Return the plan that adds the inventory's new voters. Raises RefusedError."""
    cluster, seen = run.cluster, look(run.cluster)
    if not (found := growth(cluster, seen)):
        if silent := [name for name in cluster.voters if seen.silence(name)]:
            why = f"the voter list on {silent[0]} is unknown: {seen.silence(silent[0])}"
            raise RefusedError(why, "standfastctl status")
        return Plan(preview=[NOTHING])
    if refused := obstacle(cluster, found, seen):
        raise refused
    ahead = [voters_of(found.step)]
    for voter in sorted(voters_of(cluster) - ahead[0]):
        ahead.append(ahead[-1] | {voter})
    known = {number for number, _ in _before(found)}
    new = [name for name, voter in cluster.voters.items() if voter.voter_id not in known]
    return Plan(
        [
            Step("add the voters, one at a time", partial(grow, run)),
            *OwnRoles(cluster, new).steps(),
        ],
        [
            following(cluster, found, seen).what,
            table_of(cluster, [_before(found)], ahead),
            "each step restarts the brokers and the controllers; none can be undone",
        ],
        Question(),
        ["next: standfastctl verify"],
    )


def look(cluster: Cluster) -> Snapshot:
    """Take a snapshot of the machines and the servers."""
    return snapshot(ask.everything(cluster, tasks.rendered(cluster), SERVERS, disks=False))


def grow(run: Run) -> None:
    """Take the steps that are left. Raises CommandError."""
    began, taken = time.monotonic(), None
    while True:
        for _ in turns(SETTLES, waiting.POLL_SECONDS):
            found = growth(run.cluster, seen := look(run.cluster))
            if not (refused := found and obstacle(run.cluster, found, seen)):
                break
        if not found:
            break
        if not refused and found.step == taken:
            refused = RefusedError(
                "a controller still has an earlier voter list", "standfastctl plan"
            )
        if refused:
            raise CommandError(
                f"stopped: {refused}", f"{refused.next}; then {resume.command()} resumes"
            )
        take(run, found, seen)
        taken = found.step
    run.console.print(f"the voters are the inventory's ({time.monotonic() - began:.0f} s)")


def take(run: Run, found: Growth, seen: Snapshot) -> None:
    """Make the step's list live on every machine. Raises CommandError."""
    console, lock = run.console, run.lock
    step, sets = found.step, tasks.rendered(found.step)
    name = newcomer(step).name
    own = seen.machines[name].set_of(CONTROLLER) if name in seen.machines else SetSeen()
    console.print(f"{len(step.voters)} voters: staging their list on every machine", style="bold")
    lock.keep()
    deploy(step, quiet=True, part=Part.BROKERS)
    if found.outdated:
        _release(found, seen, sets)
    if not own.current:
        # Brokers, gates and guardians find the active controller only in their own lists.
        console.print(f"the brokers learn of {name} before it can be elected", style="bold")
        rest = with_voters(step, _before(found), {})
        theirs = {machine: sets[machine] for machine in rest.nodes}
        roll_out(run, rest, lambda due: due.service != CONTROLLER, theirs)
    if not own.good:
        console.print(f"{name}: starting its controller, which copies the metadata", style="bold")
        lock.keep()
        deploy(step, only=[name], quiet=True, part=Part.SERVICES)
    console.print(f"the controllers restart with {len(step.voters)} voters", style="bold")
    roll_out(run, step, sets=sets)


def _release(found: Growth, seen: Snapshot, sets: Mapping[str, Sequence[FileSet]]) -> None:
    """Start the servers that an outdated list keeps down, and wait until a last stand that they
    caused is over: no roll runs during one. Raises OSError.
    """
    for name in found.outdated:
        for one in (one for one in sets[name] if one.service in (CONTROLLER, "kafka")):
            if one.unit and seen.machines[name].is_down(one.unit):
                connect.run(found.step, name, restart(one.service, one.unit, one.fingerprint))
    waiting.until(
        lambda: "replicas are not in sync yet" if last_stand(look(found.step)) else "",
        IN_SYNC,
        "the last stand to end",
    )


def _before(found: Growth) -> Voters:
    """The step's voters without its newcomer."""
    return frozenset(v for v in voters_of(found.step) if v[0] != found.step.joining)
