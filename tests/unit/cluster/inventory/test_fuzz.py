"""Whatever is written into an inventory, it becomes a cluster that can be rendered, or sentences.

FUZZ=10000 tries so many; without it a few hundred, the same ones each time.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pytest
import yaml
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from standfastctl.cluster.inventory import strict_yaml
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Script
from standfastctl.cluster.problems import InventoryError
from standfastctl.cluster.settings.catalogue import names
from tests.unit.files_base import sets_of
from tests.unit.inventory_base import BASE, write

EXAMPLES = int(os.environ.get("FUZZ", "200"))
# What has ended a program, or a line of a file, before.
ODD = [
    "", " ", "\n", "a\nb=c", 'a"b', "a\\", "%Y", "${HOME}", "+x", "#", "~nobody/x", "/dev/zero",
    "..", "é", "\ud800", "\x00", "9" * 400, "1e999", "-1", "-0", "0", "010", "true", "null", "1,2",
    "nan", None, True, [], {}, [[]], {"a": {}}, 0, -1, 2**63, 10**400, 1.5, float("inf"),
    float("nan"),
]  # fmt: skip
GOOD = yaml.safe_load(BASE)
GOOD["promise"]["outage_days"] = 0  # a risk, and accepted
GOOD |= {
    "alert": {"command": ["/bin/tell"]},
    "accept_risk": [{"setting": "promise.outage_days", "reason": "we know what we do"}],
}


def places(tree: Any, path: tuple[Any, ...] = ()) -> list[tuple[Any, ...]]:
    """The path of every value in a tree, of mappings and lists too."""
    below: Any = tree.items() if isinstance(tree, dict) else ()
    below = enumerate(tree) if isinstance(tree, list) else below
    return [path, *(p for key, value in below for p in places(value, (*path, key)))]


def put(tree: Any, path: tuple[Any, ...], value: Any) -> Any:
    """The tree with another value at the path."""
    if not path:
        return value
    copy = tree.copy() if isinstance(tree, dict | list) else {}
    try:
        copy[path[0]] = put(copy[path[0]], path[1:], value)
    except KeyError, IndexError, TypeError:
        return tree  # an earlier change took this place away
    return copy


VALUES = st.one_of(st.sampled_from(ODD), st.text(max_size=8), st.integers(), st.floats())
KINDS = {"kafka": "broker", "zookeeper": "zookeeper", "feed": "producer"}
SECTIONS = [((section, "settings"), kind) for section, kind in KINDS.items()] + [
    (("topics", "trades", "settings"), "topic"),
    (("consumers", "collector", "settings"), "consumer"),
]
DEFAULTS = [
    (section, name, str(about.get("default") or "x"))
    for section, kind in SECTIONS
    for name, about in names(kind).items()
]
CHANGED = st.lists(st.tuples(st.sampled_from(places(GOOD)[1:]), VALUES), max_size=2)
SET = st.lists(st.tuples(st.sampled_from(DEFAULTS), st.none() | VALUES), max_size=2)


@settings(
    max_examples=EXAMPLES, derandomize=True, deadline=None, database=None,
    suppress_health_check=list(HealthCheck),
)  # fmt: skip
@given(changed=CHANGED, chosen=SET)
def test_every_inventory_ends_in_a_cluster_or_in_sentences(
    tmp_path_factory: pytest.TempPathFactory,
    changed: list[tuple[tuple[Any, ...], Any]],
    chosen: list[tuple[tuple[tuple[str, ...], str, str], Any]],
) -> None:
    root = tmp_path_factory.getbasetemp() / "fuzz"
    if not root.exists():
        write(root)
        (root / "secret").write_text("x\n")
    tree = GOOD
    for path, value in changed:
        tree = put(tree, path, value)
    for (section, name, default), value in chosen:
        tree = put(tree, section, {name: default if value is None else value})
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(strict_yaml, "read", lambda *_: tree)
        patch.setattr(strict_yaml, "nodes", lambda _: {})
        try:
            cluster = load(root / "test.yml", root)
        except InventoryError as error:
            assert error.problems
            assert all(str(problem).isprintable() for problem in error.problems)
            return
    for consumer in cluster.consumers.values():
        if isinstance(consumer, Script):  # its files are read in the repository
            object.__setattr__(consumer, "files", ())
    for name in ("kafka1", "witness1"):
        if name in cluster.machines:
            try:
                sets_of(cluster, name)
            except OSError as error:  # the password's file; never what was rendered of the rest
                assert "password_file" in str(error)


@settings(max_examples=EXAMPLES, derandomize=True, deadline=None, database=None)
@given(text=st.text(alphabet="ab: -[]{}&*!|>'\"#,?%@\n\t\\0xé\ud800", max_size=40))
def test_every_text_is_a_tree_or_sentences(text: str) -> None:
    path = Path(f"/dev/shm/{os.getpid()}.yml")
    path.write_bytes(text.encode("utf-8", "surrogatepass"))
    try:
        assert isinstance(strict_yaml.read(path), dict)
    except InventoryError as error:
        assert error.problems
    finally:
        path.unlink()
