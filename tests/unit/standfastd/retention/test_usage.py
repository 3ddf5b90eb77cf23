"""The figures of `topics` and of the page."""

from unittest.mock import Mock

import pytest

from standfastd.probe import topic_usage
from standfastd.retention.rule import Policy
from standfastd.retention.usage import Ends, Usage, ends_of, usage
from standfastd.servers.local import Host
from tests.unit.retention_base import HOSTS, NAME, World

FILES = Policy({f"local@{host}{end}": ("trades",) for host in HOSTS for end in ("", "+audit")})
BEFORE = Ends(0, {("first", NAME): 60})


@pytest.fixture
def world():
    made = World()
    made.wait(5)
    made.write(100)
    made.start = 10
    return made


def listed(world, policy=FILES):
    found, complaints = usage(world, policy, HOSTS, "", BEFORE, ends_of(world)._replace(at=20))
    return found["trades"], complaints


def test_readers_are_consumers_and_groups_but_no_bookkeeping(world):
    for group, offset in {"local@kafka1": 90, "local@kafka2": 50, "app@eu": 97}.items():
        world.read(group, offset)
    world.prove("gone", 1)
    assert listed(world) == (Usage(1, 90, 90_000, 2.0, 5000, {"app@eu": 3, "local": 90}), [])
    world.dead, world.markers = {"kafka3"}, {97, 98, 99}
    assert listed(world)[0].lag == {"app@eu": 0, "local": 50}


def test_a_topic_that_is_new_or_was_truncated_has_no_rate(world):
    world.topic_id = "second"
    assert listed(world)[0].records_per_second is None
    world.topic_id, world.records = "first", world.records[:50]
    assert listed(world)[0].records_per_second is None


def test_what_could_not_be_read_is_unknown_and_not_zero(world):
    world.offsets = lambda *_, **__: {}
    found, complaints = listed(world)
    assert found == Usage(1, None, 90_000, None, None, {"local": None}) and NAME in complaints[0]
    world.disks = world.all_commits = Mock(side_effect=OSError("silent"))
    found, complaints = listed(world)
    assert (found.bytes, found.lag, len(complaints)) == (None, None, 3)


def test_one_probe_publishes_them_and_withdraws_what_it_cannot_renew(world, monkeypatch):
    published, is_first = {}, Mock(return_value=True)
    monkeypatch.setattr(topic_usage, "Log", lambda _: world)
    monkeypatch.setattr(topic_usage, "publish", published.__setitem__)
    probe = topic_usage.TopicUsage(Host("kafka1"), FILES, is_first)

    def names():
        probe.turn(0)
        return {one.name.removeprefix("standfast_topic_") for one in published["topics"]}

    first = names()
    assert names() - first == {"records_per_second"} and "lag_records" in first
    is_first.return_value = False
    assert not names()
    is_first.return_value, world.look = True, Mock(side_effect=OSError)
    assert not names()
