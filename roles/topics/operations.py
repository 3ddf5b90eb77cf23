"""Make the cluster's topics what the list says."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator

from pyinfra import host, inventory, logger
from pyinfra.api import FunctionCommand, StringCommand, operation
from pyinfra.api.host import Host
from pyinfra.api.state import State

import roles
from roles.sets.facts import read
from roles.topics.facts import differences
from standfastctl.cluster.files.layout import TOPICS
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.plan import consent
from standfastctl.cluster.plan.deployed import removed
from standfastctl.cluster.plan.left_alone import SURPLUS
from standfastctl.cluster.plan.producers import PARTITIONER
from standfastctl.connect import allow, cluster

ANSWER = 180  # seconds for brokers that have just started to describe the topics, or to change them


@operation()
def apply(tool: str, wanted: FileSet) -> Iterator[str | FunctionCommand]:
    """Create missing topics, alter settings, remove those that the inventory dropped, add
    partitions, give applications their rights, and remove the surplus ones that ALLOW names.

    What cannot be changed so fails with a sentence. Nobody can see which password Kafka has, so all
    passwords are set whenever the files are new.
    """
    machines = {one.name: seen for one in inventory.get_group("kafka") if (seen := read(one))}
    here = machines[host.name].sets.get(wanted.service) if host.name in machines else None
    known = not wanted.secrets or (here and here.current == wanted.fingerprint)
    unset = [word for pair in removed(cluster(), machines) for word in ("--unset", *pair)]
    names = [one.removeprefix(SURPLUS) for one in allow.allowed() if one.startswith(SURPLUS)]
    surplus = [f"--surplus={name}" for name in sorted(names)]
    rekey = [
        f"--rekey={one.removeprefix(PARTITIONER)}"
        for one in sorted(allow.allowed())
        if one.startswith(PARTITIONER)
    ]
    if known and not (unset or surplus or rekey) and differences(host) == "[]":
        host.noop("the topics are as listed")
        return
    without = [f"--without={broker}" for broker in sorted(cluster().dead_brokers)]
    command = shlex.join([tool, "topics", TOPICS, *unset, *surplus, *rekey, *without])
    yield FunctionCommand(consented, (command, machines), {})
    yield f"{command} --deadline={ANSWER} --apply"


def consented(state: State, host: Host, command: str, machines: consent.Machines) -> bool:
    """Whether ALLOW covers what `command --apply` would delete. The check at the deploy's start is
    not enough: Kafka may have been down then, or this host bare.
    """
    silent = f"Kafka did not describe the topics within {ANSWER} s: standfastctl status"
    ask = roles.until(f"{command} --check 2>/dev/null | grep .", ANSWER, silent)
    answered, output = host.run_shell_command(StringCommand(ask), _sudo=True)
    if not answered:
        logger.error(f"[{host.name}] {output.stderr}")
        return False
    changes = json.loads(output.stdout)
    if text := allow.missing(consent.of_topics(cluster(), machines, changes)):
        logger.error(f"[{host.name}] refused, and no topic was changed:{text}")
        return False
    for change in changes:
        if change["kind"] in ("surplus", "revoke"):
            logger.warning(f"{change['what']}: removing that")
    return True
