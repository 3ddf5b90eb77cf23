"""A host that cannot be asked is never an absence, and an incomplete search can be resumed."""

import json
import shlex
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from standfast.errors import UserError
from standfastctl import connect, resume
from standfastctl.cli.frame import COMMANDS
from standfastctl.cluster.topics.move import Span
from standfastctl.errors import RemoteError, Unreachable
from standfastctl.tasks.audit.audit import Asked
from standfastctl.tasks.topics import fates, records, search
from tests.unit.snapshots_base import LAB

SPANS = {f"trades/{n}": Span(5, 50) for n in range(6)}


def query(asked=None, **options):
    log = Mock(**{"at.return_value": dict.fromkeys(SPANS, 7)})
    return search.query(LAB, log, SPANS, asked or Asked("trades"), search.Filter(**options), 10)


def answering(monkeypatch, answer):
    """kafka1 is down, and kafka2 has an earlier release."""

    def ended(_cluster, host, *_):
        if host == "kafka1":
            raise Unreachable("kafka1: unreachable over SSH")
        if host == "kafka2":
            return SimpleNamespace(exited=2, stdout="", stderr="standfast: x: no such subcommand")
        return SimpleNamespace(exited=0, stdout=json.dumps(answer), stderr="")

    monkeypatch.setattr(connect, "ended", ended)


def test_the_line_that_goes_on_reads_all_that_was_left_with_the_same_times(monkeypatch):
    answering(monkeypatch, {"unread": [[1, 20, "late"], [4, 7, "late"]]})
    command, asked = COMMANDS["records"], Asked.of("trades", "2h", "")
    given = command.make_context("records", ["trades", "--key=it's", "--since=2h"]).params
    del given["inventory"]
    with resume.running("records", command.params, given), pytest.raises(RemoteError) as stopped:
        records._search(LAB, query(asked, key="it's"), {}, False)
    again = command.make_context("records", shlex.split(stopped.value.next)[2:]).params
    assert Asked.of("trades", again["since"], "") == asked
    resumed = query(asked, key=again["key"], offset=again["offset"])
    assert (resumed.likely, resumed.rest) == ([], [(1, 20, 50), (4, 7, 50)])


@pytest.mark.parametrize("offset", ["trades/6:1", "other/0:7", "trades/0", "trades/0:51", "7"])
def test_a_wrong_offset_is_refused(offset):
    with pytest.raises(UserError):
        query(text="a", offset=offset)


def test_what_cannot_be_asked_is_unknown(monkeypatch):
    answering(monkeypatch, [["stored", ""]])
    monkeypatch.setattr(fates, "log_of", Mock(side_effect=OSError("no broker answers")))
    (found,) = fates.fates(LAB, "trades", [(0, 7)])
    assert [(one["name"], *one["hosts"], one["state"]) for one in found] == [
        ("collector", "kafka1", "unknown"),
        ("collector", "kafka2", "unknown"),
        ("collector", "kafka3", "stored"),
        ("archive", "stored"),
        ("other groups", "unknown"),
    ]
    assert "standfastctl deploy" in found[1]["detail"]


def test_one_record_is_printed_before_its_consumers_are_asked(monkeypatch, capsys):
    def asked(*_):
        print("asking")
        return [[{"name": "c", "hosts": [], "state": "stored", "detail": ""}]]

    monkeypatch.setattr(records, "fates", asked)
    record = {"topic": "t", "partition": 0, "offset": 1, "timestamp": None, "headers": []}
    records._print_traced(LAB, [record | {"key": "k", "value": "v"}], False)
    assert capsys.readouterr().out.splitlines()[1:] == ["  v", "asking", "> c: stored"]
