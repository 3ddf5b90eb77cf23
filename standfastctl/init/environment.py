"""`standfastctl init --environment NAME` in an existing project: write one more inventory."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from standfastctl import project
from standfastctl.cluster.inventory import extend
from standfastctl.cluster.inventory.environments import keep_apart
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.inventory.strict_yaml import Key
from standfastctl.cluster.problems import InventoryError
from standfastctl.errors import RefusedError, UsageError

HEAD = "# yaml-language-server: $schema=schema.json\n"
PLACEHOLDER = "database.invalid"  # RFC 2606: no server has this name
NEXT = ("inventory", "preflight", "deploy")
GIVEN = ("name", "hosts", "witnesses", "ssh")  # what comes from the command line


def add(folder: Path, own: dict[str, Any]) -> None:
    """Write the environment that `own` describes, and print the next steps. Raises UsageError,
    RefusedError and InventoryError.
    """
    name, existing = own["name"], project.inventories(folder)
    path = folder / "inventory" / f"{name}.yml"
    if os.path.lexists(path) or name in (one.stem for one in existing):
        raise RefusedError(f"the project has {name} already", "give --environment another name")
    bases = {extend.merged(one).layers[-1].path.resolve(): one for one in existing}
    if len(bases) > 1:
        what = f"{' and '.join(one.name for one in bases)} extend no common file"
        raise RefusedError(what, f"write {path} yourself, as docs/operate/environments.md shows")
    ((base, model),) = bases.items()
    inherited, like = extend.merged(base).tree, extend.merged(model).tree
    tree = {"extends": os.path.relpath(base, path.parent.resolve()), **own}
    if tree.pop("metadata") not in ("", inherited.get("metadata", "zookeeper")):
        raise UsageError(f"--metadata: the mode is inherited from {base.name}; leave it out")
    _trim_firewall(tree, inherited.get("firewall"))
    todo = []
    for key, value in _own_values(name, inherited, like):
        entry = tree
        for above in key[:-1]:
            entry = entry.setdefault(above, {})
        entry[key[-1]] = value
        todo += [extend.dotted(key)] * (key[0] != "security")
    with path.open("x", encoding="utf-8") as file:
        file.write(HEAD + extend.as_text(tree))
    todo += _checked(path, folder)
    print(f"Created {path}, which extends {base.name}.")
    print("From now on every command needs --inventory or INVENTORY, also in scripts and in CI.")
    steps = [f"# edit {path.name}: {', '.join(dict.fromkeys(todo))}"] * bool(todo)
    steps += [f"standfastctl {one} --inventory {name}" for one in NEXT]
    print(f"Next, in {folder}:", *steps, sep="\n  ")


def _trim_firewall(tree: dict[str, Any], inherited: Any) -> None:
    """Keep only the lists that the new machines need more of."""
    needed = tree.pop("firewall")
    for key, values in needed.items() if isinstance(inherited, dict) else ():
        there = inherited.get(key) or []
        if more := [one for one in values if one not in there]:
            tree.setdefault("firewall", {})[key] = [*there, *more]


def _own_values(
    name: str, inherited: dict[str, Any], like: dict[str, Any]
) -> Iterator[tuple[Key, object]]:
    """Yield a value for each key that is never inherited, and that the environment `like` has."""
    secrets = f"inventory/secrets/{name}"
    keys = (key for of in (like, inherited) for key in extend.matching(of, extend.RESTATED))
    for key in dict.fromkeys(keys):
        value = extend.at(like if extend.at(inherited, key) is ... else inherited, key)
        if key[0] == "security":
            yield key, f"{secrets}/authority"
        elif key[0] in ("alert", "offsite"):
            yield from [(key[:1], None)] * (key[0] in inherited)
        elif key[0] in GIVEN or extend.at(inherited, key[:-1]) is ...:
            continue
        elif key[-1] in ("host", "database"):
            yield key, PLACEHOLDER if key[-1] == "host" else name
        elif isinstance(value, dict):
            yield key, {variable: f"{secrets}/{key[1]}.{variable}" for variable in value}
        else:
            yield key, f"{secrets}/{key[1]}.{'env' if key[-1] == 'secrets' else 'password'}"


def _checked(path: Path, folder: Path) -> list[str]:
    """Return the keys that are left to edit. If an option was wrong, remove the file and raise."""
    try:
        keep_apart(path, folder.resolve())
        load(path, folder.resolve())
    except InventoryError as error:
        if wrong := [str(one) for one in error.problems if one.path.partition(".")[0] in GIVEN]:
            path.unlink()
            raise UsageError("\n".join([*wrong, "nothing was written"])) from None
        return [one.path for one in error.problems]
    return []
