"""What `add` and `remove` check before replicas move and before a host is wiped."""

from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace

import pytest

from standfastctl.cluster.reassignment.guards import unaware
from standfastctl.cluster.reassignment.spread import Copies, Move
from standfastctl.tasks.reassignment import add, guardians, remove
from standfastctl.tasks.reassignment.movement import Movement
from tests.unit import snapshots_base as captured

LAB, HEALTHY = captured.LAB, captured.seen("healthy")
FOURTH = replace(LAB.hosts["kafka3"], name="kafka4", address="198.18.0.16", broker_id=4)
HOSTS = {**LAB.hosts, "kafka4": FOURTH}
WIPE = "remove kafka4 --clean --yes"


@pytest.fixture
def it(fake):
    """Four hosts, of which the inventory gives kafka3 and kafka4 no vote. kafka3 still votes.
    test_movement.py has the moves themselves.
    """
    it = SimpleNamespace(did=[], runs=True, stops=True, moves=[], drained=lambda: None)
    hosts = HOSTS | {name: replace(HOSTS[name], voter_id=0) for name in ("kafka3", "kafka4")}
    fake.cluster = replace(fake.cluster, hosts=hosts)
    fake.answers["machines"]["kafka4"] = fake.answers["machines"]["kafka3"]
    fake.sets = {**fake.sets, "kafka4": fake.sets["kafka3"]}
    it.file = lambda text: captured.unit("kafka1", "consumer-collector.service", StatusText=text)(
        fake.answers
    )
    it.file("lag 0; file complete")

    def stop(*_):
        it.did.append("stop")
        it.runs = not it.stops

    def look(_):
        brokers = {**HEALTHY.registry.brokers, **({4: "198.18.0.16:9092"} if it.runs else {})}
        return replace(HEALTHY, registry=replace(HEALTHY.registry, brokers=brokers))

    def move(movement, _):
        it.did.append("move")
        it.movement = movement
        it.drained()

    fake.on("ls /etc", "kafka")
    fake.on("systemctl stop", stop)
    fake.on("rm -rf", lambda *_: it.did.append("wipe"))
    fake.patch(Movement, "look", look)
    fake.patch(Movement, "whole", lambda movement, **_: look(movement))
    fake.patch(Movement, "planned", lambda *_: it.moves)
    fake.patch(Movement, "run", move)
    return it


@pytest.mark.parametrize("clean", ["--clean", ""])
def test_a_host_is_drained_then_stopped_and_wiped_only_if_asked(fake, it, clean):
    assert fake.run(f"remove kafka4 {clean}", "y").code == 0
    assert it.did == ["move", "stop", *(["wipe"] if clean else [])]
    assert set(fake.got("systemctl")) == {"kafka4"}


def test_on_kraft_a_removed_broker_is_unregistered_once_it_has_stopped(fake, it):
    fake.cluster = replace(fake.cluster, metadata="kraft")
    controllers = SimpleNamespace(unregister=lambda broker, _: it.did.append(broker))
    fake.patch(remove, "Controllers", lambda _: nullcontext(controllers))
    assert fake.run("remove kafka2 --yes").next.startswith("keep every voter's id")
    assert (fake.run("remove kafka4 --yes").code, it.did) == (0, ["move", "stop", 4])


@pytest.mark.parametrize(
    "line", ["add kafka9", "add witness1", "add kafka1 --rate fast", "remove witness1"]
)
def test_what_makes_no_sense_ends_with_2(fake, line):
    assert (fake.run(f"{line} --yes").code, fake.locked) == (2, [])


@pytest.mark.parametrize("host", ["kafka2", "kafka3"], ids=["inventory", "running ensemble"])
def test_a_voter_is_not_removed(fake, it, host):
    assert (fake.run(f"remove {host} --yes").next, it.did) == ("standfastctl move-voter", [])


def test_a_host_that_keeps_records_for_salvage_is_not_removed(fake, it):
    fake.on("salvage", "its leader lacks trades-0 offsets 1 to 4")
    assert (fake.run(WIPE).next, it.did) == ("standfastctl salvage", [])


@pytest.mark.parametrize("line", ["add kafka5", "remove kafka4"])
def test_no_replica_goes_to_a_machine_that_is_down_for_days(fake, it, line):
    fifth = replace(fake.cluster.hosts["kafka4"], name="kafka5", broker_id=5)
    fake.cluster = replace(fake.cluster, hosts=fake.cluster.hosts | {"kafka5": fifth})
    fake.patch(guardians, "findings", lambda *_: [])
    fake.patch(add, "deploy", lambda _: None)
    fake.answers["machines"]["kafka5"] = fake.answers["machines"]["kafka4"]
    assert "--without=kafka2" in fake.run(f"{line} --yes --without=kafka2").next
    (move,) = it.movement.plan([Copies("trades", 0, (2, 3, 4))])
    assert 2 not in move.to
    with pytest.raises(OSError, match="has 5 replicas"):
        it.movement.plan([Copies("trades", 0, (1, 2, 3, 4, 5))])


@pytest.mark.parametrize("alive", [True, False])
def test_the_only_copy_of_sqlite_rows_does_not_leave_silently(fake, it, alive):
    it.file("lag 0; file lacks rows of kafka4")
    it.runs, fake.down = alive, set() if alive else {"kafka4"}
    done = fake.run("remove kafka4 --yes")
    assert done.code == alive
    assert "SQLite file of collector on kafka4" in done.out + done.err


def test_nothing_is_stopped_if_nobody_says_who_votes_after_the_drain(fake, it):
    it.drained = lambda: fake.state("all-down")
    assert (fake.run(WIPE).next, it.did) == ("standfastctl status", ["move"])


def test_nothing_is_wiped_under_a_broker_that_still_runs(fake, it):
    it.stops = False
    assert (fake.run(WIPE).code, it.did) == (1, ["move", "stop"])


@pytest.mark.parametrize(
    ("runs", "more", "code"), [(True, "", 1), (False, "--clean", 1), (False, "--without kafka4", 0)]
)
def test_without_ssh_only_a_dead_broker_counts_as_removed(fake, it, runs, more, code):
    fake.down, it.runs = {"kafka4"}, runs
    assert fake.run(f"remove kafka4 --yes {more}").code == code


def test_a_bare_host_is_deployed_and_guardians_are_rolled_before_replicas_move(fake, it):
    it.runs = False
    fake.patch(add, "deploy", lambda _: it.did.append("deploy"))
    fake.patch(guardians, "findings", lambda *_: unaware(HEALTHY, HOSTS.values(), [4]))
    fake.patch(guardians, "roll", lambda run: it.did.append(run.wait))
    assert (fake.run("add kafka4").code, it.did) == (2, [])
    assert (fake.run("add kafka4 --wait 9", "y").code, it.did) == (0, ["deploy", 9, "move"])


def test_a_dry_run_shows_the_moves_and_advice_on_a_fourth_broker(fake, it):
    it.moves = [Move(Copies("trades", n, (1, 2), 2 * 10**9), (4, 2)) for n in range(3)]
    done = fake.run("add kafka4 --dry")
    assert (done.code, it.did, fake.sent) == (0, [], [])
    for words in ("trades  0-2         kafka1  kafka4   6 GB", "about 3 min", "Use KRaft"):
        assert words in done.out


def test_a_guardian_knows_the_brokers_of_the_file_that_it_runs_with():
    assert unaware(HEALTHY, LAB.hosts.values(), [1, 2, 3]) == []
    found = unaware(HEALTHY, LAB.hosts.values(), [1, 2, 3, 4])
    assert [one.found for one in found] == ["it does not know broker 4"] * 3
    assert unaware(replace(HEALTHY, machines={}), LAB.hosts.values(), [1])


def test_an_added_host_gets_its_roles_also_when_the_command_resumes(fake, it):
    fake.patch(guardians, "findings", lambda *_: [])
    fake.give_role("hosts")
    assert (fake.run("add kafka4 --dry").code, fake.got("^role")) == (0, [])
    assert (fake.run("add kafka4 --yes").code, fake.got("^role")) == (0, ["kafka4"])
