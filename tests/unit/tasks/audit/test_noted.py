"""What an audit and a refill leave for the page and the alarm."""

import pytest

from standfast.collector.audit.together import together
from standfast.ranges import Ranges
from standfastctl import connect, tasks
from standfastctl.tasks import lock
from standfastctl.tasks.audit import audit, refill
from tests.unit.audit_base import answer
from tests.unit.verify_base import lab

GOOD = 'standfast_audit_good{collector="archive"} 1.0'


@pytest.fixture
def written(monkeypatch):
    commands = []
    monkeypatch.setattr(connect, "begin", lambda doing: lab())
    monkeypatch.setattr(tasks, "run_on", lambda _c, _n, line: commands.append(line) or {"a": ""})
    return commands


def finds(monkeypatch, stored, **more):
    found = audit.Found(lab(), {"archive": together([answer(stored=stored)], {})}, **more)
    monkeypatch.setattr(audit, "audit", lambda *_: found)


@pytest.mark.parametrize(("since", "ledger", "noted"), [("", "l", True), ("2h", "", False)])
def test_a_good_audit_of_all_that_a_collector_reads_is_noted(
    monkeypatch, written, since, ledger, noted
):
    finds(monkeypatch, [[0, 9]], unlogged=Ranges())
    assert audit.main("", "", since, "", ledger, as_json=False) == 0
    assert any(GOOD in line for line in written) == noted


@pytest.mark.parametrize("code", [0, 1])
def test_only_a_refill_that_brought_everything_ends_the_finding(monkeypatch, written, code):
    finds(monkeypatch, [[0, 4]])
    monkeypatch.setattr(refill, "show", lambda *_: None)
    monkeypatch.setattr(lock, "announce", lambda *_: None)
    monkeypatch.setattr(refill, "bring_all", lambda *_: code)
    assert refill.main("", "", "", "", 0.0, yes=True) == code
    assert (GOOD in written[-1]) == (code == 0)
