"""What `status` says of a consumer that is paused or rolled back. Pure."""

from __future__ import annotations

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Control, Snapshot
from standfastctl.cluster.roll import holds
from standfastctl.cluster.roll.rollback import kept
from standfastctl.cluster.status.explain import Cause
from standfastctl.cluster.words import listed


def paused(seen: Snapshot, name: str, unread: str) -> list[Cause]:
    """Return a note on the pause, and a fault if a host has not followed it."""
    what, do = holds.paused(name, seen.control(name))
    found = [Cause(what + unread, do, "full")]
    if still := [host for host, of in seen.machines.items() if holds.may_read(of, name)]:
        what = f"{name} is paused, but still runs on {listed(still)}"
        found.append(Cause(what, f"standfastctl consumer pause {name}"))
    return found


def rolled_back(cluster: Cluster, seen: Snapshot, name: str) -> list[Cause]:
    """Return a note while the deployed version is a rolled-back one, and the hosts left on it."""
    control = seen.control(name)
    found = [Cause(*of, "full") for of in holds.rolled_back({name: control}, seen.machines)]
    sets = {
        host: seen.machines[host].set_of(name) for host in cluster.hosts if host in seen.machines
    }
    left = [host for host, here in sets.items() if holds.running_version(here) in control.rejected]
    if not left:
        return found
    do = "deploy and roll a corrected version, or the earlier files"
    if any(_can_follow(seen, name, host, control) for host in left):
        do = f"standfastctl consumer rollback {name} --to={control.back_to}"
    if runs := [host for host in left if holds.may_read(seen.machines[host], name)]:
        return [Cause(f"{name} still runs a rolled-back version on {listed(runs)}", do), *found]
    covered = len(left) < len(sets) and name not in cluster.on_each_host
    what = f"{name} is on hold on {listed(left)}, where it has a rolled-back version"
    then = "; the others take over" * covered
    return [Cause(what + then, do, "full" if covered else "degraded"), *found]


def _can_follow(seen: Snapshot, name: str, host: str, control: Control) -> bool:
    machine = seen.machines[host]
    return control.back_to in kept(machine.set_of(name), control) or holds.may_read(machine, name)
