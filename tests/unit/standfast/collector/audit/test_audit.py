"""An audit names exactly what is missing, changed or too much, and calls nothing good unseen."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from confluent_kafka import Message

from standfast.collector.audit import refill, refill_command
from standfast.collector.audit.compare import Part, Span, Topic, _partition, merge
from standfast.collector.audit.together import Audit, Partition, together
from standfast.collector.collect.config import Config, SinkConfig
from standfast.collector.sinks.sqlite import SqliteSink
from standfast.errors import UserError
from standfast.ranges import Ranges
from standfast.records import Record, handler_id, record_of
from standfastctl.tasks.audit import audit as task
from standfastctl.tasks.audit.refill import PAIRS, PART, gone, parts
from standfastctl.tasks.audit.screen import sentences, verdict
from tests.unit.audit_base import answer
from tests.unit.verify_base import lab


def only(*answers: dict[str, Any], unasked: dict[str, str] | None = None) -> Partition:
    answers = tuple(one | {"host": f"kafka{n}"} for n, one in enumerate(answers))
    (part,) = together(answers, unasked or {}).partitions
    return part


def log(*offsets: int) -> list[Message]:
    return [
        Message("t", 0, offset, value=b"%d" % offset, headers=[("h", b"")]) for offset in offsets
    ]


def rows(*offsets: int) -> list[tuple[int, bytes]]:
    return [(one.offset, one.sha256) for one in map(record_of, log(*offsets))]


def merged(log: Any, rows: Any) -> Part:
    merge(part := Part(), log, rows)
    return part


def test_each_record_is_held_against_its_own_row() -> None:
    part = merged(log(1, 2, 3, 7, 8), [*rows(1, 2), (7, b"other"), *rows(8, 9)])
    assert part.log == Ranges.of([1, 2, 3, 7, 8])
    assert part.stored == Ranges.of([1, 2, 8])
    assert part.changed == Ranges.of([7])
    assert part.stray == Ranges.of([9])


def test_a_row_where_the_log_has_a_gap_is_stray() -> None:
    assert merged(log(1, 5), rows(0, 1, 3, 5)).stray == Ranges.of([0, 3])


def test_a_record_is_hashed_only_where_the_sink_has_it() -> None:
    unreadable = SimpleNamespace(offset=lambda: 1)
    assert merged([unreadable], rows()).log == Ranges.of([1])


def test_one_of_a_handlers_notes_must_be_the_records() -> None:
    ids = {one.offset: bytes.fromhex(handler_id(one)) for one in map(record_of, log(1, 2, 3, 4))}
    notes = [(1, ids[1]), (2, ids[1]), (3, ids[1]), (3, ids[3]), (4, ids[1]), (4, ids[2])]
    part = merged(log(1, 2, 3, 4), notes)
    assert (part.stored, part.changed) == (Ranges.of([1, 3]), Ranges.of([2, 4]))


def test_each_hosts_sink_is_judged_alone() -> None:
    found = together([answer(stored=[[0, 4]]), answer("kafka2", stored=[[0, 9]])], {})
    assert (found.partitions[0].missing, found.lacking) == (Ranges([(5, 9)]), ["kafka1"])


def test_a_hole_is_named_and_dead_letters_are_none() -> None:
    part = only(answer(stored=[[0, 2], [6, 9]], dead={"bad": [[3, 3]]}))
    assert part.missing == Ranges.of([4, 5])
    assert not part.good


def test_gaps_of_the_log_are_not_missing() -> None:
    """Control records, and what compaction took away."""
    assert only(answer(log=[[0, 3], [5, 8]], stored=[[0, 3], [5, 8]])).good


def test_what_the_group_has_not_committed_yet_waits() -> None:
    part = only(answer(stored=[[0, 6]], committed=7))
    assert (part.missing, part.waiting) == (Ranges(), Ranges.of([7, 8, 9]))
    assert part.good


def test_a_group_that_never_committed_misses_nothing_and_everything_waits() -> None:
    part = only(answer(committed=0))
    assert (part.missing, len(part.waiting)) == (Ranges(), 10)


@pytest.mark.parametrize("what", ["changed", "stray"])
def test_what_is_not_as_in_the_log_is_not_good(what: str) -> None:
    part = only(answer(stored=[[0, 9]], **{what: [[3, 3]]}))
    assert getattr(part, what) == Ranges.of([3])
    assert not part.good


def test_each_sink_is_judged_by_its_own_look_and_position() -> None:
    late = answer("kafka2", log=[[0, 12]], end=13, committed=13, stored=[[0, 12]])
    part = only(answer(stored=[[0, 4]], committed=5), late)
    assert (part.good, part.waiting, part.committed) == (True, Ranges([(5, 9)]), 5)


def test_what_could_not_be_read_or_asked_is_never_good() -> None:
    assert not only(answer(stored=[[0, 9]], complaint="offset 3: bad")).good
    assert not together([answer(stored=[[0, 9]])], {"kafka2": "dead"}).good
    assert not Audit(()).good


# --- what is older than the log ---


@pytest.mark.parametrize("held", [[99], [None, 99], [104], [None], [None, None]])
def test_what_retention_deleted_of_what_a_sink_has_is_not_gone(held: list[int | None]) -> None:
    part = only(*(old(highest=one) for one in held))
    assert (part.gone, part.good) == (Ranges(), True)


def test_what_the_log_deleted_and_a_sink_lacks_is_gone() -> None:
    part = only(old(highest=49), old(highest=None), old(highest=99))
    assert part.gone == Ranges([(50, 99)])
    assert not part.good
    assert part.missing == Ranges()


def old(**more: Any) -> dict[str, Any]:
    """Of a log that begins at 100, and is all in the sink."""
    whole: dict[str, Any] = {"log": [[100, 104]], "stored": [[100, 104]]}
    return answer(**{"first": 100, "start": 100, "end": 105, "committed": 105, **whole, **more})


def test_the_highest_offset_below_the_log_is_a_records_or_a_dead_letters(tmp_path: Path) -> None:
    sink = SqliteSink(tmp_path / "sink.db", "collector", "kafka1")
    try:
        sink.write([stored(offset) for offset in (3, 7, 100)])
        sink.write([stored(50, partition=1), stored(60, topic_id="of a topic made anew")])
        assert sink.highest(("id", 0), 100) == 7
        assert sink.highest(("id", 0), 7) == 3
        assert sink.highest(("id", 0), 3) is None
        assert sink.highest(("id", 2), 100) is None
        sink.dead([(stored(9), "bad"), (stored(200), "bad")])
        assert sink.highest(("id", 0), 100) == 9
    finally:
        sink.close()


@pytest.mark.parametrize(
    ("compacted", "start", "expected"),
    [
        pytest.param(False, 100, 49, id="from where the log begins"),
        pytest.param(False, 101, None, id="from later on: what is older was not asked for"),
        pytest.param(True, 100, None, id="compacted: nobody knows what there was"),
    ],
)
def test_a_host_says_what_its_sink_has_below_the_log(
    compacted: bool, start: int, expected: int | None, tmp_path: Path
) -> None:
    reader: Any = None
    sink = SqliteSink(tmp_path / "sink.db", "collector", "kafka1")
    try:
        sink.write([stored(49)])
        topic, span = Topic("trades", "id", compacted), Span(100, start, start, start)
        assert _partition(reader, sink, topic, 0, span, Part())["highest"] == expected
    finally:
        sink.close()


def stored(offset: int, partition: int = 0, topic_id: str = "id") -> Record:
    place = (topic_id, "trades", partition, offset)
    return Record(*place, b"k", b"v", [], 1, None, None, None, b"sha")


def test_what_is_gone_is_shown_with_its_offsets_and_counted() -> None:

    found = task.Found(lab(), {"collector": together([old(highest=49)], {})})
    (part,) = found.audits["collector"].partitions
    assert sentences(part, []) == ["trades/0: older than the log, and in no sink: offsets 50-99"]
    assert verdict(found).startswith("50 records lost: older than the log, and in no sink")
    shown = task.as_object(found)["collectors"]["collector"]["partitions"][0]
    assert shown["gone"] == [[50, 99]]
    said = "50 can no longer be had: the log deleted them before any sink had them"
    assert [*map(str, gone(found))] == [said]


def test_a_missing_record_is_what_to_act_on_first() -> None:
    part = old(highest=49, stored=[[100, 103]])
    found = task.Found(lab(), {"collector": together([part], {})})
    assert verdict(found) == "1 record missing; next: standfastctl refill"


# --- the verdict, and the exit code ---


OPEN = {"offset": 9, "since": None, "behind": 6}
BUT_FOR = "whole but for 2 dead letters: the sinks hold 8 records of the log; next: fix their cause"


@pytest.mark.parametrize(
    ("more", "code", "says"),
    [
        ({"stored": [[0, 9]]}, 0, "whole: the sinks hold 10 records of the log"),
        ({"stored": [[0, 7]], "dead": {"bad": [[8, 9]]}}, 3, BUT_FOR),
        (
            {"stored": [[0, 8]], "dead": {"bad": [[9, 9]]}, "cut": [[9, 9]]},
            1,
            "1 dead letter that only the",
        ),
        ({"stored": [[0, 8]]}, 1, "1 record missing; next: standfastctl refill"),
        ({"stored": [[0, 9]], "stray": [[4, 4]]}, 1, "1 record of the sinks not as in the log"),
        (
            {"stored": [[0, 8]], "changed": [[9, 9]]},
            1,
            "1 record of the sinks not as in the log; next: after a rescue, standfastctl refill",
        ),
        ({"stored": [[0, 9]], "complaint": "silence"}, 1, "not everything could be read"),
        ({"stored": [[0, 9]], "open": OPEN}, 1, "not known behind an open transaction"),
        ({"log": [], "end": 0}, 1, "nothing to judge"),
        (
            {"committed": 4, "stored": [[0, 3]]},
            0,
            "whole: the sinks hold 4 records of the log; 6 not",
        ),
        (
            {"committed": 0},
            1,
            "nothing to judge yet; 10 not collected yet; next: standfastctl status",
        ),
    ],
)
def test_each_finding_has_its_word_and_its_exit_code(
    more: Any, code: int, says: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "standfastctl.tasks.audit.screen.stored_at", lambda *_: {}
    )  # it would ask the lab
    found = task.Found(lab(), {"collector": together([answer(**more)], {})})
    assert (found.code, task.as_object(found)["good"]) == (code, code == 0)
    assert verdict(found).startswith(says)


def test_what_only_the_log_had_whole_is_a_dead_letter_among_others_when_it_is_deleted() -> None:
    part = only(old(dead={"bad": [[99, 99]]}, cut=[[99, 99]]))
    assert (part.cut, part.dead, part.good) == (Ranges(), Ranges([(99, 99)]), True)


def test_a_transaction_that_ended_between_two_looks_is_open_no_more() -> None:
    whole = {"stored": [[0, 9]]}
    assert only(answer(open=OPEN, **whole), answer(open={**OPEN, "offset": 5}, **whole)).open
    assert only(answer(open=OPEN, **whole), answer(**whole)).open is None


# --- times ---


@pytest.mark.parametrize(
    ("since", "until", "says"),
    [
        ("2036-01-01T00:00", "", "--since: 2036-01-01T00:00 is in the future"),
        ("1h", "2h", "--until: 2h is not later than --since 1h"),
        ("2026-01-01", "2026-01-01", "--until: 2026-01-01 is not later"),
    ],
)
def test_a_time_of_which_no_record_can_be_is_refused(since: str, until: str, says: str) -> None:
    with pytest.raises(UserError, match=says):
        task.Asked.of("trades", since, until)


def test_a_bound_at_the_beginning_of_time_is_a_bound() -> None:
    assert task.Asked("trades", None, 0).options() == "--topic trades --until 0"


@pytest.mark.parametrize("text", ["yesterday", "2h30", "2026-13-01", "h", "99999999999d"])
def test_a_time_that_is_none_is_refused(text: str) -> None:
    with pytest.raises(UserError, match=r"^--since: .*should be a time"):
        task.moment("--since", text)


def test_a_time_is_a_moment_or_so_long_ago() -> None:
    assert task.moment("--since", "") is None
    day, hour = task.moment("--since", "1d"), task.moment("--since", "24h")
    assert day is not None and hour is not None
    assert abs(day - hour) < 2000
    assert task.moment("--since", "2026-11-24T02:00+00:00") == 1_795_485_600_000


# --- refill ---


def config(tmp_path: Path) -> Config:
    return Config(
        "collector", "collector", "kafka1", ["trades"], "dead", None, ["127.0.0.1:1"], tmp_path,
        {}, {}, SinkConfig("sqlite", tmp_path / "sink.db"),
    )  # fmt: skip


def test_the_offsets_are_read(tmp_path: Path) -> None:
    found = refill_command.read(json.dumps({"trades": {"0": [[1, 2], [5, 5]]}}), config(tmp_path))
    assert found == {"trades": {0: Ranges([(1, 2), (5, 5)])}}


@pytest.mark.parametrize(
    ("text", "says"),
    [
        ("", "no list of offsets"),
        ('{"trades": {"0": [[5, 1]]}}', "no list of offsets"),
        ('{"trades": [1]}', "no list of offsets"),
        ('{"others": {"0": [[1, 5]]}}', "does not read it; it reads trades"),
    ],
)
def test_offsets_that_are_none_are_refused(text: str, says: str, tmp_path: Path) -> None:
    with pytest.raises(UserError, match=says):
        refill_command.read(text, config(tmp_path))


def test_ranges_that_lie_near_each_other_are_read_in_one_go() -> None:
    near = Ranges([(1, 5), (100, 110), (500_000, 500_001)])
    assert refill.stretches(near) == [(1, 110), (500_000, 500_001)]


def test_what_is_missing_comes_in_parts_that_hold_all_of_it_once() -> None:
    holes = Ranges([(0, 3 * PART), *((10**7 + 2 * n, 10**7 + 2 * n) for n in range(2 * PAIRS))])
    part = only(answer(log=holes.pairs(), end=10**8, committed=10**8))
    found = [Ranges(one[part.topic][part.number]) for one, _ in parts([part])]
    assert all(len(ranges) <= PART and len(ranges.pairs()) <= PAIRS for ranges in found)
    assert sum(map(len, found)) == len(holes)
    whole = Ranges()
    for ranges in found:
        whole |= ranges
    assert whole == holes


def test_what_many_partitions_miss_is_brought_by_one_command() -> None:
    one = only(answer(log=[[0, 2]], end=3, committed=3))
    many = [replace(one, number=number) for number in range(100)]
    assert list(parts(many)) == [({one.topic: {n: [(0, 2)] for n in range(100)}}, 300)]


# --- standfastctl refill --dead-letters ---


def brought(left: int = 0, **more: Any) -> dict[str, Any]:
    return {"stored": 12, "seen": 0, "left": left, "gone": {}, "unfit": {}, **more}


@pytest.fixture
def hosts(fake) -> dict[str, Any]:
    """What each host answers to a refill."""
    answers: dict[str, Any] = {}
    fake.on("standfast (refill|letters)", lambda host, _: answers.get(host, brought(stored=0)))
    return answers


def test_each_host_brings_its_own_dead_letters_back(hosts, fake):
    hosts["kafka2"] = brought()
    done = fake.run("refill --dead-letters --collector collector --topic trades --rate 100", "y")
    assert (done.code, fake.locked) == (0, [])
    assert len(fake.got("--dead-letters --rate 100 --topic trades")) == 3
    assert fake.got("begins: a refill of dead letters")
    assert "collector on kafka2: 12 dead letters brought back\n" in done.out


@pytest.mark.parametrize("changed", [False, True])
def test_only_on_request_a_refill_brings_the_changed_records(changed, hosts, fake):
    answers = [answer(stored=[[0, 6], [9, 9]], changed=[[7, 8]]), answer("kafka2", stored=[[0, 9]])]
    fake.patch(task, "audit", lambda *_: task.Found(lab(), {"collector": together(answers, {})}))
    hosts["kafka1"] = brought(stored=2)
    assert fake.run(f"refill --yes{' --conflicts' * changed}").code == (0 if changed else 1)
    assert fake.got("standfast refill") == fake.got(r"\[\[7, 8\]\]") == ["kafka1"] * changed


def test_a_refill_goes_to_each_host_that_lacks_records(hosts, fake):
    answers = [answer(stored=[[0, 8]]), answer("kafka3", stored=[[1, 9]])]
    found = task.Found(lab(), {"collector": together(answers, {"kafka2": "it is off"})})
    fake.patch(task, "audit", lambda *_: found)
    fake.patch("standfastctl.tasks.audit.screen.stored_at", lambda *_: {})
    hosts["kafka1"] = hosts["kafka3"] = brought(stored=1)
    assert fake.run("refill --yes").code == 1
    assert (fake.got(r"\[\[9, 9"), fake.got(r"\[\[0, 0")) == (["kafka1"], ["kafka3"])


@pytest.mark.parametrize("consent", ["n", "y"])
def test_dead_letters_are_dismissed_as_previewed_and_only_with_consent(consent, hosts, fake):
    none = {"waiting": 0, "extent": [], "offsets": {}}
    hosts |= dict.fromkeys(lab().hosts, none)
    hosts["kafka2"] = {"waiting": 2, "extent": [["id", 0, 4, 8]], "offsets": {"trades/0": "4, 8"}}
    fake.on("letters.*--dismiss", none)
    done = fake.run("refill --dead-letters --dismiss --collector collector", consent)
    assert "collector on kafka2: 2 dead letters: trades/0 offsets 4, 8" in done.out
    assert (done.code, fake.got('"id",0,4,8')) == ((0, ["kafka2"]) if consent == "y" else (1, []))


def test_a_sink_of_all_hosts_is_asked_once(hosts, fake):
    hosts["kafka1"] = OSError("kafka1: cannot be asked")
    assert fake.run("refill --dead-letters --collector archive --yes").code == 0
    assert len(fake.got("standfast refill")) == 2


def test_what_is_still_a_dead_letter_or_was_not_asked_is_said(hosts, fake):
    hosts["kafka1"] = brought(5, unfit={"trades/0": [[1, 3]]})
    done = fake.run(line := "refill --dead-letters --collector collector --yes")
    said = " ".join(done.out.split())
    assert done.code == 1 and "collector on kafka2: no dead letters" in said
    assert "3 were rejected again; 2 can no longer be had" in said
    hosts["kafka1"] = OSError("kafka1: cannot be asked")
    done = fake.run(line)
    assert done.code == 1 and "kafka1: cannot be asked" in done.out
