"""`standfastctl inventory`: check the merged inventory, and print it without its secrets."""

from __future__ import annotations

import json
import re
import sys
from typing import Any

from standfastctl import connect
from standfastctl.cluster.files.program import GONE
from standfastctl.cluster.inventory.environments import keep_apart
from standfastctl.cluster.inventory.extend import as_text, merged, named
from standfastctl.cluster.problems import Problem
from standfastctl.tasks.monitoring import redact
from standfastctl.tasks.plan import try_clients

SECRET = re.compile(rf"{redact.NAMED}|key$", re.I)  # in the name of a variable or a setting
FREE = ("env", "vars", "settings")  # below these keys, the user chooses the names


def main(as_json: bool) -> int:
    """Print it, and return 0. It reads no secret, and runs no command. Raises InventoryError."""
    cluster = connect.cluster()
    found = merged(cluster.path)
    keep_apart(cluster.path)
    if cluster.undeployable:
        raise found.error(Problem(*one) for one in cluster.undeployable.items())
    try_clients.check(cluster)
    tree = redact.in_tree(_without_values(found.tree), redact.of_alert(cluster.alert))
    if cluster.offsite and "@" not in cluster.offsite.url:  # its path is no secret, as a hook's is
        tree["offsite"]["url"] = cluster.offsite.url
    print(json.dumps(tree, indent=2) if as_json else as_text(tree).rstrip())
    files = ", which extends ".join(str(named(one.path)) for one in found.layers)
    print(f"standfast: {cluster.name} is valid ({files})", file=sys.stderr)
    return 0


def _without_values(tree: Any, free: bool = False) -> Any:
    if isinstance(tree, list):
        return [_without_values(one, free) for one in tree]
    if not isinstance(tree, dict):
        return tree
    return {
        key: GONE if free and SECRET.search(key) else _without_values(of, free or key in FREE)
        for key, of in tree.items()
    }
