"""A handler between librdkafka's own broker and a real PostgreSQL: collect, audit and refill."""

import json
import os
import sys
from unittest.mock import Mock

import pytest

from standfast import Reject
from standfast.__main__ import main
from standfast.collector.audit import audit, refill_command, trace
from standfast.collector.audit.refill import refill
from standfast.collector.audit.together import together
from standfast.collector.collect import collector
from standfast.collector.collect.config import load
from standfast.collector.collect.publisher import Publisher
from standfast.collector.handler.function import Handler
from standfast.common.servers import group_offsets
from standfast.feed import sender
from standfast.ranges import Ranges
from tests.servers import handler_base
from tests.servers.handler_base import add, trade
from tests.unit import audit_base
from tests.unit.kafka_base import Kafka
from tests.unit.standfast.collector.collect.collect_base import (
    FakeIds,
    committed,
    handler_config,
    handling,
)
from tests.unit.standfast.collector.sinks.sinks_base import record

books, kafka = handler_base.books, audit_base.kafka  # fixtures
MODULE = """
import json, os
from pathlib import Path

def handle(record, db):
    print("chatter", end="")
    amount = json.loads(record.value)["amount"] * int(os.environ["FACTOR"])
    db.execute(Path("insert.sql").read_text(), (amount,))
"""
PICKY = """
def handle(record):
    with open("calls.txt", "a") as calls:
        print(record.value.decode(), file=calls)
    if record.value == b"bad":
        raise OSError("still down")
"""
OUTBOX = "TABLE standfast_handler_c.outbox"


@pytest.fixture
def broker():
    return Kafka(trades=2, dead=1, positions=1)


@pytest.fixture
def config(kafka, books, tmp_path, monkeypatch):
    monkeypatch.setattr(FakeIds, "of", lambda *_: "id")
    monkeypatch.setattr(collector, "TopicIds", FakeIds)
    monkeypatch.setattr(sender, "topic_limit", lambda *_: None)
    monkeypatch.setattr(refill_command, "require_agreement", lambda *_: None)
    monkeypatch.setattr(trace, "topic_ids", lambda _, topics: dict.fromkeys(topics, "id"))
    monkeypatch.setattr(sys, "path", sys.path.copy())
    before = set(os.environ)
    (tmp_path / "billing.py").write_text(MODULE)
    (tmp_path / "insert.sql").write_text("INSERT INTO events (amount) VALUES (%s)")
    (tmp_path / "env").write_bytes(b"FACTOR=100\0")
    sink = 'host = "{host}"\nport = {port}\ndatabase = "{dbname}"\nuser = "{user}"'
    more = f'handler_environment = "env"\n[sink]\nkind = "postgresql"\n{sink}'
    yield handler_config(tmp_path, kafka.bootstrap, more.format(**books.connect))
    sys.modules.pop("billing", None)
    for name in os.environ.keys() - before:
        del os.environ[name]


def audited(config):
    rows = audit.audited(load(config), ["trades"], None, None)
    return together([{"host": "i", "partitions": rows}], {}).partitions[0]


def traced(config, *offsets):
    return trace.traced(load(config), "trades", [(0, offset) for offset in offsets])


def states(config, *offsets):
    return [state for state, _ in traced(config, *offsets)]


def refilled(config, capsys, *options):
    assert main(["refill", str(config), *options]) == 0
    return json.loads(capsys.readouterr().out)


def test_the_audit_proves_the_result_and_dead_letters_go_through_the_corrected_handler(
    kafka, books, config, capsys
):
    kafka.send("trades", trade(1), trade(-2), trade(4))
    for group in ("c", "reads-it-all-again"):
        run = handling(config, add, group)
        run.until(lambda run=run: run.positions._next.get(("trades", 0), [0])[0] == 3)
    assert (books.applied(), committed(run)[0], len(kafka.log("dead"))) == ([1, 4], 3, 1)
    found = audited(config)
    assert found.good and found.reasons.keys() == {"rejected by the handler: negative"}
    assert "sink-back" not in capsys.readouterr().err
    assert states(config, 0, 1, 2) == ["handled", "rejected", "handled"]
    assert traced(config, 1)[0][1] == f"rejected by the handler: negative; {trace.WAITS}"
    for brought in (1, 0):
        told = refilled(config, capsys, "--dead-letters")
        assert (told["stored"], told["left"]) == (brought, 0)
    assert books.applied() == [1, 4, -200]
    assert not audited(config).dead and states(config, 1) == ["handled"]


def test_a_new_handler_of_an_old_group_goes_on_and_the_operator_decides_about_the_rest(
    kafka, books, config, capsys
):
    kafka.send("trades", trade(1), trade(2), trade(4))
    kafka.commit("c", "trades", 2)
    run = handling(config, add)
    run.until(lambda: bool(books.applied()))
    assert (books.applied(), audited(config).missing.pairs()) == ([4], [[0, 1]])
    group_offsets.commit("c", {("trades", 0): group_offsets.Commit(2)}, [], 0)  # see audit_base
    assert states(config, 1, 2) == ["missing", "handled"]
    refilled(config, capsys, "--mark-handled", "--offsets", '{"trades": {"0": [[0, 0]]}}')
    for _ in range(2):
        refilled(config, capsys, "--offsets", '{"trades": {"0": [[0, 2]]}}')
    assert books.applied() == [4, 200]
    assert audited(config).good


def test_a_dismissed_dead_letter_is_not_retried_and_the_audit_is_clean(
    kafka, books, config, capsys
):
    kafka.send("trades", trade(1), trade(-2), trade(4))
    run = handling(config, add)
    run.until(lambda: committed(run)[0] == 3)
    capsys.readouterr()
    assert main(["letters", str(config)]) == 0
    shown = json.loads(capsys.readouterr().out)
    assert (shown["waiting"], shown["offsets"]) == (1, {"trades/0": "1"})
    assert main(["letters", str(config), "--dismiss", json.dumps(shown["extent"])]) == 0
    assert json.loads(capsys.readouterr().out)["waiting"] == 0
    assert refilled(config, capsys, "--dead-letters")["stored"] == 0
    found = audited(config)
    assert found.good and not found.dead and books.applied() == [1, 4]
    assert traced(config, 1)[0][1].endswith("dismissed")


def test_a_canary_is_stored_and_never_handled(kafka, books, config):
    run = handling(config, add)
    run.config.canary = run.sink.canary = "canary"
    run.held = [record(0, b"1", topic="canary")]
    run.store()
    run.consumer.close()
    assert books.db.execute("SELECT broker FROM standfast_handler_c.canary").fetchall() == [(1,)]


def test_a_record_is_missing_until_what_it_published_is_sent(kafka, books, config, monkeypatch):
    def publishing(record, db):
        record.publish("positions", record.value)
        add(record, db)

    monkeypatch.setattr(Publisher, "look", lambda _: None)
    config.write_text(f'writes = ["positions"]\n{config.read_text()}')
    kafka.send("trades", trade(1))
    kafka.commit("c", "trades", 1)
    with monkeypatch.context() as killed, pytest.raises(KeyboardInterrupt):
        killed.setattr(Publisher, "deliver", Mock(side_effect=KeyboardInterrupt))
        refill(load(config), {"trades": {0: Ranges([(0, 0)])}}, 0, Handler("h", publishing))
    assert audited(config).missing.pairs() == [[0, 0]]
    handling(config, publishing).until(lambda: not books.db.execute(OUTBOX).fetchall())
    assert [message.value() for message in kafka.log("positions")] == [trade(1)]
    assert audited(config).good and books.applied() == [1]


def test_without_a_sink_dead_letters_are_replayed_to_their_handler_alone(
    kafka, config, capsys, tmp_path
):
    def rejects(record):
        raise Reject("no")

    config = handler_config(tmp_path, kafka.bootstrap)
    (tmp_path / "billing.py").write_text(PICKY)
    kafka.send("trades", b"bad", b"a")
    run = handling(config, rejects)
    run.until(lambda: committed(run)[0] == 2)
    run.keeper.letters._collector = "other"
    run.keeper.bury([(record(7, b"another's"), "no")])
    for stored in (1, 0):
        told = refilled(config, capsys, "--dead-letters")
        assert (told["stored"], told["left"]) == (stored, 1)
    assert (tmp_path / "calls.txt").read_text().split() == ["bad", "a", "bad"]
    kafka.send("trades", b"new")
    (bad, retried, new) = traced(config, 0, 1, 2)
    assert (bad, new) == (("rejected", trace.WAITS), ("pending", "")) and "retried" in retried[1]


def test_a_refill_stops_where_the_handler_fails(kafka, books, config, capsys):
    kafka.send("trades", trade(1), b"{}", trade(4))
    assert main(["refill", str(config), "--offsets", '{"trades": {"0": [[0, 2]]}}']) == 1
    said = capsys.readouterr().err
    assert "trades/0 offset 1: billing:handle raised KeyError: 'amount'" in said
    assert books.applied() == [100]
