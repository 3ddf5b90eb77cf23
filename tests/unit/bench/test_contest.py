"""A contest is fair, and its page says what was measured."""

import json
from functools import partial
from pathlib import Path

import pytest

from bench import contest


def test_each_round_begins_with_another_and_warming_up_does_not_count() -> None:
    turns = []

    def turn(name: str) -> contest.Figures:
        turns.append(name)
        return {"turn": len(turns)}

    found = contest.hold({name: partial(turn, name) for name in "abc"}, rounds=2, warm_up=1)
    assert "".join(turns) == "cab" + "abc" + "bca"
    assert found["a"]["turn"] == [4, 9]
    assert len(found["a"][contest.BUSY]) == 2


def test_a_ratio_is_of_the_same_round() -> None:
    found = {"a": {"n": [10, 20, 90]}, "b": {"n": [40, 10, 30]}}
    assert "| a | 20 (10 to 90) | 2 (0.25 to 3) |" in contest.table(found, against="b")


def test_a_new_result_takes_the_place_of_its_old_one_alone(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(contest, "_plot", lambda *_: None)
    (page := tmp_path / contest.PAGE).parent.mkdir(parents=True)
    below = "<!-- end -->\nwords\n<!-- two -->\nkept\n<!-- end -->\n"
    page.write_text(f"above\n<!-- one -->\nstale\n{below}")
    found = {"a": {"n": [1.0, 2.0]}}
    contest.publish("one", found, root=tmp_path)
    text = page.read_text()
    assert text.startswith("above\n<!-- one -->\n|") and text.endswith(below)
    assert "stale" not in text
    assert json.loads((tmp_path / contest.RESULTS / "one.json").read_text())["rounds"] == found
