"""What a collector does when the guardian names a dead host."""

from types import SimpleNamespace

import pytest

from standfast import clients
from standfast.collector.collect import takeover
from standfast.common.servers.members import Member
from standfastctl.cluster.files import layout

BROKERS = [f"10.0.0.{number}:9092" for number in (1, 2, 3)]
MEMBERS = [
    Member("archive-kafka1", "", "10.0.0.1"),
    Member("archive-kafka2", "", "10.0.0.2"),
    Member("", "a stranger", "10.0.0.1"),
]


@pytest.fixture
def host(monkeypatch, tmp_path):
    it = SimpleNamespace(dead=set(), did=[], moves=0)

    def members(brokers, _group):
        assert not it.dead.intersection(brokers), "a dead broker is not waited for"
        it.moves -= 1
        if it.moves >= 0:
            raise ConnectionError("no coordinator")
        return MEMBERS

    def start(peers=(), sink="postgresql", **settings):
        settings = clients.default_settings("consumer") | settings
        names = {"name": "archive", "group": "archive", "bootstrap": BROKERS}
        names["sink"] = SimpleNamespace(kind=sink)
        return takeover.Takeover(SimpleNamespace(**names, consumer=settings, peers=peers))

    it.start = start
    monkeypatch.setattr(takeover.dead_hosts, "LAST_STAND", tmp_path / "last-stand")
    monkeypatch.setattr(takeover.dead_hosts, "read", lambda: it.dead)
    monkeypatch.setattr(takeover.connections, "drop", it.did.append)
    monkeypatch.setattr(takeover.members, "members", members)
    monkeypatch.setattr(takeover.members, "remove", lambda *asked: it.did.append(asked[2]))
    return it


def test_each_death_drops_the_broker_and_removes_its_member_once(host):
    it = host.start()
    for host.dead in (set(), {BROKERS[0]}, {BROKERS[0]}, set(), {BROKERS[0]}):
        it.look()
    assert host.did == [BROKERS[0], "archive-kafka1"] * 2


def test_the_removal_waits_for_a_new_coordinator(host):
    it, host.dead, host.moves = host.start(), {BROKERS[0]}, 1
    with pytest.raises(ConnectionError):
        it.look()
    it.look()
    assert host.did == [BROKERS[0], "archive-kafka1"]


@pytest.mark.parametrize(
    "own", [{"session.timeout.ms": "60000"}, {"peers": ["kafka1"]}, {"sink": ""}]
)
def test_a_member_stays_with_its_own_session_its_own_group_or_no_sink(host, own):
    host.dead = {BROKERS[0]}
    host.start(**own).look()
    assert host.did == [BROKERS[0]]


def test_a_last_stand_begins_with_new_connections(host):
    it = host.start()
    takeover.dead_hosts.LAST_STAND.touch()
    it.look()
    it.look()
    assert host.did == BROKERS


def test_the_files_are_looked_for_where_the_guardian_writes_them():
    assert str(takeover.dead_hosts.LAST_STAND) == layout.LAST_STAND
