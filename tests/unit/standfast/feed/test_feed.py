"""The feed and a real broker: nothing counts before it is acknowledged and on disk."""

import json
import os
import threading
import time
from contextlib import nullcontext
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import KafkaError, KafkaException

from standfast import clients
from standfast.__main__ import main
from standfast.errors import Failure, UserError
from standfast.feed import Feed, RecordRefused, sender
from standfast.feed import command as feedcommand
from standfast.feed.holdback import Holdback
from standfast.feed.ledger import LedgerWriter, read_ledger
from standfast.ranges import Ranges
from tests.unit.kafka_base import Kafka, fatal, until

SAFE = {"acks": "all", "enable.idempotence": "true", "message.timeout.ms": "0"}
SAFE["partitioner"] = "consistent_random"
FOURS = {**SAFE, "batch.num.messages": "4", "linger.ms": "600000"}  # it sends when it has four


@pytest.fixture
def broker() -> Kafka:
    return Kafka(trades=1)


@pytest.fixture
def full_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    """A disk that fills up once a ledger was begun."""
    real, calls = os.fdatasync, iter(range(100))

    def fdatasync(file: int) -> None:
        if next(calls) > 1:
            raise OSError(28, "No space left on device")
        real(file)

    monkeypatch.setattr(os, "fdatasync", fdatasync)


@pytest.fixture
def at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    """Every record goes straight to the library, as after each partition's first."""
    release = Holdback.release
    monkeypatch.setattr(Holdback, "passes", lambda held, _: not held.count)
    monkeypatch.setattr(Holdback, "release", lambda h, *of: (h._open.add(0), release(h, *of)))


def feed(broker: Kafka, path: Path, **more: Any) -> Feed:
    return Feed([broker.bootstrap], "trades", ledger=path / "l", **{"drain": 20, **more})


def log(broker: Kafka) -> list[tuple[int, bytes | None]]:
    """What lies in the topic, in order: the feed's number and the value."""
    return [
        (int(dict(message.headers() or ())["standfast-sequence"]), message.value())
        for message in broker.log("trades")
    ]


def numbers(broker: Kafka) -> list[int]:
    return [number for number, _ in log(broker)]


def test_all_acknowledged_is_all_in_the_ledger(broker: Kafka, tmp_path: Path) -> None:
    with feed(broker, tmp_path) as f:
        for number in range(500):
            f.send(b"k", b"%d" % number)
    ledger = read_ledger(tmp_path / "l")
    assert ledger.acknowledged == ledger.once == Ranges([(1, 500)])
    assert (f.sent, f.acknowledged, f.outstanding()) == (500, 500, 0)
    assert numbers(broker) == list(range(1, 501))


@pytest.mark.usefixtures("at_once")
def test_what_is_not_acknowledged_ends_in_a_failure_that_names_it(
    broker: Kafka, tmp_path: Path
) -> None:
    with (
        pytest.raises(Failure, match="2 not acknowledged: sequences 5-6"),
        feed(broker, tmp_path, settings=FOURS) as f,
    ):
        for _ in range(6):  # two stay with the library, which waits for two more
            f.send(b"k", b"v")
        until(lambda: f.acknowledged == 4, "the first four")
        f.drain = 0.1
    assert read_ledger(tmp_path / "l").acknowledged == Ranges([(1, 4)])


def test_nothing_is_acknowledged_before_the_ledger_is_on_disk(
    broker: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    f = feed(broker, tmp_path)
    real, flushing, disk = os.fdatasync, threading.Event(), threading.Event()

    def fdatasync(file: int) -> None:
        flushing.set()
        assert disk.wait(20)
        real(file)

    monkeypatch.setattr(os, "fdatasync", fdatasync)
    f.send(b"k", b"v")
    assert flushing.wait(20)
    assert numbers(broker) == [1]
    assert (f.acknowledged, f.missing()) == (0, Ranges([(1, 1)]))
    disk.set()
    assert f.close() == Ranges()


def test_a_close_does_not_wait_for_the_ledgers_next_flush(
    broker: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("standfast.feed.feed.SYNC_SECONDS", 600)
    f = feed(broker, tmp_path, drain=600)
    f.send(b"k", b"v")
    threading.Thread(target=f.close, daemon=True).start()
    until(lambda: f.acknowledged, "the ledger is flushed")


def test_what_a_full_disk_could_not_keep_is_told_from_what_was_not_acknowledged(
    broker: Kafka, tmp_path: Path, full_disk: None, capsys: pytest.CaptureFixture[str], caplog
) -> None:
    command = ["feed", "--bootstrap", broker.bootstrap, "--topic", "trades", "--generate", "3"]
    assert main([*command, "--ledger", str(tmp_path / "l"), "--no-progress"]) == 1
    said = capsys.readouterr().err
    assert "standfast: feed: the ledger cannot be written: No space left on device\n" in said
    assert "3 acknowledged, but not noted in the ledger: sequences 1-3; --resume sends" in said
    assert "not acknowledged" not in said + caplog.text


def test_whatever_ends_the_thread_of_the_acknowledgements_ends_the_feed(
    broker: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(LedgerWriter, "add", lambda *_: 1 / 0)
    f = feed(broker, tmp_path)
    f.send(b"k", b"v")
    until(lambda: f.error, "the error")
    with pytest.raises(Failure, match="ZeroDivisionError"):
        f.send(b"k", b"v")
    assert f.close() == Ranges([(1, 1)])


@pytest.mark.usefixtures("at_once")
def test_what_the_library_gives_back_is_sent_again_before_what_follows_it(
    broker: Kafka, tmp_path: Path
) -> None:
    with feed(broker, tmp_path, settings=FOURS) as f:
        for number in range(1, 4):
            f.send(b"k", b"%d" % number)
        f._sender._producer.purge()
        until(lambda: len(f._sender._again) == 3, "three given back")
        f.send(b"k", b"4")
    assert log(broker) == [(1, b"1"), (2, b"2"), (3, b"3"), (4, b"4")]
    ledger = read_ledger(tmp_path / "l")
    assert ledger.acknowledged == Ranges([(1, 4)])
    assert not ledger.once  # the ledger says that they may be there twice


def test_a_topic_that_a_starting_broker_denied_is_written_soon_after(broker: Kafka) -> None:
    """With the library's own setting each of the two waits takes 30 s."""

    def denied() -> bool:
        try:
            f._sender._producer.produce("trades", b"knock")
        except KafkaException as error:
            return bool(error.args[0].name() == "_UNKNOWN_TOPIC")
        return False

    with Feed([broker.bootstrap], "trades") as f:
        f.send(b"k", b"1")
        until(lambda: f.acknowledged, "the first is acknowledged")
        broker.knows("trades", False)
        until(denied, "the library takes the topic for deleted")
        broker.knows("trades", True)
        until(lambda: not denied(), "it believes that the topic is there")
        f.send(b"k", b"2")
    assert f.acknowledged == 2


@pytest.mark.usefixtures("at_once")
def test_after_a_fatal_error_a_new_producer_sends_what_waited_in_its_order(
    broker: Kafka, tmp_path: Path
) -> None:
    with feed(broker, tmp_path, settings=FOURS) as f:
        for _ in range(3):
            f.send(b"k", b"v")
        fatal(f._sender._producer)
        f.send(b"k", b"v")
    assert numbers(broker) == [1, 2, 3, 4]


@pytest.mark.usefixtures("at_once")
def test_after_a_fatal_error_what_was_under_way_is_sent_again(
    broker: Kafka, tmp_path: Path
) -> None:
    with feed(broker, tmp_path, settings=FOURS) as f:
        broker.silent()
        for _ in range(4):
            f.send(b"k", b"v")
        until(lambda: log(broker), "the broker has them, and does not say so")
        fatal(f._sender._producer)
    assert numbers(broker) == [1, 2, 3, 4] * 2
    assert not read_ledger(tmp_path / "l").once


@pytest.mark.usefixtures("at_once")
def test_an_acknowledgement_that_overtakes_the_call_of_the_library_is_an_answer(
    broker: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    f = feed(broker, tmp_path)
    library = f._sender._producer

    class Preempted:
        """The library, where the thread that called it gets no time for a while."""

        poll = library.poll

        def produce(self, *what: Any) -> None:
            answered = threading.Event()
            library.produce(*what[:4], lambda *of: (what[4](*of), answered.set()), *what[5:])
            assert answered.wait(20)

    monkeypatch.setattr(f._sender, "_producer", Preempted())
    f.send(b"k", b"v")
    assert f.close() == Ranges()
    assert not f._sender.flying


def test_a_record_that_can_never_be_sent_is_named_and_the_others_go_on(
    broker: Kafka, tmp_path: Path
) -> None:
    with feed(broker, tmp_path, settings={**SAFE, "message.max.bytes": "1000000"}) as f:
        f.send(b"k", b"1")
        with pytest.raises(RecordRefused, match=r"record 2: .*too large for this producer"):
            f.send(b"k", bytes(2_000_000))
        f.send(b"k", b"3", sequence=3)
    assert read_ledger(tmp_path / "l").acknowledged == Ranges([(1, 1), (3, 3)])


@pytest.mark.parametrize(
    ("limit", "says"),
    [(None, "cannot be read; grant"), (1_048_588, r"of trades \(1048588\)"), (2**21, "")],
)
def test_send_raises_for_over_a_megabyte_unless_the_topic_is_known_to_take_it(
    broker: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: int | None, says: str
) -> None:
    monkeypatch.setattr(sender, "topic_limit", lambda *_: limit)
    with feed(broker, tmp_path) as f:
        with pytest.raises(RecordRefused, match=says) if says else nullcontext():
            f.send(b"k", bytes(2**20))
        f.send(b"k", b"v")
    assert f.acknowledged == (1 if says else 2)


def test_a_feed_starts_and_takes_records_before_the_brokers_answer(
    broker: Kafka, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    answer = threading.Event()
    monkeypatch.setattr(sender, "topic_limit", lambda *_: answer.wait(20) and 1000)
    f = feed(broker, tmp_path)
    for size in (1, 2000, 1):
        f.send(b"k", bytes(size))
    assert f._sender._limit is None
    time.sleep(0.1)
    answer.set()
    assert f.close() == f.refused.ranges() == Ranges.of([2])
    assert f.refused == 1
    assert numbers(broker) == [1, 3]
    assert f.pauses.percentile(0.5) >= 100, "the wait counts as latency"


def test_what_the_brokers_refuse_for_good_is_told_from_what_a_resume_would_send(
    broker: Kafka, capsys: pytest.CaptureFixture[str]
) -> None:
    broker.refuse(KafkaError.MSG_SIZE_TOO_LARGE)
    command = ["feed", "--bootstrap", broker.bootstrap, "--topic", "trades", "--generate", "1"]
    assert main([*command, "--no-progress"]) == 1
    said = [line for line in capsys.readouterr().err.splitlines() if line.startswith("standfast: ")]
    assert said == ["standfast: feed: 1 refused by the brokers for good: sequences 1"]


def test_numbers_in_any_order_are_missing_until_acknowledged() -> None:
    f = Feed(["127.0.0.1:1"], "trades")
    assert not f.missing()
    for sequence in (0, None, None, 9, 5, None):
        f.send(b"k", b"v", sequence=sequence)
    assert f.close(0) == Ranges([(0, 2), (5, 5), (9, 10)])


def test_each_record_has_its_own_event_time_behind_the_callers_headers(broker: Kafka) -> None:
    with Feed([broker.bootstrap], "trades") as f:
        for when, headers in (0, []), (0, [("a", b"1"), ("a", b"2")]), (5, []):
            f.send(b"k", b"v", event_time=when, headers=headers)
    found = [[value for _, value in message.headers()] for message in broker.log("trades")]
    me = f.id.encode()
    assert found == [[me, b"1", b"0"], [b"1", b"2", me, b"2", b"0"], [me, b"3", b"5"]]


def test_a_full_queue_sets_the_pace(broker: Kafka, tmp_path: Path) -> None:
    with feed(broker, tmp_path, settings={**SAFE, "queue.buffering.max.messages": "2"}) as f:
        for _ in range(20):
            f.send(b"k", b"v")
    assert f.acknowledged == 20


@pytest.mark.usefixtures("at_once")
def test_a_full_queue_can_be_left_by_a_stop(broker: Kafka, tmp_path: Path) -> None:
    settings = {**FOURS, "queue.buffering.max.messages": "1"}
    f = feed(broker, tmp_path, settings=settings, stop=lambda: True)
    f.send(b"k", b"v")
    with pytest.raises(Failure, match="stopped before record 2 was sent"):
        f.send(b"k", b"v")
    f.close(0)


def test_resuming_sends_every_number_that_is_not_in_the_ledger_and_no_other(
    broker: Kafka, tmp_path: Path
) -> None:
    ledger = tmp_path / "l"
    command = ["feed", "--bootstrap", broker.bootstrap, "--topic", "trades", "--generate", "40"]
    command += ["--ledger", str(ledger), "--no-progress"]
    assert main(command) == 0
    lines = ledger.read_bytes().splitlines(keepends=True)
    lost = (b"5 ", b"17 ", b"18 ", b"40 ")  # as if their acknowledgements had not arrived
    ledger.write_bytes(b"".join(line for line in lines if not line.startswith(lost)))
    assert main([*command, "--resume"]) == 0
    assert numbers(broker) == [*range(1, 41), 5, 17, 18, 40]
    assert read_ledger(ledger).acknowledged == Ranges([(1, 40)])
    assert main([*command, "--resume"]) == 0
    assert len(log(broker)) == 44


def test_a_row_whose_quote_took_others_with_it_is_mended_and_all_of_them_are_sent_once(
    broker: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    source, rows = tmp_path / "in.csv", [f"{n},x{n}" for n in range(1, 61)]
    command = ["feed", "--bootstrap", broker.bootstrap, "--topic", "trades", "--csv", str(source)]
    command += ["--key", "id", "--ledger", str(tmp_path / "l"), "--no-progress"]
    stray = [*rows[:29], '30,"x30', *rows[30:39], '40,"x40"', *rows[40:]]
    source.write_text("\n".join(["id,px", *stray]) + "\n")
    assert main(command) == 1
    said = capsys.readouterr().err
    assert (
        f"{source}:31: ',' expected after '\"'; by its quotes this row reaches to line 41" in said
    )
    assert "11 lines not sent, being bad rows: 31-41" in said
    source.write_text("\n".join(["id,px", *rows]) + "\n")
    assert main([*command, "--resume"]) == 0
    sent = [int(json.loads(value or b"")["id"]) for _, value in log(broker)]
    assert sent == [*range(1, 30), *range(41, 61), *range(30, 41)]


def test_a_wrong_topic_leaves_no_ledger_that_the_next_try_would_meet(
    broker: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    ledger = tmp_path / "l"
    command = ["feed", "--bootstrap", broker.bootstrap, "--generate", "2", "--no-progress"]
    command += ["--ledger", str(ledger), "--topic"]
    assert main([*command, "trads"]) == 2
    assert "standfast: trads: no such topic; there are trades" in capsys.readouterr().err
    assert not ledger.exists()
    assert main([*command, "trades"]) == 0
    assert read_ledger(ledger).acknowledged == Ranges([(1, 2)])


def test_of_many_bad_rows_the_first_are_said_and_all_are_counted(
    broker: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    rows = tmp_path / "in.json"
    rows.write_text('"a row"\n' * 52)
    command = ["feed", "--bootstrap", broker.bootstrap, "--topic", "trades", "--json", str(rows)]
    assert main([*command, "--no-progress"]) == 1
    said = capsys.readouterr().err
    assert said.count("it is not sent") == 20
    assert "52 lines not sent, being bad rows: 1-52" in said


def test_a_bad_row_is_named_counts_as_not_sent_and_the_others_go_on(
    broker: Kafka, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    rows = tmp_path / "in.csv"
    rows.write_text("id,px\na,1\nb\nc,3\n")
    command = ["feed", "--bootstrap", broker.bootstrap, "--topic", "trades", "--csv", str(rows)]
    assert main([*command, "--key", "id", "--summary", "--no-progress"]) == 1
    said = capsys.readouterr()
    assert f"standfast: {rows}:3: has 1 columns, the table 2: if the table ends" in said.err
    summary = json.loads(said.out)
    assert (summary["acknowledged"], summary["bad_row_sequences"]) == (2, [[2, 2]])
    assert numbers(broker) == [1, 3]


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"acks": "1"}, "producer settings: acks: must be all, is 1"),
        ({"enable.idempotence": "false"}, "enable.idempotence: must be true, is false"),
        ({"message.timeout.ms": "300000"}, "message.timeout.ms: must be 0, is 300000"),
        ({"acks": None}, "acks: must be all, is not set"),
    ],
)
def test_settings_that_lose_records_are_refused(
    change: dict[str, str | None], message: str
) -> None:
    settings = {name: value for name, value in {**SAFE, **change}.items() if value is not None}
    with pytest.raises(UserError, match=message):
        clients.refuse_risky(settings, None)
    clients.refuse_risky(settings, "a test of what is lost")


def test_the_shipped_settings_are_safe() -> None:
    clients.refuse_risky(clients.default_settings("producer"), None)
    consumer = clients.default_settings("consumer")
    assert consumer["enable.auto.commit"] == consumer["enable.auto.offset.store"] == "false"
    assert consumer["auto.offset.reset"] == "earliest"


@pytest.mark.parametrize("kind", ["producer", "consumer"])
def test_every_shipped_setting_has_its_reason_above_it(kind: str) -> None:
    text = (Path(clients.__file__).parent / f"settings/{kind}.properties").read_text()
    before = ""
    for line in text.splitlines():
        if line and not line.startswith("#"):
            assert before.startswith("#") or line.startswith("retry.backoff.max"), line
        before = line


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--generate", "5", "--resume"], "--resume: needs --ledger"),
        (["--generate", "-1"], "--generate: must be 0 or more, is -1"),
        (["--generate", "5", "--rate", "nan"], "--rate: must be 0 or more, is nan"),
        (["--generate", "5", "--seconds", "inf"], "--seconds: must be 0 or more, is inf"),
        (["--csv", "/nowhere.csv"], "/nowhere.csv: cannot be read: No such file"),
        (["--generate", "5", "--settings", "/nowhere"], "/nowhere: cannot be read"),
        (["--generate", "5", "--ledger", "/nowhere/l"], "/nowhere/l: cannot be written"),
    ],
)
def test_wrong_usage_is_one_line_and_exit_code_2(
    arguments: list[str], message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["feed", "--bootstrap", "127.0.0.1:1", "--topic", "trades", *arguments]) == 2
    said = capsys.readouterr().err
    assert said.count("\n") == 1 and said.startswith("standfast: ") and message in said


def test_an_unreachable_cluster_is_one_line_and_exit_code_1(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    find = clients.find_topic
    monkeypatch.setattr(clients, "find_topic", lambda *of: find(*of[:3], seconds=0.3))
    assert main(["feed", "--bootstrap", "127.0.0.1:1", "--topic", "t", "--generate", "1"]) == 1
    ours = [li for li in capsys.readouterr().err.splitlines() if li.startswith("standfast: ")]
    assert len(ours) == 1 and "127.0.0.1:1: no answer within 0 s" in ours[0]
    assert feedcommand.__doc__


def test_own_settings_must_name_the_partitioner() -> None:
    without = {name: value for name, value in SAFE.items() if name != "partitioner"}
    with pytest.raises(UserError, match=r"partitioner.*murmur2_random"):
        Feed(["127.0.0.1:1"], "trades", settings=without)
