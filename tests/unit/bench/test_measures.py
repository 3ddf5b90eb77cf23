"""What the benchmarks measure with: the long line, a standstill, and the tables of both."""

from __future__ import annotations

import socket
import time
from collections import defaultdict
from contextlib import nullcontext
from pathlib import Path
from unittest.mock import Mock

import pytest

from bench import contest, failover, turn
from bench.fenced import Fencings
from bench.relay import relay
from bench.turn import DEFAULTS, KRAFT, OURS, PLAIN, standstill
from standfastd.kraft.records import Record
from tests.unit.verify_base import lab


def test_a_relay_holds_each_way_for_half_of_the_round_trip() -> None:
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        relay(server.getsockname(), 0.2) as port,
        socket.create_connection(("127.0.0.1", port)) as here,
        server.accept()[0] as there,
    ):
        for source, target in (here, there), (there, here):
            began = time.monotonic()
            source.sendall(b"x" * 300_000)
            source.shutdown(socket.SHUT_WR)
            assert target.recv(1) == b"x"
            assert time.monotonic() - began >= 0.1
            assert len(target.recv(400_000, socket.MSG_WAITALL)) == 299_999


def test_a_standstill_is_that_of_the_worst_partition_from_the_fault_on() -> None:
    assert standstill({0: [0, 5100, 6000, 7000], 1: [0, 7000]}, 5000, 7000) == 2.0
    assert standstill({0: [5100, 8100]}, 5000, 8200) == 3.0, "an answer was still under way"
    assert standstill({0: [4000]}, 5000, 9000) == 4.0, "it never went on"


def test_contestants_with_fewer_rounds_say_so() -> None:
    found = {"ours": {"s": [1.0, 2.0, 3.0]}, "theirs": {"s": [8.0]}}
    rows = contest.table(found, "ours", paired=False).splitlines()[2:]
    assert rows == ["| ours (3) | 2 (1 to 3) | 1 |", "| theirs (1) | 8 | 4 |"]


def test_a_command_that_did_not_end_well_has_no_time(tmp_path: Path) -> None:
    (page := tmp_path / contest.PAGE).parent.mkdir(parents=True)
    page.touch()
    well = {"s": [1.0, 3.0], "here, MiB": [80.0], "on a host, MiB": [20.0]}
    found = {3: {"plan": well}, 6: {"plan": {}}, 12: {"plan": {"over, s": [60.0]}}, 24: {}}
    contest.publish_growth("hosts", found, tmp_path)
    assert "| plan | 2.0 | **fails** | **over 60** |  | 80, 20 |" in page.read_text()


def test_a_summary_keeps_the_rows_that_a_run_did_not_measure(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(contest, "_plot", lambda *_: None)
    (page := tmp_path / contest.PAGE).parent.mkdir(parents=True)
    page.touch()
    contest.keep("a", {"ours": {"s": [1, 3], "t": [5]}, "theirs": {"s": [8]}}, root=tmp_path)
    contest.keep("b", {"ours": {"t": [4]}}, root=tmp_path)
    contest.publish_summary("all", {"a": "A", "b": "B", "never": "C"}, tmp_path)
    rows = [line.split("|")[2:-1] for line in page.read_text().splitlines() if line[:3] == "| ["]
    assert rows == [[" 2 (1 to 3) n=2 ", " 8 n=1 "], [" 4 n=1 ", "  "]]


@pytest.mark.parametrize(
    ("measured", "tables"),
    [
        (["commit abc", OURS], {}),
        ([KRAFT, OURS], {"modes-broker": [OURS, KRAFT]}),
        ([OURS, PLAIN, DEFAULTS], {}),
        ([DEFAULTS, PLAIN, KRAFT, OURS], {"modes-broker": [OURS, KRAFT, DEFAULTS]}),
    ],
)
def test_a_row_is_kept_only_with_all_of_its_tables_contestants(monkeypatch, measured, tables):
    kept = {}
    monkeypatch.setattr(contest, "keep", lambda name, found, *_: kept.update({name: list(found)}))
    monkeypatch.setattr(contest, "publish_summary", lambda *_, **__: None)
    one = {"s": [1.0], contest.BUSY: [1.0], contest.STOLEN: [0.0]}
    failover.publish({"broker": dict.fromkeys(measured, one)})
    assert kept == tables


def test_a_broker_that_was_fenced_for_a_moment_is_noted_and_a_new_one_is_not() -> None:
    image, new = Fencings(), {"broker": 2, "epoch": 0, "endpoints": [], "fenced": True}
    changes = [{"broker": 2, "fenced": fenced} for fenced in (-1, 1, -1)]
    log = [("RegisterBroker", new), *(("BrokerRegistrationChange", of) for of in changes)]
    for offset, (kind, fields) in enumerate(log):
        image.apply(Record(kind=kind, fields=fields, offset=offset, epoch=1))
    assert image.copy().noted == [(2, 2)]


@pytest.mark.parametrize(
    ("rung", "stopped"),
    [
        ("hung", [("kafka3", "kafka.service")]),
        ("hung-controller", [("kafka2", "kafka.service")]),
        ("hung-leader", [("witness1", "zookeeper.service"), ("kafka3", "kafka.service")]),
    ],
)
def test_a_hang_stops_the_servers_that_its_rung_names_and_no_other(monkeypatch, rung, stopped):
    cluster, stream, signal = lab(), Mock(), Mock()
    stream.seen.voters.configure_mock(controlling="kafka", serve=lambda: "witness1")
    stream.seen.controller.return_value = "kafka2"
    monkeypatch.setattr(turn.hosts, "signal", signal)
    monkeypatch.setattr(turn.Turn, "rung", lambda *given: given[-1]())
    turn.Turn(OURS, Mock(cluster=cluster), {}).single(rung, stream)
    assert [call.args[1:] for call in signal.mock_calls] == [(*of, "STOP") for of in stopped]


def test_each_death_of_the_active_controller_counts_the_other_fenced_brokers(monkeypatch):
    stream, site, found = Mock(), Mock(cluster=lab()), defaultdict(dict)
    stream.seen.controller.return_value = "kafka2"
    stream.seen.voters.serve.return_value = "witness1"
    monkeypatch.setattr(turn, "fenced", lambda _: nullcontext({"kafka1", "kafka2"}))
    monkeypatch.setattr(turn, "outside", nullcontext)
    monkeypatch.setattr(turn.evidence, "settings", lambda _: {"session_ms": 0})
    monkeypatch.setattr(turn.power, "boot", Mock())
    monkeypatch.setattr(turn.Turn, "stream", lambda *_: nullcontext(stream))
    monkeypatch.setattr(turn.Turn, "rung", lambda *given: given[-1]())
    turn.Turn(KRAFT, site, found).take(1, ["all"], deaths=2)
    killed = [call.args[0] for call in site.lab.kill.mock_calls[:4]]
    assert killed == ["kafka2", "kafka1", "kafka3", "witness1"]
    assert found[turn.FENCED][KRAFT][turn.FENCED] == [1, 2]
    failover.show(found)
