"""KRaft behind the quorum's interface: elections, deregistration and rescue's choice."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from standfast import supervision
from standfastd.__main__ import main
from standfastd.guardian.decide import decide
from standfastd.guardian.log import Log
from standfastd.kraft import notes
from standfastd.kraft.image import CLUSTER, NO_LEADER, TOPIC, Image
from standfastd.quorum import elector, kept, kraft
from standfastd.quorum.connect import connect
from standfastd.quorum.interface import ALONE, Action, Local, Record, Unknown
from standfastd.quorum.kraft import KRaftQuorum
from standfastd.servers import deregister
from standfastd.timeline.journals import of_guardian
from tests.unit.clock_base import Clock
from tests.unit.controllers_base import Controller, address, disk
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


# --- a silent machine ---


def fenced_early(site, broker=1, lasting=False, **fetched_ago):
    ago = {1: 1.3, 2: 0.4, 3: 0.1} | {int(name[1]): of for name, of in fetched_ago.items()}
    site.kafka.state = site.kafka.state._replace(fetched_ago=ago)
    site.guardians[3].look()
    return site.guardians[3].fence_early(broker, lasting)


def test_a_quiet_broker_is_fenced_early_and_the_next_replica_leads(site):
    assert fenced_early(site)
    assert site.kafka.partition()[1:3] == ((2, 3), 2)


@pytest.mark.parametrize("lasting", [False, True])
def test_a_broker_that_the_controller_hears_is_not_fenced_early(site, lasting):
    assert not fenced_early(site, lasting=lasting, b1=0.5)
    assert site.kafka.asked == []


def test_a_second_broker_is_fenced_only_after_a_lasting_silence(site):
    assert not fenced_early(site, b2=1.3), "two are quiet: the controller may be the one cut off"
    site.kafka.fence(2)
    assert not fenced_early(site)
    assert not fenced_early(site, lasting=True, b3=1.3), "the controller hears nobody"
    assert site.kafka.asked == []
    assert fenced_early(site, lasting=True)
    assert site.kafka.partition()[1:3] == ((3,), 3)


@pytest.mark.parametrize("lasting", [False, True])
def test_the_last_member_of_an_isr_keeps_its_whole_session(site, lasting):
    site.kafka.change(isr=[1])
    assert not fenced_early(site, lasting=lasting)
    assert site.leader == 1


def test_a_broker_that_came_back_is_not_fenced_early_again_for_minutes(site):
    assert fenced_early(site)
    site.kafka.unfence(1)
    assert not fenced_early(site)
    site.clock.now += kraft.FENCE_AGAIN
    assert fenced_early(site)
    site.kafka.start(1)
    assert fenced_early(site), "another process"


# --- elections ---


STEPS = ["unfence", "alter_isr", "fence"]
LOWER = {(TOPIC, "trades"): {"min.insync.replicas": "1"}}


def test_a_partition_is_handed_over_to_the_complete_replica(
    site: Site, capsys: pytest.CaptureFixture[str]
) -> None:
    site.cut()
    assert site.turns(seconds=elector.WAIT) == []
    assert site.kafka.asked == [], "the last member of the ISR may be starting too"
    (action,) = site.turns()
    assert (site.kafka.partition()[:3], site.kafka.asked) == (((1, 2, 3), (2,), 2), STEPS)
    assert (site.kafka.live([3]), site.kafka.now.notes) == ([], {})

    journal = site.folder / "journal"
    Log(2, journal).elected(action)
    assert "guardian: elected for trades-0: " in capsys.readouterr().err
    assert "leader elected for trades-0" in of_guardian(json.loads(journal.read_text())).sentence


def test_of_two_complete_replicas_the_first_takes_over(site: Site) -> None:
    site.kafka.configure({(TOPIC, "trades"): {"min.insync.replicas": "3"}})
    site.cut()
    site.turns(2, 1)
    assert (site.leader, site.kafka.asked) == (1, STEPS)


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


def emptied(site: Site) -> None:
    site.kafka.fence(2)
    doubt(site)
    site.kafka.start(2)


def unflushed_and_lowered(site: Site) -> None:
    saved = {**SAFE, "flush.messages": "1000"}
    note = {notes.LOWERED + "trades": notes.lowered(2, 0.0, saved)}
    site.kafka.configure({(TOPIC, "trades"): ALONE, CLUSTER: note})
    held(site)


def held(site: Site) -> None:
    """Broker 3's gate finds its replica damaged."""
    gate = connect("kraft", [])
    gate.partitions(True)
    gate.tell(3, ["trades-0"])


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
        unfence=lambda: site.kafka.fence(2)
    ),
    "it is fenced before the ISR change": lambda site: site.kafka.before.update(
        alter_isr=lambda: site.kafka.fence(2)
    ),
    "it is fenced before the paper leader": lambda site: site.kafka.before.update(
        fence=lambda: site.kafka.fence(2)
    ),
    "it restarts emptied before the ISR change": lambda site: site.kafka.before.update(
        alter_isr=lambda: emptied(site)
    ),
    "it restarts emptied after the look": lambda site: site.kafka.before.update(
        unfence=lambda: emptied(site)
    ),
    "its new disk is not the one that Kafka assigned": lambda site: site.kafka.start(2, 9),
    "min ISR is lowered, and the last member may only sleep": lambda site: site.kafka.configure(
        LOWER
    ),
    "it may not have replayed a restored min ISR": lambda site: site.kafka.configure(
        {CLUSTER: {f"{notes.RESTORING}3.a": "1"}}
    ),
    "min ISR is lowered after the look": lambda site: site.kafka.before.update(
        unfence=lambda: site.kafka.configure(LOWER)
    ),
    "min ISR is lowered under the ISR change": lambda site: site.kafka.before.update(
        alter_isr=lambda: site.kafka.configure(LOWER)
    ),
}


@pytest.mark.parametrize("why", AGAINST)
def test_nobody_is_elected_if(why: str, site: Site) -> None:
    site.cut()
    AGAINST[why](site)
    site.turns(1, 2, seconds=20)
    assert site.kafka.partition()[:3] == ((1, 2, 3), (3,), NO_LEADER)


def test_a_doubt_ends_once_the_replica_was_in_sync_again(site: Site) -> None:
    doubt(site)
    site.cut()
    site.turns()
    assert site.leader == 2


def test_the_replica_is_judged_again_once_the_paper_leader_leads(site: Site) -> None:
    site.cut()
    site.kafka.before["unfence"] = lambda: site.kafka.configure(LOWER)
    site.turns()
    assert site.kafka.asked == ["unfence", "fence"]


def test_a_doubt_that_is_noted_after_the_look_counts(site: Site) -> None:
    """The image may be older than the registration of the process that answers."""
    site.cut()
    site.kafka.before["unfence"] = lambda: emptied(site) or kept.vouch(site.folder / "2", {})
    site.turns(2, seconds=elector.WAIT + elector.STAGGER + 0.5)
    assert site.kafka.partition().isr == (3,), "the ISR change names the epoch from before"


@pytest.mark.parametrize("step", STEPS)
@pytest.mark.parametrize("dies", [False, True], ids=["times out", "its guardian dies"])
def test_a_handover_ends_although_a_step(site: Site, step: str, dies: bool) -> None:
    site.cut()
    site.kafka.before[step] = fail
    assert site.turns(2, seconds=elector.WAIT + elector.STAGGER + 0.5) == []
    if dies:
        site.guardians[2] = site.guardian(2)
        site.kafka.fence(3)  # its session expires
    done = site.turns(2)
    assert (site.leader, site.kafka.live([3])) == (2, [])
    assert len(done) == (not dies or step != "fence")


def test_a_broker_that_has_come_back_meanwhile_is_not_fenced_late(site: Site) -> None:
    site.cut()
    site.kafka.before["alter_isr"] = fail
    site.turns(2, seconds=elector.WAIT + elector.STAGGER + 0.5)
    site.clock.sleep(elector.FENCE_WITHIN)
    site.turns(2)
    assert site.leader == 3


UNUSABLE: dict[str, Callable[[Controller], object]] = {
    "unregistered": lambda kafka: kafka.unregister(3, 1.0),
    "stopped in order": lambda kafka: kafka.write(
        "BrokerRegistrationChange", broker=3, in_controlled_shutdown=1
    ),
    "on another disk": lambda kafka: kafka.start(3, 9) or kafka.fence(3),
}


@pytest.mark.parametrize("how", UNUSABLE)
def test_the_last_member_is_registered_on_paper_if_it_is(site: Site, how: str) -> None:
    site.cut()
    UNUSABLE[how](site.kafka)
    site.kafka.sessions = {3}
    site.turns()
    assert site.leader == NO_LEADER, "a process that has a session keeps its registration"
    site.kafka.sessions.clear()
    site.turns(seconds=0.5)
    assert (site.leader, site.kafka.now.brokers[3][-2:]) == (2, (True, False))


def test_attempts_that_fail_leave_the_last_member_time_to_register(site: Site) -> None:
    site.cut()
    site.kafka.alter_isr = lambda *_: fail()
    site.turns(seconds=120)
    assert 3 < site.kafka.asked.count("unfence") < 12


def test_with_min_isr_lowered_the_gates_word_is_waited_for(
    site: Site, capsys: pytest.CaptureFixture[str]
) -> None:
    site.cut()
    site.kafka.configure(LOWER)
    site.turns()
    assert (site.kafka.asked, site.kafka.partition().eligible) == ([], (2, 3))
    assert capsys.readouterr().err.count("or power it off and run standfastctl rescue") == 1
    held(site)
    site.kafka.before["alter_isr"] = fail  # a paper leader that is off ends no eligibility
    site.turns()
    assert site.leader == 2


def test_a_gate_gives_its_word_once_and_only_for_a_last_member(site: Site) -> None:
    held(site)
    assert site.kafka.asked == []
    site.cut()
    held(site)
    held(site)
    assert site.kafka.asked == ["register"]
    site.kafka.start(3)
    assert not site.kafka.now.off(3)


def lowers(site: Site, me: int) -> list[str]:
    """The topics that a guardian would lower, if it saw no other broker."""
    quorum = site.guardians[me]
    seen = quorum.whole(quorum.look())
    silent = dict.fromkeys({1, 2, 3} - {me}, 99.0)
    return [*decide(me, 2, replace(seen, registered=frozenset({me}), silent=silent), 0.0).topics]


def lead_another_partition(site: Site, broker: int) -> None:
    fields = {"replicas": [1, 2, 3], "isr": [broker], "leader": broker, "leader_epoch": 0}
    site.kafka.write(
        "Partition", topic_id=b"trades".ljust(16, b"."), partition=1, partition_epoch=0, **fields
    )


@pytest.mark.parametrize("me", [1, 2])
def test_a_last_stand_waits_for_the_handover(site: Site, me: int) -> None:
    site.cut()
    lead_another_partition(site, me)
    assert lowers(site, me) == []
    with pytest.raises(Unknown, match="about to be handed over"):
        site.guardians[me].apply(Action("lower", "", {"trades": ALONE}, Record(me, 0.0, {})))
    site.turns()
    assert (site.leader, lowers(site, me)) == (2, ["trades"])


def test_but_not_for_ever(site: Site) -> None:
    site.cut()
    lead_another_partition(site, 1)
    site.turns(1, seconds=elector.POSTPONE + 1)
    assert lowers(site, 1) == ["trades"]


def test_a_lowering_is_not_sent_on_an_old_image(site: Site) -> None:
    site.guardians[1].look()
    site.cut()
    site.clock.sleep(elector.FRESH + 0.1)
    with pytest.raises(Unknown, match="about to be handed over"):
        site.guardians[1].apply(Action("lower", "", {"trades": ALONE}, Record(1, 0.0, {})))


def test_a_broker_that_leads_nothing_does_not_lower_a_topic_that_waits(site: Site) -> None:
    site.cut()
    site.kafka.fence(2)
    assert lowers(site, 1) == []


def test_what_an_earlier_release_left_of_a_reordering_does_no_harm(site: Site) -> None:
    site.kafka.change(replicas=[3, 1, 2], directories=[disk(3), disk(1), disk(2)])
    site.kafka.configure({CLUSTER: {notes.ORDER + "trades-0": "1,2,3"}})
    site.cut()
    site.turns()
    assert (site.kafka.partition()[:3], site.kafka.now.notes) == (((3, 1, 2), (2,), 2), {})


# --- alarms ---


def test_each_unclean_election_is_an_alarm_once(
    site: Site, capsys: pytest.CaptureFixture[str]
) -> None:
    site.cut()
    site.turns()
    assert "alarm" not in capsys.readouterr().err
    site.kafka.change(isr=[1], leader=1, recovering=1)
    site.guardians[2] = site.guardian(2)  # it was down at that time
    site.turns(2)
    assert capsys.readouterr().err.count("alarm unclean-election: ") == 1


@pytest.mark.parametrize("feature", ["eligible.leader.replicas.version", "kraft.version"])
def test_an_unsupported_feature_is_an_alarm(
    site: Site, capsys: pytest.CaptureFixture[str], feature: str
) -> None:
    for level, said in ((1, f"alarm unsupported-feature: {feature} is 1"), (0, "over unsupported")):
        site.kafka.write("FeatureLevel", name=feature, level=level)
        site.turns(1)
        assert capsys.readouterr().err.count(said) == 1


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


@pytest.mark.parametrize("history", [False, True])
def test_an_earlier_releases_checkpoint_is_kept_while_it_has_history(site: Site, history: bool):
    site.kafka.fence(*(1, 2) * history)
    old = json.loads(site.kafka.now.dump())
    old["brokers"] = {number: fields[:4] for number, fields in old["brokers"].items()}
    del old["topics"]["trades"][2]["0"][9:], old["unknown"]
    kept._write(site.folder / "2" / kept.CHECKPOINT, json.dumps(old))
    site.guardian(2)
    found = [of.partitions[0].eligible for of in site.opened[-1].topics.values()]
    assert found == [(2, 3)] * history, "else it is read anew, with the replicas' directories"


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


def test_a_choice_says_that_the_last_member_is_off_and_outlasts_its_other_handovers(
    site: Site,
) -> None:
    site.kafka.create("quotes", [1, 2, 3], SAFE)
    site.cut()
    site.kafka.configure(LOWER)
    rescue = connect("kraft", [])
    rescue.choose("quotes", 0, 1, held=False)
    site.kafka.before["fence"] = lambda: rescue.choose("trades", 0, 1, held=False)
    site.turns(1, seconds=10)
    assert [site.kafka.partition(name).leader for name in ("quotes", "trades")] == [1, 1]


def test_a_choice_is_not_carried_out_while_the_last_member_reads_the_metadata(site: Site) -> None:
    site.cut()
    site.kafka.state = site.kafka.state._replace(fetched_ago={3: 0.4})
    connect("kraft", []).choose("trades", 0, 1, held=False)
    site.turns(1)
    assert (site.leader, site.kafka.now.off(3)) == (NO_LEADER, False)


def test_a_rescue_that_did_not_end_makes_no_replica_eligible(site: Site) -> None:
    site.cut()
    connect("kraft", []).choose("trades", 0, 1, held=False)
    site.kafka.before["fence"] = lambda: site.kafka.fence(1)
    site.turns(1)
    assert site.kafka.partition().eligible == (2, 3)


def test_a_choice_is_elected_if_a_restored_isr_never_came_back(site: Site) -> None:
    for broker in (2, 3):
        site.kafka.unregister(broker, 1.0)
    site.kafka.change(isr=[2, 3], leader=NO_LEADER)
    connect("kraft", []).choose("trades", 0, 1, held=False)
    site.turns(1)
    assert site.kafka.partition()[1:3] == ((1,), 1)


def test_no_replica_can_be_chosen_for_an_empty_isr(site: Site) -> None:
    site.kafka.change(isr=[], leader=NO_LEADER)
    with pytest.raises(Unknown, match="see the runbook's unsupported-feature"):
        connect("kraft", []).choose("trades", 0, 1, held=True)


@pytest.mark.parametrize("intact", [True, False])
def test_only_an_intact_broker_fences_the_others_before_it_leaves(monkeypatch, intact):
    """The broker that leaves last stays in each ISR."""
    own = SimpleNamespace(paper=False, fenced=False, endpoints={"SSL": "127.0.0.1:1"})
    quorum = MagicMock(**{"_read.return_value.brokers": {1: own}})
    monkeypatch.setattr(deregister, "may_live", lambda _: False)
    assert KRaftQuorum.make_room(quorum, 1, "127.0.0.1:1", intact)
    assert quorum._fence_others.called == intact
