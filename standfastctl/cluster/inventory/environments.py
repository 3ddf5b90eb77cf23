"""Keeps a project's environments apart: no two name the same machine, authority or store."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from standfastctl import paths, project
from standfastctl.cluster.inventory.extend import Merged, at, dotted, matching, merged
from standfastctl.cluster.problems import InventoryError, Problem

MACHINES = ("hosts.*", "witnesses.*", "monitors.*", "producers.*", "databases.*")
LOCAL = ("localhost", "127.0.0.1", "::1")  # on each environment's own hosts, as a pooler is


def keep_apart(path: Path, root: Path | None = None) -> None:
    """Raise InventoryError if the inventory names what is another environment's: one in its
    project's inventory/, or one that it extends. An unreadable file is left to its own commands.
    """
    root, path = root or paths.PROJECT, path.resolve()
    try:
        own = merged(path)
    except InventoryError:
        return
    listed = [one.resolve() for one in project.inventories(root)]
    others = [one.path.resolve() for one in own.layers if "name" in one.tree]
    problems = list[Problem]()
    for other in dict.fromkeys(others + listed * (path in listed)):
        with suppress(InventoryError):
            problems += _shared(own, merged(other), root) if other != path else ()
    if problems:
        raise own.error(problems)


def _shared(own: Merged, other: Merged, root: Path) -> Iterator[Problem]:
    # Without `extends`, two files of one name are versions of one cluster.
    whole = len(own.layers) == len(other.layers) == 1
    if whole and own.tree.get("name") == other.tree.get("name"):
        return
    theirs = dict(_claims(other, root, whole))
    for claim, path in _claims(own, root, whole):
        if claim in theirs:
            there = other.place(theirs[claim])
            why = f"is also the {claim[0]} in {there}; give each environment its own"
            if claim[0] == "machine":
                why += ", or its own ssh.config if they are in separate networks"
            yield Problem(path, why)


def _claims(of: Merged, root: Path, whole: bool) -> Iterator[tuple[tuple[str, ...], str]]:
    """Yield what must be an environment's alone, each with its path in the inventory. A `whole`
    file claims only what is certainly the same: equal addresses may lie in separate networks, and
    two users of a database may have a schema each.
    """

    def text(*key: str) -> str:
        return "" if (value := at(of.tree, key)) in (..., None) else str(value)

    def file(*key: str) -> str:
        return text(*key) and os.path.realpath(root / os.path.expanduser(text(*key)))  # noqa: PTH111

    network = file("ssh", "config")
    if name := text("name"):
        yield ("name", name), "name"
    for key in matching(of.tree, MACHINES):
        if address := text(*key, "address"):
            yield ("machine", address, network, key[1] * whole), f"{dotted(key)}.address"
    if folder := file("security", "authority"):
        yield ("authority", folder), "security.authority"
    if url := text("offsite", "url"):
        yield ("off-site copy", os.path.normpath(url.partition("?")[0])), "offsite.url"
    for key in matching(of.tree, ("sinks.*",)):
        login = (text(*key, "user"), network) if whole else ()
        database = (text(*key, "port") or "5432", text(*key, "database"), *login)
        for host in set(text(*key, "host").lower().split(",")) - {"", *LOCAL}:
            yield ("database", host, *database), f"{dotted(key)}.database"
