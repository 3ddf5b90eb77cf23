"""Which lab test runs when, and on what. `python -m tests.tiers` prints that as a table, which
docs/internals/tested.md has.

Each test in tests/lab and tests/drills has a marker, such as

    pytest.mark.lab("deployed", zookeeper="lab", kraft="long", on="full", spoils=True)

It names the starting state, and the tier in each mode; a mode that it leaves out does not run the
test. `on` is the kind of lab. `spoils` says that no other test can use the lab afterwards.
A test's own marker replaces its module's. The long tier runs a test in one mode, unless the mode is
its subject.
"""

from __future__ import annotations

import io
import sys
from collections import defaultdict
from contextlib import redirect_stdout
from dataclasses import dataclass
from pathlib import Path

import pytest

FOLDERS = [Path(__file__).resolve().parent / name for name in ("lab", "drills")]
TIERS = ("lab", "release", "long")  # make test-lab, make release-check, make test-long
MODES = {"zookeeper": "ZooKeeper", "kraft": "KRaft"}
# In the order in which they run. tests/lab/states.py establishes them.
STATES = {
    "none": "no cluster",  # the test makes a lab of another name
    "deployed": "deployed",
    "bare": "bare hosts",  # new hosts, with Java and Python
    "own": "own hosts",  # the test replaces the lab's hosts: states.anew
}
# The inventories of each kind of lab. A test for the usual lab can run on any.
LABS = {
    "usual": {"zookeeper": "lab.yml", "kraft": "lab-kraft.yml"},
    "full": {"zookeeper": "lab.yml", "kraft": "lab-kraft-full.yml"},  # database, monitor, producer
    "three": {"zookeeper": "lab-three.yml", "kraft": "lab-kraft-three.yml"},  # no witnesses
    "four": {"zookeeper": "lab-four.yml"},
    "five": {"zookeeper": "lab-five.yml", "kraft": "lab-kraft-five.yml"},
    "voters": {"zookeeper": "lab-voters.yml"},
}


@dataclass(frozen=True)
class Need:
    start: str
    tiers: dict[str, str]  # by mode
    on: str
    spoils: bool

    def fits(self, mode: str, inventory: str) -> bool:
        return mode in self.tiers and (self.on == "usual" or LABS[self.on][mode] == inventory)

    def is_due(self, tier: str, mode: str, inventory: str) -> bool:
        return self.tiers.get(mode) == tier and LABS[self.on][mode] == inventory


def is_lab(item: pytest.Item) -> bool:
    return item.path.parent in FOLDERS


def need(item: pytest.Item) -> Need:
    """What a test's marker says. Raises UsageError if it has none, or a wrong one."""
    mark = item.get_closest_marker("lab")
    (start, *more), tiers = (mark and mark.args) or [""], dict(mark.kwargs if mark else {})
    on, spoils = tiers.pop("on", "usual"), tiers.pop("spoils", False)
    known = all(mode in LABS.get(on, ()) and tier in TIERS for mode, tier in tiers.items())
    if more or start not in STATES or not tiers or not known:
        what = "must name its starting state, its modes and their tiers: see tests/tiers.py"
        raise pytest.UsageError(f"{item.nodeid}: {what}")
    return Need(start, tiers, on, spoils or start in ("bare", "own"))


def drills(items: list[pytest.Item]) -> list[list[pytest.Item]]:
    """Group the tests. Those of a file with a module-scoped fixture continue from each other, and
    the last often judges them all: such a file is one drill. Every other test is one of its own.
    """
    ordered = {
        item.path
        for item in items
        for definitions in item._fixtureinfo.name2fixturedefs.values()
        if definitions[-1].scope in ("module", "class")
    }
    found = defaultdict(list)
    for item in items:
        found[item.path if item.path in ordered else item.nodeid].append(item)
    return list(found.values())


def select(items: list[pytest.Item], tier: str, mode: str, inventory: str) -> list[pytest.Item]:
    """The tests that run on a lab, all or those of a tier, in the order that needs fewest labs. In
    the long tier a drill runs whole, so that its last tests judge it.
    """
    chosen = []
    for drill in drills([item for item in items if need(item).fits(mode, inventory)]):
        due = [item for item in drill if not tier or need(item).is_due(tier, mode, inventory)]
        if due:
            chosen.append(drill if tier == "long" else due)
    chosen.sort(key=lambda drill: (list(STATES).index(need(drill[0]).start), need(drill[0]).spoils))
    return [item for drill in chosen for item in drill]


def table(items: list[pytest.Item]) -> str:
    files = defaultdict(list)
    for item in items:
        files[item.path.name, item.module.__doc__.splitlines()[0]].append(need(item))
    rows = [["File", "Subject", *MODES.values(), "Starts from"], ["---"] * 5]
    for (name, subject), needs in sorted(files.items()):
        tiers = ({one.tiers.get(mode) for one in needs} for mode in MODES)
        cells = [", ".join(tier for tier in TIERS if tier in of) or "no" for of in tiers]
        starts = {STATES[one.start] + f" ({one.on})" * (one.on != "usual") for one in needs}
        rows.append([f"`{name}`", subject.rstrip("."), *cells, ", ".join(sorted(starts))])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def main() -> int:
    items: list[pytest.Item] = []

    class Collector:
        def pytest_itemcollected(self, item: pytest.Item) -> None:
            items.append(item)

    with redirect_stdout(io.StringIO()) as said:
        code = pytest.main(["--collect-only", "-q", *map(str, FOLDERS)], plugins=[Collector()])
    if code:
        print(said.getvalue(), file=sys.stderr)
    else:
        print(table(items))
    return code


if __name__ == "__main__":
    sys.exit(main())
