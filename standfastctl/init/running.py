"""`standfastctl init --adopt`: report on a running cluster, and draft its inventory."""

from __future__ import annotations

import re
import time
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

import yaml

from standfast.common.formats import few, topic_of
from standfastctl.cluster.adoption import obstacles
from standfastctl.cluster.adoption.draft import Draft
from standfastctl.cluster.adoption.found import Found, listable
from standfastctl.cluster.adoption.risks import risks
from standfastctl.cluster.inventory.extend import as_text
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.settings.protocol import PROTOCOL
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.words import listed
from standfastctl.connect.inventory import become_operator
from standfastctl.errors import RefusedError
from standfastctl.tasks.adoption import survey

HEAD = """\
# yaml-language-server: $schema=schema.json
# Drafted from the running cluster. production.example.yml explains every key.
# bytes_per_day and each topic's size are estimated from the disks: correct them.
"""
UNTIL_FINAL = "  # for the old servers: delete this line before standfastctl adopt --finalize"


def inventory(base: Cluster, tree: Mapping[str, Any]) -> str:
    """Print the report, and return the inventory's text. `base` is a new cluster on the same
    machines, and `tree` its inventory. Raises RefusedError if the cluster cannot be adopted.
    """
    become_operator(base := replace(base, security=None))
    if any(state.deployed or state.stage for state in survey.states(base).values()):
        raise RefusedError("Standfast is on these machines already", "use that project's folder")
    found = survey.survey(base)
    versions, size = listed(sorted(set(found.versions.values()))), sum(found.sizes.values())
    print(
        f"Found {len(found.settings)} brokers with protocol {found.protocol} on ZooKeeper "
        f"{versions}, and {len(listable(found.topics))} topics with {show_size(size)}."
    )
    later = list(_for_later(base, found))
    _section("How it can lose records today:", risks(found))
    survey.refuse(obstacles.of_brokers(base, found))
    draft = Draft(base, tree, found, time.time())
    changes = [*_changes(base, found), *draft.dropped]
    _section("What an adoption does not keep:", changes)
    kept = (risk["setting"] for risk in draft.tree["accept_risk"])
    _section("What it keeps at a risk, under accept_risk:", kept)
    _section("Correct this in the inventory first:", map(str, draft.problems))
    print()
    sections = (
        _yaml(key, value) for key, value in draft.tree.items() if key != "witnesses" or value
    )
    text = re.sub(
        rf"(?m)^    ({PROTOCOL}|syncLimit): .*", rf"\g<0>{UNTIL_FINAL}", "".join(sections)
    )
    notes = [*later, "", "Not kept:", *changes]
    return f"{HEAD}{text}\n" + "".join(f"# {line}".rstrip() + "\n" for line in notes)


def _section(title: str, lines: Iterable[str]) -> None:
    if found := list(lines):
        print(f"\n{title}", *found, sep="\n  ")


def _yaml(key: str, value: Any) -> str:
    """Return a section, with a server's settings one to a line."""
    inner = None if isinstance(value, dict | list) and key not in ("kafka", "zookeeper") else False
    return yaml.safe_dump({key: value}, sort_keys=False, default_flow_style=inner, width=10**6)


def _changes(base: Cluster, found: Found) -> Iterable[str]:
    yield "the servers listen at the hosts' addresses alone: a script must not use localhost"
    for name, at in found.advertised.items():
        if (host := at.rpartition(":")[0]) != (address := base.nodes[name].address):
            yield f"{name} advertises {address} in place of {host}, which clients may go on using"
    yield "the JVMs' options, other than the heap; the logs go to the journal"
    yield "records wait for every group that has read their topic: release the groups that are gone"


def _for_later(base: Cluster, found: Found) -> Iterable[str]:
    """Yield the groups and the connected clients, as the sections that `secure` needs."""
    reads = defaultdict(set)
    for fact in found.positions:
        group, _, partition = fact.removeprefix("group ").rpartition(": ")
        reads[group].add(topic_of(partition))
    ends = (pair for machine in found.machines.values() for pair in machine.sockets)
    peers = {at.rpartition(":")[0] for to, at in ends if to.endswith(f":{found.ports['kafka']}")}
    clients = sorted(peers - {node.address for node in base.nodes.values()})
    print(f"Groups: {few(reads) or 'none'}. Connected now: {few(clients) or 'no client'}.")
    applications = {
        re.sub(r"[^a-z0-9]+", "-", group.lower()): {"group": group, "reads": sorted(topics)}
        for group, topics in reads.items()
    }
    yield "For standfastctl secure: the groups, and the clients that were connected."
    yield from as_text(
        {"applications": applications, "firewall": {"clients": clients}}
    ).splitlines()
