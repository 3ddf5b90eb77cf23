"""When a step of a roll is over, and when what a process had before is put back."""

from __future__ import annotations

import shlex
import subprocess
from dataclasses import replace
from operator import length_hint
from types import SimpleNamespace

import pytest

from standfastctl import connect
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.observed.seen import GroupSeen, Snapshot
from standfastctl.cluster.roll import commands
from standfastctl.cluster.roll.due import Due
from standfastctl.tasks.roll import step as golive
from standfastctl.tasks.roll.journal import Journal
from standfastctl.tasks.roll.screen import View
from standfastctl.tasks.roll.step import Stepper, Stopped, Unwell
from standfastd.probe.decide import PATIENCE
from tests.unit import snapshots_base as captured
from tests.unit import verify_base
from tests.unit.clock_base import Clock

LAB = verify_base.lab()
STEP = Due("kafka1", "kafka", "kafka.service", "restart", "new", "old")
LIVE = next(s.fingerprint for s in verify_base.sets("kafka1") if s.service == "kafka")
DONE = replace(STEP, fingerprint=LIVE)  # the captured broker runs with it
LOST = Finding("broker 1", "a canary's acknowledgement", "none", "its journal")


@pytest.fixture(autouse=True)
def canaries(monkeypatch: pytest.MonkeyPatch) -> list[list[Finding]]:
    """What becomes of the next canaries; those after them are acknowledged."""
    ends: list[list[Finding]] = []
    monkeypatch.setattr(golive, "unacknowledged", lambda *_: ends.pop(0) if ends else [])
    return ends


def settled(monkeypatch: pytest.MonkeyPatch, step: Due = STEP, **changes: object) -> Stopped:
    """How the wait for a healthy process ends, with no time for it, where this is seen."""
    seen = replace(captured.seen("healthy"), **changes)  # type: ignore[arg-type]
    monkeypatch.setattr(Stepper, "look_at", lambda *_: seen)
    stepper = Stepper(LAB, {}, 0.0, Journal(LAB), View({}))
    with pytest.raises(Stopped) as stopped:
        stepper.settle(step)
    return stopped.value


def test_a_host_that_cannot_be_asked_keeps_its_new_set(monkeypatch: pytest.MonkeyPatch) -> None:
    why = "systemd did not answer within 10 s"
    stop = settled(monkeypatch, machines={}, unasked={"kafka1": why})
    assert not isinstance(stop, Unwell)
    assert "kafka1 did not report on kafka on kafka1" in str(stop)
    assert why in str(stop.findings[0])


def test_a_process_that_is_not_well_gets_back_what_it_had(monkeypatch: pytest.MonkeyPatch) -> None:
    assert isinstance(settled(monkeypatch), Unwell)  # it runs with another set than the step's


def test_a_gate_that_reads_is_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    """A broker's gate reads the end of its log, which may take longer than a process has."""
    seen = captured.seen("healthy")
    shown = seen.machines["kafka1"].units["kafka.service"]
    monkeypatch.setitem(shown, "ActiveState", "activating")
    monkeypatch.setitem(shown, "SubState", "start-pre")
    monkeypatch.setattr(golive, "EVERY", 0.0)
    looks = []

    def look_at(*_: object) -> Snapshot:
        looks.append(len(looks))
        if len(looks) == 5:
            monkeypatch.setitem(shown, "SubState", "auto-restart")
        return seen

    monkeypatch.setattr(Stepper, "look_at", look_at)
    stepper = Stepper(LAB, {}, 0.0, Journal(LAB), View({}))
    with pytest.raises(Unwell):
        stepper.settle(STEP)
    assert len(looks) == 5


def test_what_is_ill_elsewhere_puts_nothing_back(monkeypatch: pytest.MonkeyPatch) -> None:
    stop = settled(monkeypatch, DONE, voters=captured.seen("zookeeper-out-of-sync").voters)
    assert not isinstance(stop, Unwell)
    assert "kafka on kafka1 is up; the cluster did not" in str(stop)


def test_a_process_is_well_after_several_healthy_looks_in_a_row(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    well = captured.seen("healthy")
    ill = replace(well, voters=captured.seen("zookeeper-out-of-sync").voters)
    looks = iter([well, well, ill, well, well, well, well])
    monkeypatch.setattr(golive, "EVERY", 0.0)
    monkeypatch.setattr(Stepper, "look_at", lambda *_: next(looks))
    Stepper(LAB, {}, 600.0, Journal(LAB), View({})).settle(DONE)
    assert len(list(looks)) == 1


def test_the_deadline_ends_the_wait_only_at_a_look_that_is_not_healthy(monkeypatch):
    well = captured.seen("healthy")
    ill = replace(well, voters=captured.seen("zookeeper-out-of-sync").voters)
    looks = iter([well, well, well, well, well, ill, well])
    monkeypatch.setattr(golive, "EVERY", 0.0)
    monkeypatch.setattr(Stepper, "look_at", lambda *_: next(looks))
    stepper = Stepper(LAB, {}, 0.0, Journal(LAB), View({}))
    stepper.settle(DONE)
    with pytest.raises(Stopped, match="the cluster did not recover") as stopped:
        stepper.settle(DONE)
    assert stopped.value.findings
    assert len(list(looks)) == 1


@pytest.mark.parametrize(
    "offsets",
    [
        pytest.param([{}, {0: 5}, {0: 6}], id="no leader at first"),
        pytest.param([{0: 9}, *[{0: 9, 1: 5}] * 4, {0: 9, 1: 6}], id="stuck where none led"),
        pytest.param([{0: 5}, {}, {0: 6}], id="no leader later"),
    ],
)
def test_consumers_are_judged_on_every_partition_that_gets_a_leader(monkeypatch, offsets):
    """Each look has the offsets of the partitions with a leader. Only the last shows progress."""
    well = captured.seen("healthy")
    looks = (
        replace(
            well,
            ends={"trades": dict.fromkeys(at, 9)},
            groups=dict.fromkeys(well.groups, GroupSeen({"trades": at})),
        )
        for at in offsets + offsets[-1:] * golive.IN_A_ROW["kafka"]
    )
    monkeypatch.setattr(golive, "EVERY", 0.0)
    monkeypatch.setattr(Stepper, "look_at", lambda *_: next(looks))
    Stepper(LAB, {}, 600.0, Journal(LAB), View({})).settle(DONE)
    assert len(list(looks)) == 1


@pytest.mark.parametrize("rest", ["healthy", "zookeeper-out-of-sync"])
def test_a_broker_that_acknowledges_no_write_is_not_well(monkeypatch, canaries, rest):
    canaries.append([LOST])
    stop = settled(monkeypatch, DONE, voters=captured.seen(rest).voters)
    assert isinstance(stop, Unwell)
    assert stop.findings[0] == LOST


def test_a_broker_that_was_down_must_acknowledge_a_write_too(monkeypatch, canaries):
    canaries.append([LOST])
    assert settled(monkeypatch, replace(DONE, down=True)).findings == [LOST]


@pytest.mark.parametrize("seen_by", ["metadata", "a look"])
def test_a_broker_is_elected_in_steps_first_and_their_time_is_not_held_against_it(
    monkeypatch, seen_by
):
    well, events = captured.seen("healthy"), []
    looks = iter([replace(well, brokers={})] * (seen_by == "metadata") + [well] * 4)
    monkeypatch.setattr(golive, "EVERY", 0.0)
    monkeypatch.setattr(golive, "time", clock := Clock())
    monkeypatch.setattr(Stepper, "look_at", lambda *_: next(looks))
    monkeypatch.setattr(golive, "rejoined", lambda *_: True)
    monkeypatch.setattr(golive.gates, "led", lambda *_: [] if "rest" in events else [LOST])
    monkeypatch.setattr(golive, "elect_preferred", lambda *_: events.append("rest"))

    def once(_):
        seconds = 0 if events else 20
        events.append(f"{seconds} s of steps, with {length_hint(looks)} looks left")
        clock.sleep(seconds)
        return seconds

    monkeypatch.setattr(golive.HandBack, "once", once)
    Stepper(LAB, {}, 10.0, Journal(LAB), View({})).settle(DONE)
    assert events[0] == f"20 s of steps, with {4 if seen_by == 'metadata' else 3} looks left"
    assert events[-1] == "rest"


def test_a_process_that_crashed_must_outlast_the_probes_patience(monkeypatch):
    """One that hangs soon after each start looks well until the probe ends it."""
    seen = captured.seen("healthy")
    shown = seen.machines["kafka1"].units["kafka.service"]
    looks = []

    def look_at(*_):
        monkeypatch.setitem(shown, "NRestarts", "1" if looks else "0")
        looks.append(seen)
        return seen

    needed = PATIENCE / golive.EVERY
    monkeypatch.setattr(golive, "EVERY", 0.0)
    monkeypatch.setattr(Stepper, "look_at", look_at)
    Stepper(LAB, {}, 600.0, Journal(LAB), View({})).settle(DONE)
    assert len(looks) > needed + 5


def test_only_looks_at_the_whole_cluster_end_a_step(monkeypatch: pytest.MonkeyPatch) -> None:
    """While a process starts, the servers are asked for no more than it."""
    well = captured.seen("healthy")
    looks = iter([replace(well, brokers={})] * 2 + [well] * 4)
    asked: list[bool] = []

    def look_at(_: Stepper, __: str, parts: tuple[str, ...]) -> Snapshot:
        asked.append(parts == golive.AROUND)
        return next(looks)

    monkeypatch.setattr(golive, "EVERY", 0.0)
    monkeypatch.setattr(Stepper, "look_at", look_at)
    Stepper(LAB, {}, 600.0, Journal(LAB), View({})).settle(DONE)
    assert asked == [True, False, False, True, True, True]


def test_a_process_that_is_not_well_gets_back_its_set_and_the_new_one_is_never_good(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ran: list[str] = []
    ends = iter([Unwell("kafka on kafka1 was not well"), None])

    def settle(_: Stepper, step: Due) -> None:
        if error := next(ends):
            raise error

    monkeypatch.setattr(connect, "run", lambda *words, seconds: ran.append(words[-1]) or "")
    monkeypatch.setattr(Journal, "write", lambda *_, **__: None)
    monkeypatch.setattr(Stepper, "settle", settle)
    with pytest.raises(Stopped, match="; it was rolled back"):
        Stepper(LAB, {}, 0.0, Journal(LAB), View({})).take(STEP, "1 of 1")
    changes = [command for command in ran if "ln -sfn" in command]
    restart = commands.restart
    assert changes == [restart("kafka", "kafka.service", name) for name in ("new", "old")]


def test_a_failed_rollback_tells_the_bad_sets_findings_from_the_present_ones(monkeypatch):
    now = replace(LOST, found="an error")

    def settle(*_):
        raise Unwell("it keeps crashing", [now])

    monkeypatch.setattr(Stepper, "command", lambda *_: None)
    monkeypatch.setattr(Journal, "write", lambda *_: None)
    monkeypatch.setattr(Stepper, "settle", settle)
    with pytest.raises(Stopped, match="still unhealthy: it keeps crashing") as stopped:
        Stepper(LAB, {}, 0.0, Journal(LAB), View({})).put_back(STEP, Unwell("it failed", [LOST]))
    assert list(map(str, stopped.value.findings)) == [f"before the rollback, {LOST}", str(now)]


def test_a_new_version_of_a_script_is_watched_longer_on_its_first_host(monkeypatch):
    looks, well = [], captured.seen("healthy")
    mark = well.machines["kafka1"].set_of("large-trades").running
    step = Due("kafka1", "large-trades", "consumer-large-trades.service", "restart", mark, "old")
    monkeypatch.setattr(golive, "EVERY", 0.0)
    monkeypatch.setattr(Stepper, "look_at", lambda *_: looks.append(1) or well)
    stepper = Stepper(LAB, {}, 600.0, Journal(LAB), View({}))
    stepper.settle(step)
    assert len(looks) == golive.STEADY
    stepper.history.done.add(("kafka2", "large-trades"))
    stepper.settle(step)
    assert len(looks) == golive.STEADY + golive.CONSUMER_IN_A_ROW


@pytest.mark.parametrize(("service", "found"), [("large-trades", ["expr: no"]), ("kafka", [])])
def test_a_programs_last_line_stands_in_for_an_error(monkeypatch, service, found):
    monkeypatch.setattr(
        connect, "run", lambda *words, seconds: "expr: no\n" * ("tail" in words[-1])
    )
    step = SimpleNamespace(service=service, unit="some.service", host="kafka1")
    said = Stepper.last_words(SimpleNamespace(cluster=verify_base.lab()), step, 0)
    assert [finding.found for finding in said] == found


def test_a_restart_goes_on_where_selinux_denies_the_reset_of_its_unit():
    denying = 'systemctl() { echo "$1"; [ "$1" != reset-failed ]; }; '
    ends = commands.restart("kafka", "kafka.service", "new").partition(commands.SYNC)[2]
    script = shlex.split(f"'{ends}")[0]
    said = subprocess.check_output(["sh", "-c", f"{denying}true{script}"], text=True, timeout=60)
    assert said.split() == ["daemon-reload", "reset-failed", "restart"]


def test_a_step_flushes_its_link_and_not_the_brokers_disk():
    restart = commands.restart("kafka", "kafka.service", "new")
    for command in (restart, commands.applied("kafka", "new"), commands.good("kafka", "new")):
        assert "&& sync -f /etc/standfast" in command.partition("mv -T")[2]
        assert command.count("sync") == 1
