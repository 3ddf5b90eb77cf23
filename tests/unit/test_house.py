"""Which folder may import which, as docs/internals/architecture.md says it ("The house")."""

from __future__ import annotations

import ast
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from functools import cache
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

from tests.unit import inventory_base

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "docs/internals/architecture.md").read_text("utf-8")
HOUSE = PAGE.partition("\n## The house\n")[2].partition("\n### ")[0]
ROWS = [row.split("|")[1:-1] for row in re.findall(r"^\| `.*", HOUSE, re.MULTILINE)]
PLACES = [Path(row[0].strip(" `")) for row in ROWS]
# By package, what it may import of the others.
OTHERS = {place.stem: row[2] for place, row in zip(PLACES, ROWS, strict=True) if len(row) == 3}
# The folders inside a package, each below those that it may import.
INSIDE = [
    ".".join(place.parts[place.parts[0] != "standfastd" :])
    for place, row in zip(PLACES, ROWS, strict=True)
    if len(row) == 2
]
MOST = 9  # files beside the folders of a package
LONG = 300  # lines


def may_import(importer: str, imported: str) -> bool:
    """Whether the page allows one module to import another, both by their dotted names."""
    package, other = importer.split(".")[0], imported.split(".")[0]
    if other == "errors":
        return package not in ("standfast", "standfastd")
    if imported.startswith("standfast.common.formats."):
        return True
    if package != other:
        return OTHERS[package].strip() == "all" or f"`{other}`" in OTHERS[package]
    here, there = (
        max((one for one in INSIDE if f"{name}.".startswith(f"{one}.")), key=len, default="")
        for name in (importer, imported)
    )
    if not there or here == there:
        return True
    return here in INSIDE and INSIDE.index(there) < INSIDE.index(here)


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """As ast.walk, without the expressions: no import stands in one."""
    yield node
    for child in ast.iter_child_nodes(node):
        if not isinstance(child, ast.expr):
            yield from statements(child)


@cache
def imported_by(path: Path) -> list[str]:
    """All that a file imports: at its top, inside functions and for types alone."""
    found = []
    for node in statements(ast.parse(path.read_text("utf-8"))):
        if isinstance(node, ast.Import):
            found += [alias.name for alias in node.names]
        elif isinstance(node, ast.ImportFrom):
            assert not node.level, f"{path}: a relative import"
            found += [f"{node.module}.{alias.name}" for alias in node.names]
    return found


def imports(path: Path) -> Iterator[str]:
    """Those imports that are ours, by the names of the first table."""
    found = (name.removeprefix("standfastctl.") for name in imported_by(path))
    return (name for name in found if name.split(".")[0] in OTHERS)


def product() -> dict[str, Path]:
    """The modules that users run, by their full names."""
    return {
        ".".join(path.relative_to(top.parent).with_suffix("").parts).removesuffix(".__init__"): path
        for top in map(
            ROOT.joinpath, ("standfastctl", "consumers/standfast", "standfastd", "roles")
        )
        for path in top.rglob("*.py")
    }


def modules() -> Iterator[tuple[str, Path]]:
    """Every file of the packages in the first table, by its dotted name."""
    for place in PLACES[: len(OTHERS)]:
        whole = ROOT / place
        for path in sorted(whole.rglob("*.py")) if whole.is_dir() else [whole]:
            yield ".".join(path.relative_to(whole.parent).with_suffix("").parts), path


def test_every_import_is_one_that_the_page_allows() -> None:
    wrong = {
        f"{path.relative_to(ROOT)} imports {imported}"
        for module, path in modules()
        for imported in imports(path)
        if not may_import(module, imported)
    }
    assert wrong == set(), 'see "The house" in docs/internals/architecture.md'


@pytest.mark.parametrize(
    ("importer", "imported"),
    [
        ("cluster.settings.values", "cluster.status.verdict"),
        ("cluster.model", "cluster.settings.values"),
        ("cluster.model", "queries.ask"),
        ("standfast.clients", "standfast.feed.Feed"),
        ("standfast.feed.feed", "standfastd.servers.ask"),
        ("standfastd.quorum.kraft", "standfastd.probe.probe"),
    ],
)
def test_an_import_that_leads_back_up_is_not_allowed(importer: str, imported: str) -> None:
    assert may_import(imported, importer) or importer.split(".")[0] != imported.split(".")[0]
    assert not may_import(importer, imported)


@pytest.mark.parametrize(
    "package", ["standfastctl/cluster", "consumers/standfast", "standfastd", "standfastctl/tasks"]
)
def test_a_package_has_few_files_beside_its_folders_and_the_page_has_them_all(package: str) -> None:
    folder = ROOT / package
    counted = set(folder.iterdir()) - {folder / "py.typed"}
    beside = sorted(path.name for path in counted if path.is_file())
    assert len(beside) <= MOST, beside
    listed = [place for place in PLACES if place.is_relative_to(package) and place != Path(package)]
    inside = {path.parent.relative_to(ROOT) for path in folder.glob("*/**/[!_]*.py")}
    assert [one for one in inside if not any(map(one.is_relative_to, listed))] == []
    assert set(listed) <= inside


def test_a_long_file_says_why_in_its_head() -> None:
    """A file of tests is a list of cases, and as long as that."""
    texts = {path: path.read_text("utf-8") for _, path in modules() if "test_" not in path.name}
    long = {path: text for path, text in texts.items() if text.count("\n") > LONG}
    assert [path for path, text in long.items() if f"\nOver {LONG} lines: " not in text] == []


def test_no_modules_import_each_other_in_a_circle():
    known = product()
    graph = {
        module: {name if name in known else name.rpartition(".")[0] for name in imported_by(path)}
        for module, path in known.items()
    }
    assert "standfastctl.connect.ssh" in graph["standfastctl.connect.inventory"]
    TopologicalSorter(graph).prepare()  # its CycleError names the circle


def test_the_control_nodes_package_has_few_files_beside_its_folders_and_all_are_on_the_page():
    package = ROOT / "standfastctl"
    assert len(list(package.glob("*.py"))) <= MOST
    assert {path.parent.relative_to(ROOT) for path in package.glob("*/*.py")} <= set(PLACES)


def test_ruff_holds_each_script_that_is_sent_to_the_machines_to_their_oldest_python():
    """Such a script has a main block, and imports nothing of the control node's."""
    here = {"standfastctl.bundle.install", "standfastctl.lab.time_server"}
    here |= {"standfastctl.tasks.trial.start"}
    sent = [
        path
        for name, path in product().items()
        if name.startswith(("standfastctl.", "roles.")) and name not in here
        if "\nif __name__" in path.read_text("utf-8")
        if not any(one.startswith("standfastctl.") for one in imported_by(path))
    ]
    assert ROOT / "standfastctl/queries/look.py" in sent
    for path in (*sent, ROOT / "standfastd/__main__.py", ROOT / "consumers/standfast/clients.py"):
        command = [sys.executable, "-m", "ruff", "check", "--stdin-filename", path]
        done = subprocess.run(command, input=b"type A = int\n", capture_output=True, timeout=60)
        assert b"on Python 3.11" in done.stdout, f"add {path} to per-file-target-version"


def test_no_product_code_lies_under_tests_but_the_checks():
    checks = list((ROOT / "tests/verify").rglob("*.py"))
    assert {p.stem for p in checks if not p.stem.startswith("test_")} <= {"__init__", "conftest"}
    for path in (*product().values(), *checks):
        assert [name for name in imported_by(path) if name.startswith("tests.")] == [], path


def test_the_lab_is_imported_for_a_labs_inventory_alone(tmp_path):
    """The first table lets these alone import the lab or the drills."""
    entries = ("standfastctl.cli", "standfastctl.connect")
    names = [name for name in product() if name.startswith(entries)]
    program = (
        f"import sys, {', '.join(names)}\n"
        "standfastctl.connect.begin('a test of')\n"
        "print([name for name in sys.modules if name.startswith('standfastctl.lab')])"
    )
    inventory = inventory_base.write(tmp_path)
    done = subprocess.run(
        [sys.executable, "-c", program], cwd=ROOT, capture_output=True, text=True, timeout=120,
        env={**os.environ, "INVENTORY": str(inventory), "STANDFAST_PROJECT": str(tmp_path)},
    )  # fmt: skip
    assert done.stdout == "[]\n", done.stderr
