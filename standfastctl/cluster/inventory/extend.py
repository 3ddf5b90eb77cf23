"""An inventory that `extends` another file: the merged whole, and where each value came from."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any

import yaml

from standfastctl.cluster.inventory import strict_yaml
from standfastctl.cluster.inventory.strict_yaml import Key
from standfastctl.cluster.problems import InventoryError, Problem, did_you_mean, shown

EXTENDS = "extends"
# What is never inherited. An environment that lacks one of these simply has none.
ABSENT = ("witnesses", "monitors", "producers", "databases", "lab", "hardened", "foreign", "guest")
# If the extended file has one of these, an environment must give its own, or remove it.
RESTATED = (
    "name", "hosts", "security.authority", "alert",
    "sinks.*.host", "sinks.*.database", "sinks.*.password_file",
    "offsite.url", "offsite.access_key", "offsite.secret_file",
    "consumers.*.secrets", "roles.*.secrets", "applications.*.password_file",
)  # fmt: skip
STEP = re.compile(r"\.|(?=\[)|$")  # what follows a key in a problem's path


@dataclass(frozen=True)
class Layer:
    """One file, as it is written."""

    path: Path
    tree: dict[str, Any]

    @cached_property
    def nodes(self) -> dict[Key, tuple[int, yaml.Node]]:
        """The line and the node of each key."""
        return strict_yaml.nodes(self.path)

    def problem(self, key: Key, message: str) -> Problem:
        """Return a problem with one of its keys."""
        return Problem(dotted(key), message, self.place(key))

    def place(self, key: Key) -> str:
        """Return FILE:LINE of a key."""
        line = f":{self.nodes[key][0]}" if key in self.nodes else ""
        return f"{named(self.path)}{line}"


@dataclass(frozen=True)
class Merged:
    """An inventory's `tree`, and the files that it was merged from, its own first."""

    tree: dict[str, Any]
    layers: list[Layer]

    def error(self, problems: Iterable[Problem]) -> InventoryError:
        """Return the error for these problems, each with the file and line of its value."""
        placed = (replace(one, place=one.place or self.place(one.path)) for one in problems)
        return InventoryError(dict.fromkeys(placed), named(self.layers[0].path))

    def place(self, path: str) -> str:
        """Return FILE:LINE of the value at a problem's path; for a missing one, of its entry."""
        key: Key = ()
        while fitting := [
            name
            for name in _below(at(self.tree, key))
            if path.startswith(name) and STEP.match(path, len(name))
        ]:
            name = max(fitting, key=len)  # a name may have dots: trades.dead-letter
            key, path = (*key, name), path.removeprefix(name).removeprefix(".")
        return next(one for one in self.layers if at(one.tree, key) is not ...).place(key)


def merged(path: Path) -> Merged:
    """Read an inventory with all that it extends. Raises InventoryError."""
    layers = _layers(path)
    top, problems = layers[0], list[Problem]()
    tree = layers[-1].tree
    for layer in reversed(layers[:-1]):
        own = {key: value for key, value in layer.tree.items() if key != EXTENDS}
        tree = _patched(tree, own, (), layer, problems)
    for layer in (one for one in layers[1:] if "name" not in one.tree):
        why = "is never inherited: move it to the file of each environment"
        problems += [layer.problem(key, why) for key in matching(layer.tree, ABSENT + RESTATED)]
    tree = {key: value for key, value in tree.items() if key not in ABSENT or key in top.tree}
    found = Merged(tree, layers)
    if problems:
        raise found.error(problems)
    for key in matching(tree, RESTATED):
        if at(top.tree, key) is ...:
            there = found.place(dotted(key))
            why = f"is missing, and is not inherited from {there}: give this environment its own"
            if key[0] not in ("name", "hosts", "security"):
                entry = key if key[-1] == "secrets" else key[:-1] or key
                why += f", or set {dotted(entry)} to null"
            problems.append(top.problem(key, why))
    if problems:
        raise found.error(problems)
    return found


def standalone(path: Path) -> bytes:
    """Return an inventory as one file that needs no other. Raises InventoryError, OSError."""
    found = merged(path)
    if len(found.layers) == 1:
        return path.read_bytes()
    head = f"# {path.name}, merged with what it extends.\n"
    return (head + as_text(found.tree)).encode()


def as_text(tree: dict[str, Any]) -> str:
    """Return an inventory as YAML, with each innermost entry on one line."""
    return yaml.safe_dump(
        tree, sort_keys=False, default_flow_style=None, width=10**6, allow_unicode=True
    )


def _layers(path: Path) -> list[Layer]:
    layers = [Layer(path, strict_yaml.read(path, named(path)))]
    while EXTENDS in (last := layers[-1]).tree:
        name = last.tree[EXTENDS]
        base = last.path.resolve().parent / str(name)
        if not isinstance(name, str) or not os.path.isfile(base):  # noqa: PTH113 (never raises)
            why = f"must be one file, relative to this one, such as shared.yml; is {shown(name)}"
        elif any(base.samefile(one.path) for one in layers):
            circle = " extends ".join(one.name for one in (*(one.path for one in layers), base))
            why = f"goes in a circle: {circle}; take one of them out"
        else:
            layers.append(Layer(base, strict_yaml.read(base, named(base))))
            continue
        raise InventoryError([last.problem((EXTENDS,), why)], named(path))
    return layers


def _patched(
    base: dict[str, Any], patch: dict[str, Any], above: Key, layer: Layer, problems: list[Problem]
) -> dict[str, Any]:
    """Merge as RFC 7386 does: mappings key by key, all else is replaced, and null removes."""
    found = dict(base)
    for name, value in patch.items():
        key, old = (*above, name), base.get(name)
        if value is None:
            found.pop(name, None)
            if not layer.nodes[key][1].value:  # as when all lines below it are commented out
                why = "is empty: take the line out to inherit it, or write null to remove it"
                problems.append(layer.problem(key, why))
            elif name not in base:
                why = f"null removes nothing, since none is inherited{did_you_mean(name, base)}"
                problems.append(layer.problem(key, why))
        elif _merges(key, old, value):
            found[name] = _patched(base[name], value, key, layer, problems)
        else:
            found[name] = value
    return found


def _merges(key: Key, old: object, new: object) -> bool:
    if not isinstance(old, dict) or not isinstance(new, dict):
        return False
    other_kind = key[0] == "sinks" and new.get("kind", old.get("kind")) != old.get("kind")
    return not other_kind and not any(_fits(key, one) for one in ABSENT + RESTATED)


def _fits(key: Key, pattern: str) -> bool:
    parts = pattern.split(".")
    return len(parts) == len(key) and all(a in ("*", b) for a, b in zip(parts, key, strict=True))


def matching(tree: object, patterns: tuple[str, ...], above: Key = ()) -> Iterator[Key]:
    """Yield the keys that have a value and fit one of the patterns."""
    for name, value in tree.items() if isinstance(tree, dict) else ():
        if not any(_fits((*above, name), one) for one in patterns):
            yield from matching(value, patterns, (*above, name)) if len(above) < 2 else ()
        elif value not in (None, {}):
            yield (*above, name)


def at(tree: object, key: Key) -> Any:
    """Return the value at a key, or ... if there is none."""
    for name in key:
        tree = _below(tree).get(name, ...)
    return tree


def _below(tree: object) -> dict[str, Any]:
    if isinstance(tree, list):
        return {f"[{index}]": item for index, item in enumerate(tree)}
    return tree if isinstance(tree, dict) else {}


def dotted(key: Key) -> str:
    """Return a key as messages name it."""
    return ".".join(key)


def named(path: Path) -> Path:
    """Return a file as messages name it."""
    return path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path
