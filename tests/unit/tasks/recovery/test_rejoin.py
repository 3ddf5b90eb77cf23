"""In which order a machine comes back into a narrowed ensemble: nothing forks on the way."""

from dataclasses import replace

import pytest

from standfastctl.tasks.recovery import ensemble
from tests.unit.cluster.recovery.ensemble_base import ZXID, inside, there
from tests.unit.tasks.recovery.voters_base import voters


def test_who_is_still_out_is_marked_before_anybody_restarts(fake):
    seen = inside(2, kafka1=there(), kafka3=there(), witness1=there())
    steps = voters(fake, seen)
    assert fake.run("rejoin kafka1").code == 0
    assert steps == [
        ("kafka3", "leave-out"),
        ("witness1", "leave-out"),
        ("kafka1", "wipe", "--vote"),
        ("kafka1", "narrow", "1 2"),
        ("kafka2", "narrow", "1 2"),
    ]


def test_the_leader_is_restarted_last(fake):
    """So each majority of the old ensemble shares a voter with each of the new one."""
    steps = voters(fake, inside(2, 3, kafka1=there()))
    assert fake.run("rejoin kafka1").code == 0
    assert steps == [
        ("kafka1", "wipe"),
        ("kafka1", "narrow", "1 2 3"),
        ("kafka3", "narrow", "1 2 3"),
        ("kafka2", "narrow", "1 2 3"),
    ]


def test_those_that_do_not_serve_with_it_go_back_to_the_ensemble_that_they_had(fake):
    def serves(_: object, host: str, voters: tuple[int, ...]) -> None:
        if host == "kafka3":
            raise OSError("waited in vain")

    steps = voters(fake, inside(2, 3, kafka1=there()))
    fake.patch(ensemble, "serves", serves)
    assert (fake.run("rejoin kafka1").code, fake.got("systemctl start")) == (1, [])
    assert steps[-2:] == [("kafka3", "narrow", "1 2 3"), ("kafka3", "narrow", "2 3")]


def test_an_empty_voter_that_begins_to_follow_is_asked_for_its_checksum(fake):
    def look(_: object, after: int | None = None, at: int | None = None):
        if after is None:
            return inside(2, kafka1=there(holds=False, logged=-1))
        checksum = 4711 if at == 9 else None
        follows = there(mode="follower", members=frozenset({1, 2, 3, 4, 5}), logged=9)
        return {name: replace(of, at=checksum) for name, of in inside(2, kafka1=follows).items()}

    voters(fake)
    fake.patch(ensemble, "look", look)
    assert (fake.run("rejoin kafka1").code, fake.got("systemctl start")) == (0, ["kafka1"])


def test_a_voter_is_formatted_for_the_cluster_that_it_joins(fake):
    seen = inside(2, kafka1=there(cluster="another"))
    seen["kafka2"] = replace(seen["kafka2"], cluster="-id")
    steps = voters(fake, seen)
    assert fake.run("rejoin kafka1").code == 0
    assert steps[0] == ("kafka1", "wipe", "--vote", "--cluster-id=-id")


@pytest.mark.parametrize(
    ("options", "typed", "code"),
    [("--yes", (), 1), ("--discard", (), 2), ("--discard", "n", 1), ("--discard", "y", 0),
     ("--discard --yes", (), 0)],
)  # fmt: skip
def test_changes_that_only_it_holds_go_by_a_confirmed_discard(options, typed, code, fake):
    ahead = there(zxid=ZXID + 1, logged=ZXID + 1, at=7, changes=("create /a",))
    steps = voters(fake, inside(2, kafka1=ahead))
    assert (fake.run(f"rejoin kafka1 {options}", *typed).code, bool(steps)) == (code, not code)


def test_a_voter_that_is_silent_for_a_moment_is_no_interrupted_rejoin(fake):
    seen = inside(2, 3, kafka1=there())
    busy = [seen | {"kafka3": replace(seen["kafka3"], mode="", members=frozenset())}] * 3
    voters(fake)
    fake.patch(ensemble, "look", lambda *_, **__: busy.pop() if busy else seen)
    assert fake.run("rejoin kafka1").code == 0
