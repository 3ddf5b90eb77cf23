"""What a deploy would do, and what a roll would do after it; changes nothing.

Ends with 0: nothing to do, 2: something, 1: refused, or not everything could be asked.

--json prints one object (a key is there even where it is empty; "hosts" are names, a value that is
not set is null):

    {"cluster": "lab",
     "exit": 2,                                            the exit code
     "next": "standfastctl deploy, then …",                "" where there is nothing to do
     "install": ["kafka1"],                                never deployed to
     "files":   [{"hosts", "service", "file", "diff": ["@@ …", "+…"]}],        staged by a deploy
     "mends":   [{"hosts", "what"}],                       put right by a deploy
     "topics":  [{"what", "why", "setting", "old", "new"}],                    a deploy, at once
     "migrations": [{"consumer", "file", "staged": a deploy has tried it}],    a deploy, in order
     "roles":   [{"hosts", "role", "what", "place"}],      your own roles' operations, last
     "restarts": [ROW],                                    only a restart makes it live
     "applied":  [ROW],                                    the roll applies it to what runs
     "links":    [ROW],                                    comments alone: no process is touched
     "stops":    [ROW],                                    consumers that the roll removes
     "refused": [{"hosts", "what", "old", "new", "why", "instead", "allow"}],
     "notes":   ["broker 9 …"],                            left alone, but worth to know
     "unasked": {"kafka3": "why it could not be asked"}}

    ROW: {"hosts", "service", "staged": it lies there already, "down": its process does not run,
          "changes": [{"what", "why", "file", "setting", "old", "new", "live": a running broker
                       takes it}]}
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any

from standfastctl import connect, resume
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.inventory.environments import keep_apart
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.plan.deployed import Topics
from standfastctl.cluster.plan.last_stand import STANDS
from standfastctl.cluster.plan.plan import Plan, plan
from standfastctl.cluster.plan.steps import Step
from standfastctl.connect import allow
from standfastctl.errors import StandfastError
from standfastctl.queries import ask
from standfastctl.tasks import console, rendered
from standfastctl.tasks.plan import try_clients
from standfastctl.tasks.plan.screen import kinds, show
from standfastctl.tasks.plan.topics import differences

PARTS = ("machines", "topics", "registry", "overrides")


def main(as_json: bool, diff: bool) -> int:
    """Plan, print it, and return the exit code."""
    try:
        cluster = connect.begin("plan for", may_be_new=True)
        keep_apart(cluster.path)
        try_clients.check(cluster)
        connect.ssh_files(cluster)  # invalid settings must end this thread, not a query's
        sets = rendered(cluster, producers=True, partly=False)
        seen = snapshot(ask.everything(cluster, sets, PARTS, disks=False))
        found = plan(cluster, sets, seen, topics(sets, seen), allow.allowed())
        found = with_roles(cluster, found) if cluster.roles else found
    except StandfastError as error:
        error.exit_code = 1  # 2 would mean that there is something to do
        raise
    if as_json:
        print(json.dumps(as_object(cluster, found), indent=2))
    else:
        show(found, following(found), console(), diff)
    return found.code


def with_roles(cluster: Cluster, found: Plan) -> Plan:
    """Add what the project's roles would change. One that fails makes the plan incomplete."""
    from standfastctl.deployer import own_roles

    own = own_roles.run(cluster, cluster.machines.keys() - found.unasked.keys(), dry=True)
    failed = {f"role {name}": why for name, why in own.failures.items()}
    return replace(found, roles=tuple(own.changes), unasked={**found.unasked, **failed})


def topics(sets: Mapping[str, Sequence[FileSet]], seen: Snapshot) -> Topics:
    """Return how the cluster's topics differ from the inventory's. In a cluster that never started
    all are missing. Unreadable topics give no differences; the plan reports them.
    """
    if seen.served("kafka") and (seen.topics.complaint or seen.topics.unset):
        return []
    found = differences((s for of in sets.values() for s in of), seen.topics, brokers=True)
    return [asdict(change) for change in found]


def following(found: Plan) -> str:
    """Return the command to type next, or "" if there is nothing to do."""
    if any(refusal.what in STANDS for refusal in found.refused):
        return "standfastctl status: it shows which machine to bring back next, and how"
    same = resume.flags(resume.kept("without"))
    deploy = allow.command(found.allow) if found.allow else f"standfastctl deploy{same}"
    if found.refused and all(refusal.allow for refusal in found.refused):
        return f"revert the refused changes; or, if you intend them: {deploy}"
    if found.refused:
        return f"revert the refused changes, then standfastctl plan{same}"
    if found.unasked:
        return f"fix the failed queries, then standfastctl plan{same}"
    if found.deploys:
        return f"{deploy}, then standfastctl roll{same}" if found.steps else deploy
    return f"standfastctl roll{same}" if found.steps else ""


def as_object(cluster: Cluster, found: Plan) -> dict[str, Any]:
    """The plan as --json prints it."""
    return {
        "cluster": cluster.name,
        "exit": found.code,
        "next": following(found),
        "install": found.install,
        "files": [
            {"hosts": f.hosts, "service": f.service, "file": f.file, "diff": f.lines}
            for f in found.files
        ],
        "mends": [{"hosts": mend.hosts, "what": mend.what} for mend in found.mends],
        "topics": [
            {key: value for key, value in asdict(change).items() if key not in ("file", "live")}
            for change in found.topics
        ],
        "migrations": [asdict(one) for one in found.migrations],
        "roles": [asdict(one) for one in found.roles],
        **{kind: [_row(step) for step in of] for kind, of in kinds(found.steps).items()},
        "refused": [asdict(refusal) for refusal in found.refused],
        "notes": found.notes,
        "unasked": dict(found.unasked),
    }


def _row(step: Step) -> dict[str, Any]:
    whole = asdict(step)
    return {key: whole[key] for key in ("hosts", "service", "staged", "down", "changes")}
