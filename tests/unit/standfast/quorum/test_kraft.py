"""KRaft behind the quorum's interface: elections, deregistration and rescue's choice."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import pytest

from standfast import supervision
from standfast.__main__ import main
from standfast.guardian.log import Log
from standfast.kraft import notes
from standfast.kraft.image import CLUSTER, NO_LEADER, TOPIC, Image
from standfast.quorum import elector, kept, kraft
from standfast.quorum.connect import connect
from standfast.quorum.interface import ALONE, Action, Local, Record, Unknown
from standfast.servers import deregister
from standfast.timeline.journals import of_guardian
from tests.unit.clock_base import Clock
from tests.unit.controllers_base import Controller, address
from tests.unit.log_base import flip

SAFE = {"min.insync.replicas": "2"}


class Site:
    """Three hosts with the topic trades on brokers 1, 2 and 3, in this order."""

    def __init__(self, folder: Path, patch: pytest.MonkeyPatch) -> None:
        self.folder, self.clock, self.kafka = folder, Clock(), Controller()
        self.kafka.create("trades", [1, 2, 3], SAFE)
        self.runs, self.replayed, self.opened = {1, 2, 3}, True, list[Image]()
        self.clock.time = lambda: 0.0
        for module in (kraft, elector, supervision):
            patch.setattr(module, "time", self.clock)
        patch.setattr(kraft, "Controllers", lambda _, at: self.opened.append(at) or self.kafka)
        patch.setattr(kraft, "HOME", folder / "2")
        patch.setattr(kraft, "threading", SimpleNamespace(Thread=self._thread))
        patch.setattr(elector, "applied", lambda *_: self.replayed)
        patch.setattr(elector.questions, "kafka_metadata", self._answer)
        patch.setattr(deregister, "may_live", lambda at: "it listens" * self._listens(at))
        for number in self.runs:
            kept.vouch(folder / str(number), {})
        self.guardians = {number: self.guardian(number) for number in self.runs}

    def guardian(self, number: int, flush: bool = True, min_isr: int = 2) -> kraft.KRaftQuorum:
        home = self.folder / str(number)
        return kraft.KRaftQuorum([], Local(number, address(number), home, home, min_isr, flush))

    def _thread(self, target: Callable[..., None], args: tuple[object], daemon: bool) -> object:
        return SimpleNamespace(start=lambda: target(*args))

    def _listens(self, at: str) -> bool:
        return at in map(address, self.runs)

    def _answer(self, at: str, _: float) -> None:
        if not self._listens(at):
            raise ConnectionRefusedError

    def cut(self) -> None:
        """Broker 3 is fenced last and stays dead. Broker 2 is complete; 1 is not, and is first."""
        self.kafka.fence(1, 2, 3)
        self.runs = {1, 2}
        for number in self.runs:
            self.kafka.start(number)

    def turns(self, *numbers: int, seconds: float = 6.0) -> list[Action]:
        done = []
        for _ in range(int(2 * seconds)):
            self.clock.now += 0.5
            for quorum in map(self.guardians.get, numbers or sorted(self.runs)):
                with suppress(Unknown):
                    quorum.look()
                    done.append(quorum.elect())
        return [action for action in done if action]

    def deregister(self, number: int, at: str = "") -> tuple[bool, str]:
        quorum = connect("kraft", [])
        return quorum.deregister(number, at or address(number), 0.0, self.clock.now + 4)

    @property
    def leader(self) -> int:
        return self.kafka.partition().leader


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Site:
    monkeypatch.setattr("os.fsync", lambda _: None)
    return Site(tmp_path, monkeypatch)


def fail() -> None:
    raise TimeoutError("timed out")


# --- elections ---


def test_the_complete_replica_is_elected_and_the_order_comes_back(
    site: Site, capsys: pytest.CaptureFixture[str]
) -> None:
    site.cut()
    assert site.turns(seconds=elector.WAIT) == []
    assert site.kafka.asked == [], "the last member of the ISR may be starting too"
    (action,) = site.turns()
    assert site.kafka.partition()[:3] == ((1, 2, 3), (2,), 2)
    assert site.kafka.asked == ["heartbeat", "alter_configs", "reorder", "elect", "reorder"]
    site.turns(seconds=elector.LINGER)
    assert site.kafka.now.notes == {}

    journal = site.folder / "journal"
    Log(2, journal).elected(action)
    assert "guardian: elected for trades-0: " in capsys.readouterr().err
    assert "leader elected for trades-0" in of_guardian(json.loads(journal.read_text())).sentence


def test_of_two_complete_replicas_the_first_is_elected_without_reordering(site: Site) -> None:
    site.kafka.configure({(TOPIC, "trades"): {"min.insync.replicas": "3"}})
    site.cut()
    site.turns(2, 1)
    assert (site.leader, site.kafka.asked) == (1, ["heartbeat", "elect"])


def test_a_replica_that_was_elected_and_died_leaves_the_other_eligible(site: Site) -> None:
    site.cut()
    site.turns()
    site.kafka.fence(2)
    site.kafka.start(3)
    site.runs = {1, 3}
    site.turns()
    assert site.leader == 3


def doubt(site: Site) -> None:
    kept.vouch(site.folder / "2", {"trades-0": site.kafka.now.offset})


def unflushed_and_lowered(site: Site) -> None:
    saved = {**SAFE, "flush.messages": "1000"}
    note = {notes.LOWERED + "trades": notes.lowered(2, 0.0, saved)}
    site.kafka.configure({(TOPIC, "trades"): ALONE, CLUSTER: note})


AGAINST: dict[str, Callable[[Site], object]] = {
    "its gate found damage": doubt,
    "nothing vouches for its disk": lambda site: (site.folder / "2" / kept.INTACT).unlink(),
    "what vouches is damaged": lambda site: flip(site.folder / "2" / kept.INTACT, 12),
    "the topic is not flushed": lambda site: site.guardians.update({2: site.guardian(2, False)}),
    "only a last stand made it flush": unflushed_and_lowered,
    "its registration is from before the cut": lambda site: site.runs.remove(2),
    "it is shutting down": lambda site: site.kafka.write(
        "BrokerRegistrationChange", broker=2, in_controlled_shutdown=1
    ),
    "it is fenced after the look": lambda site: site.kafka.before.update(
        heartbeat=lambda: site.kafka.fence(2)
    ),
}


@pytest.mark.parametrize("why", AGAINST)
def test_nobody_is_elected_if(why: str, site: Site) -> None:
    site.cut()
    AGAINST[why](site)
    site.turns(1, 2)
    assert (site.leader, site.kafka.partition().replicas) == (NO_LEADER, (1, 2, 3))


def test_a_doubt_ends_once_the_replica_was_in_sync_again(site: Site) -> None:
    doubt(site)
    site.cut()
    site.turns()
    assert site.leader == 2


def test_an_election_is_not_sent_late(site: Site) -> None:
    site.cut()
    site.kafka.before["reorder"] = lambda: site.clock.sleep(elector.FRESH + 0.1)
    site.turns()
    assert site.kafka.asked[2:5] == ["reorder", "heartbeat", "elect"], "but after a new look"


def test_nor_after_somebody_else_has_changed_the_order(site: Site) -> None:
    site.cut()
    back = {"image": lambda: site.kafka.change(replicas=[1, 2, 3])}
    site.kafka.before["reorder"] = lambda: site.kafka.before.update(back)
    site.turns()
    assert site.leader == 2


def test_a_broker_is_not_deregistered_while_its_election_is_on_the_way(site: Site) -> None:
    site.cut()
    said = []
    site.kafka.before["elect"] = lambda: site.runs.remove(2) or said.append(site.deregister(2))
    site.turns(2)
    assert (site.leader, said[0][0]) == (2, False)
    assert site.deregister(2)[0]


@pytest.mark.parametrize("gone", ["fenced", "unregistered"])
def test_a_replica_that_starts_during_the_election_does_not_win_it(site: Site, gone: str) -> None:
    site.cut()
    site.kafka.fence(1)
    if gone == "unregistered":  # as its gate leaves it, a moment before it starts
        site.kafka.unregister(1, 1.0)
    site.kafka.before["elect"] = lambda: site.kafka.start(1)
    site.turns(2)
    assert site.leader == (2 if gone == "fenced" else NO_LEADER)
    if gone == "unregistered":
        site.kafka.start(1)
        site.turns(2)
        assert site.leader == 2


@pytest.mark.parametrize("min_isr", ["2", "3"], ids=["behind", "eligible, but perhaps emptied"])
def test_an_election_that_hit_another_replica_is_an_alarm(
    site: Site, capsys: pytest.CaptureFixture[str], min_isr: str
) -> None:
    site.kafka.configure({(TOPIC, "trades"): {"min.insync.replicas": min_isr}})
    site.cut()
    site.kafka.before["elect"] = lambda: site.kafka.fence(2)
    assert site.turns(2) == []
    assert "alarm unclean-election: " in capsys.readouterr().err


def test_an_election_whose_answer_was_lost_is_reported(site: Site) -> None:
    site.cut()
    site.kafka.before["elect"] = lambda: site.kafka.change(isr=[2], leader=2) or fail()
    assert [action.do for action in site.turns()] == ["elect"]


@pytest.mark.parametrize("leads", [2, 3])
def test_the_order_comes_back_though_the_guardian_died_midway(site: Site, leads: int) -> None:
    site.cut()
    site.kafka.before["elect"] = fail
    site.turns(seconds=elector.WAIT + elector.STAGGER + 0.5)
    site.turns(1, seconds=2 * elector.LINGER)
    assert site.kafka.partition()[:3] == ((2, 3, 1), (3,), NO_LEADER), "not before it has a leader"
    site.guardians[2] = site.guardian(2)
    if leads == 3:
        site.kafka.start(3)
    site.turns(leads, seconds=2 * elector.LINGER)
    assert (site.leader, site.kafka.partition().replicas) == (leads, (1, 2, 3))
    assert site.kafka.now.notes == {}


def test_a_reordering_that_arrives_late_is_undone(site: Site) -> None:
    site.cut()
    site.turns()
    site.kafka.change(replicas=[2, 3, 1])
    site.turns()
    assert site.kafka.partition().replicas == (1, 2, 3)


def test_a_reassignment_in_flight_ends_before_the_order_comes_back(site: Site) -> None:
    site.kafka.start(4)
    site.kafka.change(replicas=[1, 2, 4, 3], adding=[4], removing=[3])
    site.cut()
    site.turns()
    assert site.kafka.partition()[:3] == ((2, 3, 1, 4), (2,), 2)
    site.kafka.change(replicas=[2, 1, 4], isr=[2, 1, 4], adding=[], removing=[])
    site.turns()
    assert site.kafka.partition().replicas == (1, 2, 4)


def test_an_unregistered_replica_in_the_way_is_named_with_a_remedy_that_works(
    site: Site, capsys: pytest.CaptureFixture[str]
) -> None:
    site.cut()
    site.kafka.unregister(3, 1.0)
    site.turns(seconds=elector.STUCK + 1)
    assert site.leader == NO_LEADER
    assert capsys.readouterr().err.count("or stop broker 1 until") == 1
    site.kafka.fence(1)
    site.turns()
    assert site.leader == 2


# --- the end of a last stand ---


@pytest.mark.parametrize(("replayed", "eligible"), [(False, (1,)), (True, (1, 2))])
def test_a_restored_min_isr_counts_once_the_leader_has_replayed_it(
    site: Site, replayed: bool, eligible: tuple[int, ...]
) -> None:
    quorum, site.replayed = site.guardians[1], replayed
    site.kafka.fence(3)
    record = Record(1, 5.0, {"trades": {**SAFE, "flush.messages": None}})
    quorum.apply(Action("lower", "", {"trades": ALONE}, record))
    assert quorum.look().record == record
    quorum.apply(Action("restore", ""))
    site.turns(1, 2)
    assert notes.restoring(3, site.kafka.now.notes), "a fenced broker may still run"
    site.kafka.change(isr=[1])
    assert site.kafka.partition().eligible == eligible
    site.kafka.unregister(3, 1.0)
    site.turns(1)
    assert not notes.restoring(3, site.kafka.now.notes)


def test_a_note_that_is_no_guardians_is_named(site: Site) -> None:
    site.kafka.configure({CLUSTER: {notes.LOWERED + "trades": "{}"}})
    with pytest.raises(Unknown, match=r"standfast\.last-stand\.trades is no guardian's note"):
        site.guardians[1].look()


# --- the checkpoint ---


def test_the_history_outlasts_a_guardian(site: Site) -> None:
    site.kafka.fence(1, 2)
    site.turns(2, seconds=0.5)
    site.guardian(2)
    assert site.opened[-1].topics["trades"].partitions[0].eligible == (2, 3)
    site.guardian(2, min_isr=1)
    assert site.opened[-1] == Image(default_min_isr=1), "it was folded with another default"
    flip(site.folder / "2" / kept.CHECKPOINT, 70)
    site.guardian(2)
    assert site.opened[-1] == Image(default_min_isr=2)


@pytest.mark.parametrize(
    ("error", "anew"),
    [(OSError("names a topic"), True), (TimeoutError(), False), (OSError(113, "no route"), False)],
)
def test_only_a_log_that_does_not_fit_it_is_read_anew(site: Site, error: OSError, anew: bool):
    def image() -> None:
        raise error

    site.kafka.before["image"], before = image, len(site.opened)
    with pytest.raises(Unknown):
        site.guardians[1].look()
    assert len(site.opened) - before == anew


# --- deregistration ---


def test_a_crashed_broker_loses_its_partitions_at_once_and_stays_known(site: Site) -> None:
    site.runs.remove(1)
    site.kafka.before["image"] = fail
    assert site.deregister(1) == (True, "deregistered broker 1 (0.00 s)")
    assert (site.leader, site.kafka.now.brokers[1].fenced) == (2, True)
    assert "nothing to do" in site.deregister(1)[1]


@pytest.mark.parametrize(("at", "why"), [("", "it listens"), ("10.9.9.9:9092", "it is 10.0.0.1")])
def test_a_broker_that_may_live_is_left_alone(site: Site, at: str, why: str) -> None:
    done, sentence = site.deregister(1, at)
    assert (done, site.kafka.asked) == (False, [])
    assert why in sentence


def test_a_deregistration_that_is_late_misses_the_next_process(site: Site) -> None:
    site.runs.remove(1)
    site.kafka.before["fence"] = lambda: site.kafka.start(1) or site.runs.add(1)
    assert not site.deregister(1)[0]
    assert site.kafka.live([1]) == [1]


def test_controllers_without_their_ids_are_wrong_usage(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["deregister", "--controllers", "a:1", "--broker-id", "1", "--host", "a"]) == 2
    assert "--controllers: should be id@host:port," in capsys.readouterr().err


# --- rescue ---


def test_an_operators_choice_is_elected_once(site: Site) -> None:
    site.cut()
    rescue = connect("kraft", [])
    assert rescue.choose("trades", 0, 3, held=False) == 3, "it is gone"
    assert rescue.choose("trades", 0, 1, held=False) is None
    site.turns(1)
    assert (site.leader, site.kafka.partition().eligible, site.kafka.now.notes) == (1, (1,), {})
    assert rescue.choose("trades", 0, 2, held=False) == 1, "it has a leader"


def test_a_choice_is_void_once_another_replica_has_led(site: Site) -> None:
    site.cut()
    connect("kraft", []).choose("trades", 0, 1, held=False)
    site.kafka.start(3)
    site.kafka.fence(3)
    site.turns(1)
    assert site.leader == NO_LEADER
