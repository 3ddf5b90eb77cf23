"""The collector's loop with a made-up group and sink: what is committed is stored, always."""

import json
import time
from collections.abc import Callable
from dataclasses import replace
from inspect import signature
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from confluent_kafka import KafkaError, Message, TopicPartition

from standfast import clients
from standfast.collector.collect import collector, command, dead_letters, standstill
from standfast.collector.collect.command import leave_for_other_topics
from standfast.collector.collect.config import load
from standfast.collector.collect.dead_letters import DeadLetters, NotSent
from standfast.collector.collect.topic_ids import TopicIds
from standfast.collector.sinks.base import Refused, Sink, Unavailable
from standfast.collector.sinks.judging import Written
from standfast.collector.sinks.position import Position
from standfast.errors import Failure
from standfast.records import VALUE_LEFT_OUT, Record, record_of
from standfast.supervision import Starts, Stop, Watchdog
from tests.unit.kafka_base import Kafka, until
from tests.unit.standfast.collector.collect.collect_base import FakeIds
from tests.unit.standfast.collector.sinks.sinks_base import record


class FakeConsumer:
    """Hands out batches, and notes what happens in the order in which it happens."""

    def __init__(self, events: list[Any]) -> None:
        self.events = events
        self.batches: list[list[Message]] = []
        self.on_commit: Any = None
        self.after: Any = None
        self.low, self.stands_at = 0, -1001

    def subscribe(self, topics: list[str], **callbacks: Any) -> None:
        self.callbacks = callbacks

    def consume(self, number: int, timeout: float) -> list[Message]:
        if self.batches:
            return self.batches.pop(0)
        if self.after:
            self.after()
        time.sleep(min(timeout, 0.001))
        return []

    def assignment(self) -> list[TopicPartition]:
        return [TopicPartition("trades", 0)]

    def position(self, partitions: list[TopicPartition]) -> list[TopicPartition]:
        return []

    def get_watermark_offsets(self, partition: TopicPartition, cached: bool) -> tuple[int, int]:
        return self.low, 1000

    def committed(self, partitions: list[TopicPartition], timeout: float) -> list[TopicPartition]:
        return [TopicPartition(p.topic, p.partition, self.stands_at) for p in partitions]

    def assign(self, partitions: list[TopicPartition]) -> None:
        self.events.append("assign")

    def pause(self, partitions: list[TopicPartition]) -> None:
        self.events.append("pause")

    def resume(self, partitions: list[TopicPartition]) -> None:
        self.events.append("resume")

    def seek(self, partition: TopicPartition) -> None:
        self.events.append(("seek", partition.partition, partition.offset))

    def commit(self, offsets: list[TopicPartition], asynchronous: bool = True) -> Any:
        self.events.append(("commit", {p.partition: p.offset for p in offsets}))
        if asynchronous:
            self.on_commit(None, offsets)
        return offsets

    def close(self) -> None:
        self.events.append("close")


class FakeSink:
    """Refuses values that begin with "bad", and all that is `unfit`; fails while `down` is above
    zero.
    """

    name, existed = "the sink", False

    def __init__(self, events: list[Any]) -> None:
        self.events, self.down, self.unfit, self.noteless = events, 0, False, False
        self.stored: list[int] = []
        self.buried: list[tuple[int, str]] = []

    def locate(self, committed: Any, choose: Any) -> dict[Any, Position]:
        return {partition: Position(offset) for partition, offset in committed.items()}

    def check(self, left: Any) -> None:
        return

    def write(self, batch: list[Record], steps: Any = None) -> Written:
        if not batch:
            return Written()
        if self.down:
            self.down -= 1
            raise Unavailable("the sink is down")
        if self.unfit or any((r.value or b"").startswith(b"bad") for r in batch):
            raise Refused("a bad value")
        self.stored += [r.offset for r in batch]
        self.events.append(("stored", [r.offset for r in batch]))
        return Written(new=len(batch))

    def takes(self, like: Record) -> bool:
        return not self.unfit

    def known_dead(self, batch: list[Record]) -> set[Any]:
        return {r.id for r in batch if r.offset in [offset for offset, _ in self.buried]}

    def dead(self, letters: list[tuple[Record, str]], maimed: set[Any]) -> None:
        if self.noteless:
            raise Refused("no notes")
        self.buried += [(r.offset, reason) for r, reason in letters]
        self.events.append(("noted", [r.offset for r, _ in letters]))

    def close(self) -> None:
        self.events.append("sink closed")


class FakeLetters:
    error = "not confirmed yet"

    def __init__(self, events: list[Any]) -> None:
        self.events, self.down = events, 0

    def send(self, letters: list[tuple[Record, str]]) -> dict[Any, bool]:
        if self.down:
            self.down -= 1
            return {}
        self.events.append(("letters", [r.offset for r, _ in letters]))
        return {r.id: True for r, _ in letters}

    def noted(self, letters: dict[Any, bool]) -> None:
        return


class Made(collector.Collector):
    consumer: Any
    keeper: Any
    ids: Any


@pytest.fixture
def made(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Made:
    (tmp_path / "collector.toml").write_text(
        f'name = "c"\ngroup = "c"\ninstance = "i"\ntopics = ["trades"]\ndead_letter = "dead"\n'
        f'bootstrap = ["127.0.0.1:1"]\nstate = "{tmp_path}"\n[sink]\nkind = "sqlite"\n'
    )
    events: list[Any] = []
    consumer = FakeConsumer(events)

    def make_consumer(*_: object, on_commit: Any, **__: object) -> FakeConsumer:
        consumer.on_commit = on_commit
        return consumer

    monkeypatch.setattr(clients, "consumer", make_consumer)
    monkeypatch.setattr(collector, "TopicIds", FakeIds)
    monkeypatch.setattr(collector, "PAUSE_FIRST", 0.01)
    monkeypatch.setattr(standstill, "AGAIN_SECONDS", 0.0)
    stop = Stop()
    consumer.after = lambda: setattr(stop, "asked", True)
    made = Made(load(tmp_path / "collector.toml"), stop, Watchdog(), Starts(tmp_path / "starts"))
    made.keeper.sink, made.keeper.letters = FakeSink(events), FakeLetters(events)
    return made


def batch(*offsets: int, partition: int = 0, value: bytes = b"v") -> list[Message]:
    return [Message("trades", partition, offset, b"k", value) for offset in offsets]


def held(*offsets: int, partition: int = 0) -> list[Record]:
    return [record_of(message, "id-1") for message in batch(*offsets, partition=partition)]


def events(made: Made) -> list[Any]:
    return made.consumer.events


def stop_when(made: Made, done: Callable[[], bool]) -> None:
    """Ask for a stop once `done`; fail where that does not come."""
    polls = iter(range(1000))

    def look() -> None:
        next(polls)
        made.stop.asked = done()

    made.consumer.after = look


def test_a_batch_is_committed_after_it_is_stored(made: Made) -> None:
    made.consumer.batches = [batch(0, 1, 2), batch(3)]
    made.run()
    assert events(made) == [
        ("stored", [0, 1, 2]), ("commit", {0: 3}), ("stored", [3]), ("commit", {0: 4}),
        "close", "sink closed",
    ]  # fmt: skip


def test_nothing_is_committed_while_the_sink_is_down_and_it_goes_on_by_itself(
    made: Made,
) -> None:
    made.keeper.sink.down = 2
    made.consumer.batches = [batch(0, 1), [], []]
    stop_when(made, lambda: bool(made.keeper.sink.stored))
    made.run()
    assert events(made)[:4] == ["pause", ("stored", [0, 1]), "resume", ("commit", {0: 2})]


def test_a_stop_while_the_sink_is_down_commits_nothing(made: Made) -> None:
    made.keeper.sink.down = 10**6
    made.consumer.batches = [batch(0, 1)]
    made.run()
    assert not [e for e in events(made) if e[0] == "commit"]
    assert made.keeper.sink.stored == []


def test_one_bad_record_goes_to_the_dead_letters_and_all_others_are_stored(made: Made) -> None:
    good = batch(*range(8))
    made.consumer.batches = [good[:5] + batch(100, value=b"bad") + good[5:]]
    made.run()
    assert sorted(made.keeper.sink.stored) == list(range(8))
    assert made.keeper.sink.buried == [(100, "refused by the sink: a bad value")]
    assert [e for e in events(made) if e[0] == "letters"] == [("letters", [100])]


def test_a_dead_letter_is_confirmed_and_noted_before_anything_after_it_is_committed(
    made: Made,
) -> None:
    made.keeper.letters.down = 2
    made.consumer.batches = [batch(7, value=b"bad") for _ in range(3)]  # as it is asked to
    stop_when(made, lambda: bool(made.keeper.sink.buried))
    made.run()
    told = [e for e in events(made) if e[0] in ("letters", "noted", "commit")]
    assert told == [("letters", [7]), ("noted", [7]), ("commit", {0: 8})]


def test_a_dead_letter_that_comes_again_is_not_sent_again(made: Made) -> None:
    made.keeper.sink.buried = [(7, "before")]
    made.consumer.batches = [batch(7, value=b"bad")]
    made.run()
    assert not [e for e in events(made) if e[0] == "letters"]
    assert ("commit", {0: 8}) in events(made)


def test_records_that_are_too_large_never_reach_the_sink(made: Made) -> None:
    made.config.max_record_bytes = 10
    made.consumer.batches = [batch(0) + batch(1, value=b"x" * 50)]
    made.run()
    assert made.keeper.sink.stored == [0]
    assert made.keeper.sink.buried[0][1] == "too large: 51 bytes, max_record_bytes is 10"


def test_what_was_taken_away_while_waiting_is_left_to_its_next_owner(made: Made) -> None:
    made.held = held(0, 1) + held(0, partition=1)
    made.positions.stored(held(9))
    made.revoked(made.consumer, [TopicPartition("trades", 0)])
    assert [r.partition for r in made.held] == [1]
    assert events(made) == [("commit", {0: 10})]  # what is stored, not what is held


def test_a_partition_that_is_lost_is_dropped_without_a_commit(made: Made) -> None:
    made.held = held(0, 1)
    made.positions.stored(held(9))
    made.lost(made.consumer, [TopicPartition("trades", 0)])
    made.positions.commit()
    assert (made.held, events(made)) == ([], [])


def test_a_failed_commit_is_made_again(made: Made, monkeypatch: pytest.MonkeyPatch) -> None:
    made.positions.stored(held(0))
    failed = KafkaError(KafkaError.NOT_COORDINATOR)
    made.consumer.on_commit = lambda error, partitions: made.positions.committed(failed, partitions)
    made.positions.commit()
    made.positions._wait_until = 0.0
    made.consumer.on_commit = made.positions.committed
    made.positions.commit()
    made.positions.commit()
    assert events(made) == [("commit", {0: 1})] * 2


def test_a_damaged_record_is_asked_for_again_and_nothing_behind_it_is_stored(made: Made) -> None:
    error = KafkaError(KafkaError._BAD_MSG, "failed its checksum")
    damaged = Message("trades", 0, 2, error=error)
    made.consumer.batches = [batch(0, 1), [damaged, *batch(3), *batch(0, partition=1)]]
    made.run()
    assert ("seek", 0, 2) in events(made)
    commits = [e[1] for e in events(made) if e[0] == "commit"]
    assert commits == [{0: 2}, {1: 1}]


def test_an_offset_past_the_end_of_the_log_is_damage_and_never_committed(made: Made) -> None:
    made.consumer.batches = [batch(0, 1), batch(2, 2**56, 3)]
    made.run()
    assert made.keeper.sink.stored == [0, 1, 2]
    assert ("seek", 0, 3) in events(made)
    assert [e[1] for e in events(made) if e[0] == "commit"][-1] == {0: 3}


@pytest.mark.parametrize(
    "fatal",
    [
        KafkaError(KafkaError.FENCED_INSTANCE_ID, "fenced", fatal=True),
        # What a poll returns: the name alone says so, fatal() is False.
        KafkaError(KafkaError._FATAL, "Fatal error: Static consumer fenced"),
    ],
)
def test_a_fatal_error_ends_the_collector(made: Made, fatal: KafkaError) -> None:
    made.consumer.batches = [[Message(error=fatal)]]
    with pytest.raises(Failure, match="cannot go on"):
        made.run()


def test_a_topic_made_anew_is_read_from_its_beginning_and_the_old_position_is_no_more(
    made: Made,
) -> None:
    made.consumer.batches = [batch(5), batch(6), batch(0)]

    def of(topic: str) -> str:
        if len(made.consumer.batches) == 1 and ("seek", 0, 0) not in events(made):
            made.ids.new = {"trades": "id-2"}
        return "id-1" if len(made.consumer.batches) == 2 else "id-2"

    made.ids.of = of
    made.run()
    assert made.keeper.sink.stored == [5, 0]  # 6 is one of the new topic's, and comes again
    assert ("seek", 0, 0) in events(made)
    assert [e[1] for e in events(made) if e[0] == "commit"] == [{0: 6}, {0: 0}, {0: 1}]


def test_a_sink_that_takes_nothing_any_more_is_away_and_makes_no_dead_letters(
    made: Made, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(collector, "AWAY_SECONDS", 0.0)
    made.keeper.sink.unfit = True
    made.consumer.batches = [batch(*range(8))]
    said = ""

    def mend() -> bool:
        nonlocal said
        said += capsys.readouterr().err
        made.keeper.sink.unfit = "alarm sink-away-c: i cannot store" not in said
        return bool(made.keeper.sink.stored)

    stop_when(made, mend)
    made.run()
    assert made.keeper.sink.stored == list(range(8))
    assert made.keeper.sink.buried == []
    assert "over sink-away-c: i is storing records again" in said + capsys.readouterr().err


def test_a_record_of_which_the_sink_takes_no_note_stands_still_and_heeds_a_stop(made: Made) -> None:
    made.keeper.sink.noteless = True
    made.consumer.batches = [batch(1, value=b"bad") + batch(2) + batch(5, partition=1)]
    made.run()
    assert made.keeper.sink.stored == [5]
    assert [e for e in events(made) if e[0] in ("seek", "commit")] == [
        ("seek", 0, 1),
        ("commit", {1: 6}),
    ]


def test_no_dead_letter_that_is_not_sent_yet_is_passed_by_for_one_without_a_note(
    made: Made, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Two at once, of which the brokers have the first, and the sink takes no note of that one."""
    letters = held(1) + held(5, partition=1)
    for letter in letters:
        letter.fault = "its headers cannot be read"
    made.keeper.sink.noteless = True
    monkeypatch.setattr(made.keeper.letters, "send", lambda _: {letters[0].id: True})
    with pytest.raises(NotSent) as caught:
        made.keeper.keep(letters)
    assert caught.value.first == {("trades", 0): 1, ("trades", 1): 5}, "committed, and nowhere"


def test_a_sink_that_refuses_even_a_question_is_waited_for(
    made: Made, monkeypatch: pytest.MonkeyPatch
) -> None:
    answers = iter(range(3))

    def known_dead(_: list[Record]) -> set[Any]:
        if next(answers) < 2:
            raise Refused("no questions")
        return set()

    monkeypatch.setattr(made.keeper.sink, "known_dead", known_dead)
    made.consumer.batches = [batch(1, value=b"bad")]
    stop_when(made, lambda: bool(made.keeper.sink.buried))
    made.run()
    assert events(made)[0] == "pause", "it turned without a pause, and never ended"
    assert made.keeper.sink.buried == [(1, "refused by the sink: a bad value")]


def test_what_is_taken_away_during_a_wait_is_held_no_more(made: Made) -> None:
    made.held = held(0, 1) + held(0, partition=1)

    def taken() -> None:
        made.revoked(made.consumer, [TopicPartition("trades", 0)])
        made.stop.asked = True

    made.consumer.after = taken
    made.wait("the sink is down", 60)
    assert [record.place for record in made.held] == [("trades", 1)]


def test_partitions_that_come_during_a_wait_are_paused(made: Made) -> None:
    made.away_since = 1.0
    made.assigned(made.consumer, [TopicPartition("trades", 1)])
    assert events(made) == ["assign", "pause"]


@pytest.mark.parametrize(
    ("low", "offset", "alarm"),
    [
        (20, 20, "offsets 10 to 19 were deleted before they were read"),
        (0, 3, "reading resumed at offset 3 instead of 10"),
        (0, 12, None),  # a gap that a transaction left
        (0, 10, None),
    ],
)
def test_an_alarm_says_where_reading_did_not_go_on_where_the_group_stood(
    made: Made, capsys: pytest.CaptureFixture[str], low: int, offset: int, alarm: str | None
) -> None:
    made.consumer.low, made.consumer.stands_at = low, 10
    made.assigned(made.consumer, [TopicPartition("trades", 0)])
    made.consumer.batches = [batch(offset)]
    made.run()
    said = capsys.readouterr().err
    assert (f"alarm moved-trades: trades/0: {alarm}" in said) == (alarm is not None)
    assert made.keeper.sink.stored == [offset]
    assert made.ids.doubted == (alarm is not None), "it may be another topic of that name"


def test_a_late_answer_to_a_commit_does_not_close_a_newer_one(made: Made) -> None:
    made.positions.stored(held(5))
    made.positions.committed(None, [TopicPartition("trades", 0, 3)])
    made.positions.commit()
    assert events(made) == [("commit", {0: 6})]


def test_a_position_in_a_topic_that_was_deleted_is_none_in_the_new_one(made: Made) -> None:
    made.positions.begin_anew("trades", "id-2")
    made.positions.stored(held(7))  # the old one's, and stored a moment later
    made.positions.commit()
    assert events(made)[-1] == ("commit", {0: 0})


def test_a_commit_names_the_leaders_epoch_and_what_is_open_is_committed_at_a_stop(
    made: Made, monkeypatch: pytest.MonkeyPatch
) -> None:
    record = replace(held(5)[0], epoch=7)
    made.positions.stored([record])
    made.positions._wait_until = time.monotonic() + 3600  # a commit that was not answered
    seen: list[int | None] = []
    commit = made.consumer.commit

    def noted(offsets: list[TopicPartition], asynchronous: bool = True) -> Any:
        seen.extend(p.leader_epoch for p in offsets)
        return commit(offsets, asynchronous)

    monkeypatch.setattr(made.consumer, "commit", noted)
    made.stop.asked = True
    made.run()
    assert (seen, events(made)[0]) == ([7], ("commit", {0: 6}))


def test_three_starts_without_progress_keep_the_next_one_away(
    tmp_path: Path, made: Made, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    waited: list[float] = []
    monkeypatch.setattr(Stop, "wait", lambda self, seconds, *_: waited.append(seconds))
    monkeypatch.setattr(Stop, "install", lambda self: self)
    monkeypatch.setattr(command.strangers, "watch", lambda *_: None)

    def crash(self: object) -> None:
        raise Failure("here", "crashed")

    monkeypatch.setattr(collector.Collector, "run", crash)
    arguments = type("Arguments", (), {"config": tmp_path / "collector.toml"})
    for _ in range(4):
        with pytest.raises(Failure):
            command.run(arguments)  # type: ignore[arg-type]
    assert waited == [12.0]
    state = tmp_path / "starts.json"
    assert json.loads(state.read_text()) == {"starts_without_progress": 4}
    monkeypatch.setattr(collector.Collector, "run", lambda self: None)
    command.run(arguments)  # type: ignore[arg-type]
    assert json.loads(state.read_text()) == {"starts_without_progress": 0}


@pytest.mark.parametrize(
    ("fake", "real"), [(FakeSink, Sink), (FakeIds, TopicIds), (FakeLetters, DeadLetters)]
)
def test_the_fakes_stand_for_what_the_collector_uses(fake: type, real: type) -> None:
    for name, made_up in vars(fake).items():
        if callable(made_up) and not name.startswith("_"):
            assert list(signature(made_up).parameters) == list(
                signature(getattr(real, name)).parameters
            )


def test_with_other_topics_it_stays_away_until_the_group_shares_anew(tmp_path: Path) -> None:
    def stays_away(*topics: str, stopped: bool = False) -> bool:
        stop, waits = Stop(), list[float]()
        stop.asked, stop.wait = stopped, lambda seconds, *_: waits.append(seconds)  # type: ignore[method-assign]
        config: Any = SimpleNamespace(state=tmp_path, topics=topics)
        leave_for_other_topics(config, stop, Watchdog(), 12)
        return waits == [12]

    assert not stays_away("a")
    assert not stays_away("a")
    assert stays_away("a", "b", stopped=True)
    assert stays_away("a", "b"), "the wait before was cut short"
    assert not stays_away("b", "a")
    assert stays_away("b")


BAD = record(7, b"bad")


@pytest.fixture
def kafka() -> Kafka:
    return Kafka(dead=1)


@pytest.fixture
def letters(kafka: Kafka) -> DeadLetters:
    return DeadLetters({}, [kafka.bootstrap], "dead", "c")


def test_a_dead_letter_counts_once_the_brokers_have_it(kafka: Kafka, letters: DeadLetters) -> None:
    assert letters.send([(BAD, "not JSON")]) == {BAD.id: True}
    (letter,) = kafka.log("dead")
    assert (letter.key(), letter.value()) == (b"k", b"bad")
    assert letters.send([(BAD, "not JSON")]) == {BAD.id: True}
    assert len(kafka.log("dead")) == 1, "sent twice though the sink did not note it yet"


def test_one_that_is_not_confirmed_does_not_count_and_is_not_sent_again(
    kafka: Kafka, letters: DeadLetters, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(dead_letters, "CONFIRM_SECONDS", 0.2)
    kafka.silent()
    for _ in range(2):
        assert letters.send([(BAD, "not JSON")]) == {}
        assert "not confirmed yet" in letters.error
        assert letters._sender and letters._sender.flying == 1


def test_one_that_is_too_large_goes_without_its_value(kafka: Kafka, letters: DeadLetters) -> None:
    kafka.refuse(KafkaError.MSG_SIZE_TOO_LARGE)
    assert letters.send([(BAD, "not JSON")]) == {BAD.id: False}
    (letter,) = kafka.log("dead")
    assert letter.value() is None
    assert (VALUE_LEFT_OUT, b"3 bytes") in (letter.headers() or [])


def test_one_that_the_brokers_refuse_is_told_with_their_reason(
    kafka: Kafka, letters: DeadLetters, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(dead_letters, "CONFIRM_SECONDS", 0.1)
    kafka.refuse(*[KafkaError.TOPIC_AUTHORIZATION_FAILED] * 1000)
    until(lambda: letters.send([(BAD, "not JSON")]) or "uthoriz" in letters.error, "the reason")
    assert not letters._confirmed
    assert "dead-letter topic dead: " in letters.error
    assert "uthoriz" in letters.error


def test_a_collector_that_starts_asks_a_dead_host_last(tmp_path, made, monkeypatch):
    asked = []
    monkeypatch.setattr(Stop, "install", lambda self: self)
    monkeypatch.setattr(command.strangers, "watch", lambda *_: None)
    monkeypatch.setattr(command, "load", lambda _: replace(made.config, bootstrap=["a:1", "b:1"]))
    monkeypatch.setattr(command.dead_hosts, "read", lambda: {"a:1"})
    monkeypatch.setattr(collector.Collector, "run", lambda it: asked.extend(it.config.bootstrap))
    command.run(SimpleNamespace(config=tmp_path / "collector.toml"))
    assert asked == ["b:1", "a:1"]
