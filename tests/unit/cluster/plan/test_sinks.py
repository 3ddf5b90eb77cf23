"""A plan lists a handler's migrations, and a sink loses no row without consent."""

from dataclasses import replace

import pytest
from rich.console import Console

from standfastctl.cluster.plan.plan import plan
from standfastctl.tasks.plan.plan import as_object
from standfastctl.tasks.plan.screen import show
from tests.unit import programs_base
from tests.unit.cluster.plan.plan_base import running, seen, sets
from tests.unit.inventory_base import loaded
from tests.unit.programs_base import HANDLER, put

MIGRATES = "consumers: {billing: {sink: warehouse, migrations: [sql]}}"


@pytest.fixture
def root(tmp_path, monkeypatch):
    seen()  # renders the lab's sets, once, from the real project folder
    put(tmp_path, "sql/1.sql")
    return programs_base.project(tmp_path, monkeypatch)


def planned(cluster, machines, allowed=()):
    there = {name: replace(of, meta_properties={}) for name, of in machines.items()}
    return plan(cluster, sets(cluster), replace(seen(), machines=there), [], allowed)


def stage(machines, cluster):
    """The machines after a deploy of `cluster`, and before its roll."""
    old, new = machines["kafka1"], running(cluster)["kafka1"].sets
    both = {
        name: replace(here, staged=new[name].staged, files=here.files | new[name].files)
        for name, here in old.sets.items()
    }
    return {"kafka1": replace(old, sets=both)}


def test_it_lists_the_migrations_that_the_running_version_lacks(root, capsys):
    cluster = loaded(root, HANDLER, MIGRATES)
    before = running(cluster)
    assert planned(cluster, before).migrations == ()
    put(root, "sql/10.sql"), put(root, "sql/2.sql")
    found = planned(cluster, before)
    assert as_object(cluster, found)["migrations"] == [
        {"consumer": "billing", "file": name, "staged": False} for name in ("2.sql", "10.sql")
    ]
    show(found, "standfastctl deploy", Console())
    assert "billing: 10.sql" in capsys.readouterr().out and not found.refused
    assert [one.staged for one in planned(cluster, stage(before, cluster)).migrations] == [True] * 2
    assert len(planned(cluster, {}).migrations) == 3  # before the first deploy


def test_a_migration_that_has_run_must_not_change_but_one_that_failed_may(root):
    cluster = loaded(root, HANDLER, MIGRATES)
    before = running(cluster)
    put(root, "sql/2.sql", "a mistake")
    failed = stage(before, cluster)
    put(root, "sql/2.sql", "corrected")
    assert not planned(cluster, failed).refused
    put(root, "sql/1.sql", "changed")
    found = planned(cluster, failed)
    assert (found.code, [one.what for one in found.refused]) == (1, ["migration 1.sql of billing"])
    elsewhere = loaded(root, HANDLER, MIGRATES, "sinks: {warehouse: {database: other}}")
    found = planned(elsewhere, failed)
    assert (found.refused, len(found.migrations)) == ((), 2)


def keeping(root, retention, *patches):
    return loaded(root, f"sinks: {{warehouse: {{retention: {retention}}}}}", *patches)


@pytest.mark.parametrize(
    ("old", "new", "deletes"),
    [("null", "90d", True), ("90d", "30d", True), ("30d", "90d", False), ("30d", "null", False)],
)
def test_a_first_or_lower_retention_needs_consent_once(root, old, new, deletes):
    before, cluster = running(keeping(root, old)), keeping(root, new)
    names = [one.allow for one in planned(cluster, before).refused]
    assert names == ["sink-retention:warehouse"] * deletes
    assert not planned(cluster, before, names).refused
    assert not planned(cluster, stage(before, cluster)).refused


def test_a_new_collector_needs_it_only_for_rows_that_are_there(root):
    before = running(loaded(root))
    second = "{topics: [trades], sink: %s, dead_letter: trades.dead-letter}"
    renamed = f"consumers: {{collector: REMOVED, second: {second % 'warehouse'}}}"
    assert "sink-retention:warehouse" in planned(keeping(root, "90d", renamed), before).allow
    local = "sinks: {local: {kind: sqlite, retention: 90d}}"
    assert not planned(loaded(root, local, f"consumers: {{b: {second % 'local'}}}"), before).allow
