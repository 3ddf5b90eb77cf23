"""ZooKeeper: the ensemble's voters, on the hosts and on the witnesses."""

from __future__ import annotations

from pyinfra import host, inventory
from pyinfra.api import deploy
from pyinfra.api.exceptions import DeployError

import roles
from roles.sets.facts import read
from roles.sets.operations import activate
from roles.zookeeper.facts import Voter, VoterState, may_bootstrap
from roles.zookeeper.operations import bootstrap, myid
from standfastctl.cluster.files.layout import PROBE
from standfastctl.cluster.recovery.under_way import narrowed
from standfastctl.connect import cluster
from standfastctl.tasks.deploy import Part, part

WAIT = f"wait {PROBE} zookeeper --deadline 90"


@deploy("ZooKeeper's data")
def configure() -> None:
    """Write the voter's number. If no voter holds data, also write the file that lets this one
    begin empty.
    """
    seen = {h.name: roles.once(h, Voter) for h in inventory.get_group("node")}
    # A voter that is down for days may hold the data that all others lack.
    voters = {name: seen.pop(name, VoterState(has_data=True)) for name in cluster().voters}
    try:
        first = part() is Part.ALL and may_bootstrap(voters, others=seen)
    except ValueError as error:
        raise DeployError(f"zookeeper: {error}") from error
    myid(name="Write the voter's number", number=cluster().voters[host.name].zookeeper_id)
    if first:
        bootstrap(name="Let the ensemble begin empty: no voter holds data")


@deploy("Start ZooKeeper")
def start() -> None:
    # A new voter cannot serve in a narrowed ensemble before `fab replace` has rejoined it.
    seen = (read(one) for one in inventory.get_group("node"))
    waits = not narrowed(filter(None, seen))
    activate(
        name="Start ZooKeeper, and wait until it serves",
        sets=[roles.rendered()["zookeeper"]],
        waits={"zookeeper": f"{roles.program()} {WAIT}"} if waits else None,
    )
