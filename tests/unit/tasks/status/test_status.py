"""What `status` prints, of what real clusters answered: the screen in any width, and --json."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.status.overview import HostView, Lag, LastRoll, Process
from standfastctl.tasks.status.screen import behind, process
from standfastctl.tasks.status.status import as_object, judged, rendered
from tests.unit import snapshots_base as captured
from tests.unit.tasks.status.status_base import LAB, SETS, drawn, status

KEYS = {
    "at", "causes", "cluster", "due", "groups", "headline", "hosts", "last_roll", "next",
    "not_staged", "offsite", "producers", "state", "unknown", "unrendered", "retention",
    "applications",
    "controls",
}  # fmt: skip
HOST = {
    "address", "broker", "controller", "disk", "hosted", "in_sync", "leads", "processes",
    "registered", "unasked", "voter", "zookeeper",
}  # fmt: skip


@pytest.mark.parametrize("width", [40, 60, 80, 100, 160])
@pytest.mark.parametrize("name", captured.names())
def test_the_screen_keeps_to_its_width_and_hides_nothing(name: str, width: int) -> None:
    shown = status(name)
    text = drawn(shown, width)
    assert max(map(len, text.splitlines())) <= width
    # Words of a sentence, wherever it was broken.
    words = text.split()
    assert not [w for w in shown.verdict.headline.split() if w not in words]
    assert not [w for cause in shown.verdict.causes for w in cause.do.split() if w not in words]
    for host in LAB.voters:
        assert host in words
    assert "…" not in text


def test_a_healthy_cluster_fits_on_a_small_terminal() -> None:
    assert len(drawn(status("healthy"), 80).splitlines()) < 24


def test_a_pipe_gets_no_spaces_at_the_ends_of_lines() -> None:
    lines = drawn(status("machine-dead")).splitlines()
    assert [line.rstrip() for line in lines] == lines
    assert "\x1b" not in "".join(lines)


def test_a_terminal_sees_the_same_words() -> None:
    shown = status("machine-dead")
    assert drawn(shown).split() == drawn(shown, terminal=True).split()


def test_the_next_thing_to_do_stands_under_the_first_cause() -> None:
    lines = drawn(status("machine-dead")).splitlines()
    assert lines[0].startswith("degraded: another failure may stop writes")
    assert lines[1] == "- kafka2 is unreachable: powered off, disconnected or hung"
    assert lines[2].startswith("  next: switch kafka2 on, or fix the network; if destroyed")


def test_what_nobody_knows_is_a_question_mark_and_no_number() -> None:
    rows = {line.split("  ")[0]: line for line in drawn(status("all-down")).splitlines()}
    for title in ("Kafka", "leads", "in sync", "disk days left"):
        assert rows[title].split(title)[1].split() == ["?", "?", "?"]
    assert rows["collector"].split()[1:] == ["?", "?"]
    # The witnesses live, and serve nobody.
    assert rows["ZooKeeper"].split()[1:] == ["?", "?", "?", "none", "none"]


def test_many_causes_do_not_push_the_hosts_off_the_screen() -> None:
    shown = status("healthy")
    cause = status("machine-dead").verdict.causes[0]
    many = tuple(replace(cause, what=f"cause {n}", do=f"do {n}") for n in range(20))
    text = drawn(replace(shown, verdict=replace(shown.verdict, causes=many)))
    assert "cause 7" in text
    assert "cause 8" not in text
    assert "and 12 more: standfastctl status --json" in text


# --- cells ---


@pytest.mark.parametrize(
    ("found", "text"),
    [
        (Process("u", "active", 300.0, 0, False), "5 min"),
        (Process("u", "active", 300.0, 2, False), "5 min (2)"),
        (Process("u", "active", 300.0, 2, True), "5 min (2) stale"),
        (Process("u", "failed", None, 2, False), "failed"),
        (Process("u", "", None, 0, False), "none"),
    ],
)
def test_a_process_in_a_cell(found: Process, text: str) -> None:
    assert process(found).plain == text


@pytest.mark.parametrize(
    ("found", "records", "seconds"),
    [
        (Lag(0, 0.0), "0", "0"),
        (Lag(12_345, 61.4), "12,345", "61"),
        (Lag(5, None), "5", "?"),
        (Lag(5, 1.0, 2), "5 + ? in 2", "1"),
        (Lag(None, None, complaint="why"), "?", "?"),
        (Lag(None, None), "-", "-"),
    ],
)
def test_a_lag_in_cells(found: Lag, records: str, seconds: str) -> None:
    assert tuple(cell.plain for cell in behind(found)) == (records, seconds)


# --- what is below ---


def test_a_stale_process_is_marked_and_named() -> None:
    shown = status("healthy")
    step = Due("kafka1", "kafka", "kafka.service", "restart", "b", "a", ("x: 1 -> 2",))
    steps = {("kafka1", "kafka"): step}
    seen = captured.seen("healthy")
    from standfastctl.cluster.status.overview import overview

    shown = replace(shown, steps=steps, overview=overview(LAB, seen, steps))
    lines = drawn(shown).splitlines()
    assert any(line.startswith("  kafka") and line.count("stale") == 1 for line in lines)
    assert "stale      unknown for kafka2" in drawn(status("machine-dead")).splitlines()


@pytest.mark.parametrize(("event", "whole"), [("step", False), ("stopped", True)])
def test_a_steps_changes_are_cut_short_and_the_reason_for_a_stop_is_not(event, whole):
    shown, sentence = status("healthy"), f"kafka on kafka3: ({'set a=b; ' * 100}omega)"
    roll = LastRoll("x", shown.at, "ops@desk", event, sentence, False)
    text = drawn(replace(shown, overview=replace(shown.overview, last_roll=roll)))
    assert ("kafka3: (set a=b" in text, "omega" in text) == (True, whole)


def test_where_nothing_can_be_rendered_the_rest_is_said_all_the_same(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    missing = replace(LAB.kafka, archive=LAB.path.parent / "no-such-archive.tar")
    sets, why = rendered(replace(LAB, kafka=missing))
    assert why
    assert {s.unit for s in sets["kafka1"]} == {
        "zookeeper.service", "kafka.service", "standfast-metrics.service",
        "standfast-probe.service", "standfast-alert.service", "standfast-guardian.service",
        *(f"consumer-{name}.service" for name in LAB.consumers),
    }  # fmt: skip
    shown = judged(LAB, sets, why, captured.seen("healthy"))
    assert shown.verdict.state == "full"
    assert f"stale      unknown: {why.split()[0]}" in drawn(shown, 160)
    found = as_object(shown)
    assert (found["due"], found["not_staged"], found["unrendered"]) == (None, None, why)


# --- JSON ---


@pytest.mark.parametrize("name", captured.names())
def test_the_json_has_the_same_keys_whatever_is_dead(name: str) -> None:
    found: dict[str, Any] = json.loads(json.dumps(as_object(status(name))))
    assert set(found) == KEYS
    assert found["hosts"].keys() == LAB.voters.keys()
    assert all(set(host) == HOST for host in found["hosts"].values())
    assert found["groups"].keys() == LAB.consumers.keys()
    assert found["state"] in ("full", "degraded", "last stand", "down")


def test_the_docstring_documents_every_key() -> None:
    from standfastctl.tasks.status import status as module

    text = module.__doc__ or ""
    disk = as_object(status("healthy"))["hosts"]["kafka1"]["disk"]
    names = {*KEYS, *HOST, *disk, *vars(Lag(None, None)), *vars(Process("", "", None, 0, False))}
    assert not [name for name in names if name not in text]


def test_the_json_counts_what_the_screen_shows() -> None:
    found = as_object(status("consumer-down"))
    assert found["groups"]["collector"]["records"] == 12
    host = found["hosts"]["kafka2"]
    assert host["processes"]["collector"]["state"] == "inactive"
    assert host["in_sync"] == host["hosted"] == 24
    assert HostView(**host).leads == host["leads"]


def test_an_empty_answer_is_drawn_too() -> None:
    shown = judged(LAB, SETS, "", snapshot({"at": 1.0}))
    assert shown.verdict.state == "down"
    assert "?" in drawn(shown, 60)
