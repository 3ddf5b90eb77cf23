"""What a roll says before it does anything."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll.due import Due
from standfastctl.tasks.lock import Held
from standfastctl.tasks.roll.roll import Roll
from standfastctl.tasks.roll.screen import View
from standfastctl.tasks.roll.step import Stepper, Stopped
from tests.unit import snapshots_base as captured
from tests.unit import verify_base

LAB = verify_base.lab()
SETS = {name: verify_base.sets(name) for name in LAB.voters}
AWAY = {"complaint": "unreachable over SSH: timed out"}


def roll(monkeypatch: pytest.MonkeyPatch, answers: dict[str, Any]) -> Roll:
    """A roll that sees this at each look."""
    monkeypatch.setattr(Roll, "look", lambda _: snapshot(answers))
    return Roll(LAB, SETS, lambda _: True, 0.0, None)  # type: ignore[arg-type]


def rolled(monkeypatch: pytest.MonkeyPatch, *away: str, **answers: Any) -> int:
    """How a roll of a healthy cluster ends, of which these machines cannot be asked."""
    found = {**captured.answers("healthy"), **answers}
    found["machines"] = {**found["machines"], **dict.fromkeys(away, AWAY)}
    return roll(monkeypatch, found).run(yes=True)


def test_a_roll_that_no_machine_answers_says_so_and_never_that_nothing_is_to_do(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        rolled(monkeypatch, *LAB.voters)
    assert ended.value.code == 1
    said = capfd.readouterr()
    assert "kafka1: unreachable over SSH" in said.out.splitlines()[0]
    assert "all machines are unreachable" in said.err
    assert "nothing to roll" not in said.out


def test_a_roll_says_first_what_it_could_not_ask(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    assert rolled(monkeypatch, "witness1") == 1
    first, last = capfd.readouterr().out.splitlines()
    assert "witness1: unreachable" in first
    assert last == (
        "pending changes on witness1 are unknown; elsewhere every process runs the staged "
        "configuration"
    )
    assert rolled(monkeypatch) == 0


def test_a_roll_needs_more_than_ssh(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit):
        rolled(monkeypatch, by="kafka1")
    assert "cannot reach Kafka (9092) or ZooKeeper (2181): open" in capfd.readouterr().err


def test_without_a_dead_machine_all_is_rolled_but_what_needs_it(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    answers = captured.answers("machine-dead")
    for part in ("machines", "voters", "brokers", "overrides"):  # as it is not asked
        answers[part].pop("kafka2", None)
    going = roll(monkeypatch, answers)
    going.cluster = replace(LAB, without=frozenset({"kafka2"}))
    assert going.run(yes=True) == 0
    assert "nothing to roll" in capfd.readouterr().out
    machines = answers["machines"]
    outdate(machines["kafka1"]["sets"]["kafka"])
    assert going.run(yes=True) == 1
    said = " ".join(capfd.readouterr().out.split())
    assert said.endswith("fall below min ISR during the restart; switch kafka2 on first")
    for service in ("zookeeper", "probe", "collector"):
        outdate(machines["kafka1"]["sets"][service])
    assert [s.service for s in going.order(going.look())] == ["zookeeper", "probe", "collector"]


def outdate(service: dict[str, Any]) -> None:
    """Let it run on another set than is staged."""
    service["files"]["0123456789abcdef"] = {}
    service |= dict.fromkeys(("current", "good", "running", "started"), "0123456789abcdef")


@pytest.mark.parametrize("name", ["last-stand", "narrowed"])
def test_nothing_is_rolled_in_a_last_stand(
    name: str, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit):
        roll(monkeypatch, captured.answers(name)).run(yes=True)
    assert "roll: refused: " in capfd.readouterr().err


@pytest.mark.parametrize(("name", "opens"), [("healthy", True), ("broker-missing", False)])
def test_each_step_waits_for_its_gate(
    name: str, opens: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    answers = captured.answers(name)
    here = answers["machines"]["kafka1"]["sets"]["kafka"]
    here["files"]["0123456789abcdef"], here["staged"] = {}, "0123456789abcdef"
    going = roll(monkeypatch, answers)
    if opens:
        step = going.next()
        assert step
        assert step.name == "kafka on kafka1"
        going.done.append(step)
        with pytest.raises(Stopped, match="who changes it"):
            going.next()
        return
    with pytest.raises(
        Stopped, match="kafka on kafka1 is next, but it is not safe to proceed"
    ) as stop:
        going.next()
    assert "broker 2" in str(stop.value.findings[0])


def test_a_roll_makes_live_only_what_it_showed(monkeypatch: pytest.MonkeyPatch) -> None:
    """What somebody stages after the table was shown waits for the next roll."""
    answers = captured.answers("healthy")
    going = roll(monkeypatch, answers)
    going.shown = snapshot(answers)
    for host, fingerprint in (("kafka1", "0123456789abcdef"), ("kafka2", "1123456789abcdef")):
        here = answers["machines"][host]["sets"]["kafka"]
        here["files"][fingerprint], here["staged"] = {}, fingerprint
        if host == "kafka1":
            going.shown = snapshot(answers)
    monkeypatch.setattr(Roll, "look", lambda _: snapshot(answers))
    step = going.next()
    assert step
    assert step.name == "kafka on kafka1"
    here = answers["machines"]["kafka1"]["sets"]["kafka"]
    here["staged"] = here["running"]
    with pytest.raises(
        Stopped, match="kafka on kafka2 has a pending change that it did not have when this roll"
    ):
        going.next()


def test_no_step_is_taken_after_another_roll_took_the_lock(monkeypatch: pytest.MonkeyPatch) -> None:
    class Lost:
        def keep(self) -> None:
            raise Held("a roll by ops@desk is at work, says kafka1")

    going = Roll(LAB, SETS, lambda _: True, 0.0, Lost())  # type: ignore[arg-type]
    monkeypatch.setattr(Stepper, "take", lambda *_: pytest.fail("it went on"))
    with pytest.raises(Stopped, match="ops@desk"):
        going.take(Due("kafka1", "kafka", "kafka.service", "restart", "new", "old"))


@pytest.mark.parametrize("text", ["row[price] -> row[amount]", 're.split("[/,]", row)', "a:id:b"])
def test_no_text_is_read_as_markup(text, capsys):
    view = View({})
    view.table([Due("kafka1", "script", "", "restart", "new", "old", (text,))])
    view.console.print(text)
    assert capsys.readouterr().out.count(text) == 2
