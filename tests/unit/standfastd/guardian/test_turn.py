"""A guardian's turns: what it does with a decision, when it does nothing, and whom it tells."""

from __future__ import annotations

import json
import socketserver
import struct
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from standfast import supervision
from standfast.common.protocol.answer import CORRELATION
from standfast.common.servers import dead_hosts
from standfastd.ensemble import ensemble
from standfastd.guardian import guardian, log
from standfastd.guardian.decide import ALONE, BELIEF
from standfastd.guardian.guardian import EVERY, TOO_LATE, Config, Guardian
from standfastd.quorum.interface import PATIENCE, Action, Record, Sight, Topic, Unknown
from tests.unit import voters_base

ME, NOW = 3, 1_700_000_000.0
SAVED = {"min.insync.replicas": "2", "flush.messages": None}
RECORD = Record(ME, NOW - 60, {"trades": SAVED})
ALL = (1, 2, 3)
WHOLE = {"trades": Topic({"min.insync.replicas": "2"}, [(3,)], [ALL])}
LOWERED = {"trades": Topic(dict(ALONE), [(3,)], [ALL])}
BACK = {"trades": Topic(dict(ALONE), [(1, 3)], [ALL])}
HALF = {"trades": Topic(dict(ALONE), [(3,), (1, 2)], [ALL, ALL])}


@dataclass
class Place:
    """A guardian in a world of two variables: what ZooKeeper holds, and the time."""

    folder: Path
    registered: frozenset[int] = frozenset({ME})
    answering: frozenset[int] = frozenset()
    quiet: frozenset[int] = frozenset()
    off: frozenset[int] = frozenset()  # whose machines are silent
    long_off: frozenset[int] = frozenset()  # for seconds
    watched: frozenset[int] = frozenset()
    fenced: list[int] = field(default_factory=list)
    record: Record | None = None
    topics: dict[str, Topic] = field(default_factory=lambda: WHOLE)
    flush: bool = True
    clock: float = 1000.0
    look_takes: list[float] = field(default_factory=list)
    topics_take: float = 0.0
    unknown: bool = False  # every look
    lost: bool = False  # the answer to every change
    forestalled: bool = False  # the next change, by another guardian
    brokers: int = 3  # of the cluster
    reads: int = 0
    applied: list[Action] = field(default_factory=list)
    synced: list[Path] = field(default_factory=list)

    def start(self, met: bool = True) -> Guardian:
        """A new process, whose broker has `met` the others before."""
        names = ("journal", "started", "shown")
        paths = (self.folder, *(self.folder / name for name in names))
        addresses = {number: f"{number}:1" for number in range(1, self.brokers + 1)}
        it = Guardian(Config(ME, addresses, 2, self.flush, *paths), None)
        it._met = frozenset({1, 2} if met else ())
        it._ask = lambda brokers: self.answering & brokers  # type: ignore[method-assign]
        it._machines = SimpleNamespace(
            watch=lambda suspects: setattr(self, "watched", frozenset(suspects)),
            watched_if_slow=nullcontext,
            silent=lambda attempts=0: self.watched & (self.long_off if attempts else self.off),
            answering=lambda: self.watched - self.off,
        )
        it.quorum = SimpleNamespace(
            title="it", elect=lambda: None, look=self._look, whole=self._whole, apply=self._apply
        )  # type: ignore[assignment]
        it.quorum.fence_early = lambda number, _: not self.fenced.append(number)
        return it

    def _look(self) -> Sight:
        if self.unknown:
            raise Unknown("no quorum")
        self.clock += self.look_takes.pop(0) if self.look_takes else 0.0
        return Sight(self.registered, record=self.record, quiet=self.quiet)

    def _whole(self, seen: Sight) -> Sight:
        self.reads += 1
        self.clock += self.topics_take
        return replace(seen, topics=self.topics)

    def _apply(self, action: Action) -> None:
        if self.forestalled:
            self.forestalled = False
            raise Unknown("it was changed concurrently")
        self.applied.append(action)
        self.record = action.record
        self.topics = LOWERED if action.do == "lower" else WHOLE
        if self.lost:
            raise Unknown("no answer")

    def turns(self, it: Guardian, seconds: float) -> list[str]:
        """Turns for so long, one every EVERY seconds; what each did."""
        did = []
        for _ in range(round(seconds / EVERY)):
            did.append(it.turn().do)
            self.clock += EVERY
        return did

    def journal(self) -> list[str]:
        path = self.folder / "journal"
        return [json.loads(line)["did"] for line in path.read_text().splitlines()]


@pytest.fixture
def place(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Place:
    it = Place(tmp_path)
    clock = SimpleNamespace(monotonic=lambda: it.clock, time=lambda: NOW)

    def thread(target: Callable[..., None], args: tuple[Any, ...], daemon: bool) -> Any:
        return SimpleNamespace(start=lambda: target(*args))

    for module in (guardian, log, supervision):
        monkeypatch.setattr(module, "time", clock)
    monkeypatch.setattr(guardian, "threading", SimpleNamespace(Thread=thread))
    monkeypatch.setattr(guardian, "sync", it.synced.append)
    return it


def said(capsys: pytest.CaptureFixture[str]) -> list[str]:
    """What stands and what is over, since the last time: "alarm last-stand"."""
    lines = [line.partition(">")[2] for line in capsys.readouterr().err.splitlines()]
    return [line.partition(":")[0] for line in lines if line.startswith(("alarm ", "over "))]


def test_it_lowers_once_it_was_alone_for_long_enough(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    it = place.start()
    assert place.turns(it, 3.0) == ["nothing"] * 3 + ["lower"] + ["hold"] * 2
    assert place.clock - 1000.0 > BELIEF
    assert [a.topics for a in place.applied] == [{"trades": ALONE}]
    assert (said(capsys), place.journal(), place.synced) == (["alarm last-stand"], ["lower"], [])
    assert Record.load((place.folder / "shown").read_bytes()) == place.record


def test_the_topics_are_read_only_when_they_matter(place: Place) -> None:
    it = place.start()
    place.turns(it, BELIEF)
    assert place.reads == 0
    place.registered = frozenset({1, ME})
    place.turns(it, 5.0)
    assert place.reads == 0
    place.record, place.topics = RECORD, LOWERED
    place.turns(it, EVERY)
    assert place.reads == 1


def test_a_look_that_took_too_long_is_no_ground_for_an_action(place: Place) -> None:
    it = place.start()
    place.turns(it, 1.5)
    place.look_takes = [TOO_LATE + 0.1, TOO_LATE + 0.1]
    with pytest.raises(Unknown, match="too long"):
        it.turn()
    assert place.applied == []


def test_nothing_is_put_back_on_a_late_look_either(place: Place) -> None:
    it = place.start()
    place.registered, place.record, place.topics = frozenset({1, ME}), RECORD, BACK
    place.look_takes = [TOO_LATE + 0.1, TOO_LATE + 0.1]
    with pytest.raises(Unknown, match="too long"):
        it.turn()
    assert place.applied == []


def test_many_topics_are_lowered_after_a_second_look_at_who_lives(place: Place) -> None:
    it = place.start()
    place.topics_take = TOO_LATE + 1
    assert place.turns(it, 2.0)[-1] == "lower"


def test_many_topics_are_not_lowered_when_another_came_meanwhile(place: Place) -> None:
    it = place.start()
    place.turns(it, 1.5)

    def slow(seen: Sight) -> Sight:
        place.clock += TOO_LATE + 1
        place.registered = frozenset({1, ME})
        return replace(seen, topics=WHOLE)

    it.quorum.whole = slow  # type: ignore[method-assign]
    assert it.turn().do == "nothing"
    assert place.applied == []


def test_a_guardian_that_stood_still_while_it_read_the_topics_does_not_lower(place: Place) -> None:
    it = place.start()
    place.turns(it, 1.5)
    place.topics_take = EVERY + 2 * PATIENCE + 1
    assert it.turn().do == "nothing"
    assert place.applied == []


def test_a_guardian_that_stood_still_believes_nothing(place: Place) -> None:
    it = place.start()
    place.turns(it, 1.0)
    place.clock += EVERY + 2 * PATIENCE + 0.1
    assert place.turns(it, 2.0) == ["nothing"] * 3 + ["lower"]


def test_another_that_was_there_for_one_look_begins_it_anew(place: Place) -> None:
    it = place.start()
    place.turns(it, 1.0)
    place.registered = frozenset({1, ME})
    place.turns(it, EVERY)
    place.registered = frozenset({ME})
    assert place.turns(it, 2.0) == ["nothing"] * 3 + ["lower"]


class Turns:
    """A stop that comes after some turns; between two of them the time passes."""

    def __init__(self, place: Place, count: int) -> None:
        self.place, self.left = place, count

    def __bool__(self) -> bool:
        return self.left == 0

    def wait(self, seconds: float, _watchdog: object, _status: str) -> None:
        self.place.clock += max(seconds, EVERY)
        self.left -= 1


def test_a_look_that_failed_believes_nothing(place: Place) -> None:
    it = place.start()
    it.watch(Turns(place, 3))  # type: ignore[arg-type]
    place.unknown = True
    it.watch(Turns(place, 1))  # type: ignore[arg-type]
    place.unknown = False
    it.watch(Turns(place, 3))  # type: ignore[arg-type]
    assert place.applied == []
    it.watch(Turns(place, 1))  # type: ignore[arg-type]
    assert [a.do for a in place.applied] == ["lower"]


def test_topics_that_cannot_be_read_for_long_are_worth_a_line(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    it = place.start()

    def broken(_: Sight) -> Sight:
        raise Unknown("no such node")

    it.quorum.whole = broken  # type: ignore[method-assign]
    place.record = RECORD
    it.watch(Turns(place, 40))  # type: ignore[arg-type]
    assert capsys.readouterr().err.count("no such node") == 1


def test_a_change_whose_answer_was_lost_is_told_and_synced(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    place.flush, place.lost = False, True
    it = place.start()
    it.watch(Turns(place, 4))  # type: ignore[arg-type]
    assert (len(place.applied), place.synced) == (1, [])
    assert said(capsys) == []
    it.watch(Turns(place, 20))  # type: ignore[arg-type]
    assert len(place.applied) == 1
    assert said(capsys) == ["alarm last-stand"]
    assert (place.journal(), place.synced) == (["hold"], [place.folder])


def test_a_change_that_another_forestalled_is_made_after_the_next_look(place: Place) -> None:
    """Who is dead is not in doubt."""
    place.forestalled = True
    it = place.start()
    it.watch(Turns(place, 4))  # type: ignore[arg-type]
    assert place.applied == []
    it.watch(Turns(place, 1))  # type: ignore[arg-type]
    assert [a.do for a in place.applied] == ["lower"]


def test_of_five_brokers_those_with_a_last_copy_sync_their_disks(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    place.brokers, place.flush, place.registered = 5, False, frozenset({ME, 4, 5})
    place.record, elsewhere = replace(RECORD, survivor=4), Topic(dict(ALONE), [(4,)], [(1, 2, 4)])
    place.topics = {"trades": elsewhere}
    it = place.start()
    place.turns(it, 5.0)
    assert (place.synced, said(capsys)) == ([], [])
    place.topics = {"trades": replace(elsewhere, isr=[(4,), (3,)], replicas=[(1, 2, 4), ALL])}
    place.record = RECORD
    place.turns(it, 5.0)
    assert (place.synced, said(capsys)) == ([place.folder], ["alarm last-stand"])


def test_a_guardian_whose_forerunner_died_tells_and_syncs_once(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    place.flush, place.record, place.topics = False, RECORD, HALF
    it = place.start()
    place.turns(it, 1.5)
    assert (place.synced, said(capsys)) == ([], [])
    place.turns(it, 10.0)
    assert (place.synced, said(capsys)) == ([place.folder], ["alarm last-stand", "alarm offline"])
    assert place.journal() == ["hold"]
    place.turns(place.start(), 10.0)
    assert place.synced == [place.folder] * 2


def test_where_each_record_is_flushed_anyway_nothing_is_synced(place: Place) -> None:
    place.record, place.topics = RECORD, LOWERED
    place.turns(place.start(), 10.0)
    assert place.synced == []


def test_the_next_last_stand_is_told_and_synced_as_well(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    place.flush = False
    it = place.start()
    for _ in range(2):
        place.registered = frozenset({ME})
        place.turns(it, 5.0)
        assert said(capsys) == ["alarm last-stand"]
        place.registered, place.topics = frozenset({1, ME}), BACK
        place.turns(it, 5.0)
        assert said(capsys) == ["over last-stand"]
    assert place.synced == [place.folder] * 2


def test_a_partition_that_becomes_offline_later_is_an_alarm_once(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    it = place.start()
    place.turns(it, 5.0)
    assert said(capsys) == ["alarm last-stand"]
    for topics, expected in ((HALF, "alarm offline"), (LOWERED, "over offline")) * 2:
        place.topics = topics
        place.turns(it, 5.0)
        assert said(capsys) == [expected]


def test_where_there_is_nothing_to_lower_nobody_is_alarmed(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    place.topics = {"scratch": Topic({"min.insync.replicas": "1"}, [(3,)], [(3,)])}
    it = place.start()
    assert set(place.turns(it, 10.0)) == {"nothing"}
    assert (place.applied, said(capsys)) == ([], [])


def test_min_isr_that_stays_lowered_is_told_every_hour_until_it_is_over(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    it = place.start()
    place.turns(it, 3.0)
    place.registered = frozenset({1, ME})
    place.turns(it, 60.0)
    assert said(capsys) == ["alarm last-stand", "over last-stand", "alarm min-isr-lowered"]
    for _ in range(2):
        place.clock += log.HOUR
        place.turns(it, 60.0)
        assert said(capsys) == ["alarm min-isr-lowered"]
    place.topics = BACK
    assert place.turns(it, 1.0) == ["restore", "nothing"]
    assert said(capsys) == ["over min-isr-lowered"]
    assert place.journal()[-1] == "restore"
    assert not (place.folder / "shown").exists()


def test_an_end_is_told_by_whoever_told_the_beginning_before_a_restart(
    place: Place, capsys: pytest.CaptureFixture[str]
) -> None:
    place.turns(place.start(), 3.0)
    place.registered, place.record, place.topics = frozenset({1, ME}), None, WHOLE
    it = place.start()
    assert said(capsys) == ["alarm last-stand"]
    place.turns(it, 5.0)
    place.turns(place.start(), 5.0)
    assert said(capsys) == ["over last-stand"]


@pytest.mark.parametrize(("there", "tells"), [({1, ME}, True), ({1, 2, ME}, True), ({1, 2}, False)])
def test_one_guardian_tells_the_survivors_where_it_is_there(
    place: Place, capsys: pytest.CaptureFixture[str], there: set[int], tells: bool
) -> None:
    place.registered, place.record, place.topics = frozenset(there), RECORD, LOWERED
    place.turns(place.start(), 5.0)
    assert bool(said(capsys)) == tells
    place.record = replace(RECORD, survivor=1)
    place.turns(place.start(), 5.0)
    assert said(capsys) == []


# --- who else is there ---


def test_the_first_that_starts_lowers_nothing_while_the_others_start(place: Place) -> None:
    """A power cut on all: their registrations are from before, and nobody answers."""
    it = place.start(met=False)
    place.registered = frozenset({1, ME})
    place.turns(it, 6.0)
    place.registered = frozenset({ME})
    assert set(place.turns(it, 59.0)) == {"nothing"}
    assert place.turns(it, 2.0)[-1] == "hold"


def test_one_that_answered_since_is_missed_at_once(place: Place) -> None:
    it = place.start(met=False)
    place.registered, place.answering = frozenset({1, ME}), frozenset({1})
    place.turns(it, EVERY)
    place.registered, place.answering = frozenset({ME}), frozenset()
    assert place.turns(it, 2.0) == ["nothing"] * 3 + ["lower"]


def test_whom_it_met_before_its_broker_was_restarted_proves_nothing(place: Place) -> None:
    it = place.start()
    (place.folder / "started").touch()
    assert set(place.turns(it, 30.0)) == {"nothing"}


def test_nobody_is_waited_for_where_an_operator_narrowed_the_ensemble(
    place: Place, monkeypatch: pytest.MonkeyPatch
) -> None:
    places = ensemble.Places(narrowed=place.folder)
    monkeypatch.setattr(ensemble, "Places", lambda: places)
    (place.folder / ensemble.RECORD).touch()
    assert place.turns(place.start(met=False), 2.0) == ["nothing"] * 3 + ["lower"]


@pytest.mark.parametrize(
    ("quiet", "off", "allowed", "fenced"),
    [({1}, {1}, True, [1]), ({1}, (), True, []), ((), {1}, True, []), ({1}, {1}, False, [])],
    ids=["dead", "its JVM pauses", "only this host is cut off from it", "a session is set"],
)
def test_a_broker_is_fenced_early_only_if_the_controller_and_its_kernel_agree(
    place, quiet, off, allowed, fenced
):
    place.registered, place.quiet, place.off = frozenset(ALL), frozenset(quiet), frozenset(off)
    it = place.start()
    it.config = replace(it.config, fence_early=allowed)
    it.turn()
    assert place.fenced == fenced


@pytest.mark.parametrize(("off", "waits"), [({1, 2}, 0), ({1}, 3)], ids=["dead", "hung"])
def test_a_machines_silence_counts_from_before_its_session_ends(place, off, waits):
    place.registered, place.quiet, place.off = frozenset({2, ME}), frozenset({2}), frozenset(off)
    it = place.start()
    assert set(place.turns(it, 4.0)) == {"nothing"}, "it has a session"
    place.registered, place.quiet = frozenset({ME}), frozenset()
    assert place.turns(it, 2.0).index("lower") == waits


def test_while_a_broker_is_missing_only_a_lasting_silence_fences_another(place):
    place.registered, place.quiet, place.off = frozenset({1, ME}), frozenset({1}), frozenset({1})
    it = place.start()
    it.turn()
    assert place.fenced == []
    place.long_off = place.off
    it.turn()
    assert place.fenced == [1]


def test_of_two_silent_machines_one_is_fenced_for_each_look(place):
    place.registered = frozenset(ALL)
    place.quiet = place.off = place.long_off = frozenset({1, 2})
    place.start().turn()
    assert place.fenced == [1]


def test_a_paper_leader_is_not_fenced_but_a_machine_that_dies_again_is(place):
    it, fenced = place.start(), []
    for registered, off in (({2, ME}, {1}), (ALL, {1}), (ALL, {1}), (ALL, ()), (ALL, {1})):
        place.registered, place.off = frozenset(registered), frozenset(off)
        place.quiet, place.long_off = place.registered & place.off, place.off
        it.turn()
        fenced.append(len(place.fenced))
    assert fenced == [0, 0, 0, 0, 1]


def test_a_host_is_named_dead_while_it_has_no_session_and_its_machine_is_silent(place, monkeypatch):
    monkeypatch.setenv("RUNTIME_DIRECTORY", str(place.folder))
    monkeypatch.setattr(dead_hosts, "FILE", place.folder / dead_hosts.FILE.name)
    it, named = place.start(), []
    for registered, off in ((ALL, {1}), ({2, ME}, ()), ({2, ME}, {1}), ({2, ME}, ())):
        place.registered, place.off = frozenset(registered), frozenset(off)
        place.quiet = place.registered & place.off
        it.turn()
        named.append(dead_hosts.read())
    assert named == [set(), set(), {"1:1"}, set()]


@pytest.mark.parametrize("name", ["dead-hosts", "metrics/guardian.prom"])
def test_a_file_is_written_again_only_after_a_failed_write(place, monkeypatch, name):
    def turn():
        it.turn()
        it._publish(informed=True)

    monkeypatch.setenv("RUNTIME_DIRECTORY", str(place.folder))
    place.registered, place.off = frozenset({2, ME}), frozenset({1})
    it, file = place.start(), place.folder / name
    file.mkdir(parents=True)
    turn()
    file.rmdir()
    turn()
    assert file.read_text()
    file.unlink()
    turn()
    assert not file.exists()


def test_it_looks_more_often_only_while_a_death_is_undecided(place):
    it, hurried = place.start(), []
    for registered, quiet, off in (
        (ALL, (), ()),
        (ALL, {1}, ()),
        (ALL, {1}, {1}),
        ({2, ME}, (), {1}),
    ):
        place.registered, place.quiet, place.off = map(frozenset, (registered, quiet, off))
        it.turn()
        hurried.append(it._hurried)
    assert hurried == [False, False, True, False]


def test_another_that_answers_is_not_dead(tmp_path: Path) -> None:
    """Its session may have ended with the ZooKeeper that it was connected to."""
    with broker() as lives, voters_base.silent() as hangs, voters_base.refusing() as gone:
        # Its own answers as well, and proves nothing.
        for others, answers in (({1: lives, 2: hangs}, {1}), ({1: gone, 2: hangs}, set())):
            config = Config(ME, {**others, ME: lives}, 2, True, *[tmp_path / "none"] * 4)
            it = Guardian(config, None)  # type: ignore[arg-type]
            assert it._ask(it._others) == answers


@contextmanager
def broker() -> Iterator[str]:
    """The address of one that answers to Metadata: no brokers, no topics."""

    class Answer(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.recv(1024)
            answer = struct.pack(">iiii", CORRELATION, 0, -1, 0)
            self.request.sendall(struct.pack(">i", len(answer)) + answer)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Answer) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
