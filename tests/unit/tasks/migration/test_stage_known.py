"""How a command learns the stage of a migration, and which quorum rules."""

from __future__ import annotations

from dataclasses import replace
from unittest.mock import MagicMock

import pytest

from standfastctl import connect, tasks
from standfastctl.cluster.migration import phases
from standfastctl.cluster.observed.seen import Registry
from standfastctl.connect.inventory import MIGRATION, at_its_stage, note
from standfastctl.errors import RemoteError
from standfastctl.tasks.lock import Held
from standfastctl.tasks.migration import migrate
from standfastctl.tasks.recovery import rescue
from tests.unit import migration_base as base
from tests.unit.inventory_base import loaded
from tests.unit.migration_base import COPY, MOVED, RETURNING, START, at, machine

DRY = migrate.Options(False, False, True, True, 1, "", False)


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    """Its machines are at stage 3, and this control node has no note."""
    found = loaded(tmp_path, "metadata: kraft")
    found.security.authority.mkdir(exist_ok=True)
    seen = base.seen(**dict.fromkeys(found.nodes, machine(MOVED)))
    monkeypatch.setattr(connect, "cluster", lambda: at_its_stage(found))
    monkeypatch.setattr(connect, "begin", lambda _: at_its_stage(found))
    monkeypatch.setattr(tasks, "rendered", lambda _: {})
    monkeypatch.setattr(tasks.ask, "everything", lambda *_, **__: seen)
    monkeypatch.setattr(tasks, "snapshot", lambda answer: answer)
    monkeypatch.setattr(migrate, "load", lambda _: found)
    monkeypatch.setattr(migrate, "_look", lambda _: seen)
    monkeypatch.setattr(migrate, "mismatches", lambda *_: [])
    monkeypatch.setattr(migrate, "Lock", MagicMock())
    monkeypatch.setattr(migrate, "_go", lambda *_: pytest.fail("a dry run changes no machine"))
    return found


def test_commands_act_on_the_noted_stage_while_the_inventory_asks_for_a_migration(cluster):
    assert at_its_stage(cluster) == phases.at(cluster, START)
    for move in phases.CHANGES:
        note(cluster, move, MIGRATION)
        assert at_its_stage(cluster) == phases.at(cluster, move)
    assert at_its_stage(replace(cluster, metadata="zookeeper")).migrating is None


def test_a_note_that_cannot_be_read_names_its_repair(cluster, capsys):
    (cluster.security.authority / MIGRATION).write_text("{")
    with pytest.raises(SystemExit):
        at_its_stage(cluster)
    assert "remove it; standfastctl migrate --dry" in capsys.readouterr().err


@pytest.mark.parametrize("task", ["last-stand", "restore", "rescue", "replace"])
def test_no_command_writes_to_a_quorum_on_a_stale_note(task, cluster, capsys):
    with pytest.raises(SystemExit, match="1"):
        tasks.refuse_unsupported(task)
    assert f"the machines are at {phases.named(MOVED)}" in capsys.readouterr().err


def test_a_dry_run_notes_the_machines_stage_and_so_ends_that_refusal(cluster, capsys):
    assert migrate.main(DRY) == 0
    assert f"next: {phases.following(MOVED)}" in capsys.readouterr().out
    assert at_its_stage(cluster).migrating == MOVED
    tasks.refuse_unsupported("replace")


def test_a_dry_run_leaves_the_note_to_whoever_holds_the_lock(cluster):
    migrate.Lock.return_value.__enter__.side_effect = Held("a migration")
    assert migrate.main(DRY) == 0
    assert at_its_stage(cluster).migrating == START


@pytest.mark.parametrize("move", [COPY, RETURNING], ids=phases.named)
def test_a_rescue_asks_the_quorum_that_has_claimed_zookeeper(move, monkeypatch):
    answers = [Registry(controller=1), Registry(controller=1004), Registry(complaint="no quorum")]
    monkeypatch.setattr(rescue.ask, "registry", lambda of: {"zookeeper": answers}[of.metadata])
    monkeypatch.setattr(rescue, "registry", lambda left: left.pop(0))
    assert [rescue._ruling(at(move)).metadata for _ in range(2)] == ["zookeeper", "kraft"]
    with pytest.raises(RemoteError, match="no quorum"):
        rescue._ruling(at(move))
    assert rescue._ruling(at(MOVED)) == at(MOVED)
