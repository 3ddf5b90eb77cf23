"""ZooKeeper's tree comes back as it was, but for what belongs to a moment."""

from __future__ import annotations

import pytest
from kazoo.exceptions import ConnectionLoss

from standfast import clients
from standfastctl.tasks.backup import tree
from tests.unit.zookeeper_base import Client, Tree

FOLDERS = (
    "/",
    "/cluster",
    "/brokers",
    "/brokers/topics",
    "/config",
    "/config/topics",
    "/standfast",
)
LASTS = {
    **dict.fromkeys(FOLDERS[1:], ""),
    "/cluster/id": {"version": "1", "id": "xyz"},
    "/brokers/topics/trades": {"partitions": {"0": [1, 2, 3]}},
    "/config/topics/trades": {"version": 1, "config": {"retention.ms": "7"}},
}
PASSES = {
    "/brokers/topics/trades/partitions/0/state": {"isr": [1]},
    "/brokers/ids/1": {"endpoints": []},
    "/admin/delete_topics/trades": {},
    "/config/changes/config_change_0": {},
    "/controller_epoch": "7",
    "/standfast/gates/1": "[]",
}


@pytest.fixture
def there(monkeypatch: pytest.MonkeyPatch) -> Tree:
    """An ensemble that holds nothing but its root."""
    found = Tree({"/": ""})
    monkeypatch.setattr(clients, "zookeeper", lambda *_, **__: Client(found))
    return found


def test_what_belongs_to_a_moment_is_in_no_backup(there: Tree) -> None:
    tree.write(["a:1"], {**LASTS, **PASSES})
    assert tree.read(["a:1"]) == LASTS
    assert there.asked[0] == "sync /", "a voter may lag behind its leader"


def test_written_twice_it_is_what_was_written_last(there: Tree) -> None:
    tree.write(["a:1"], LASTS)
    newer = {**LASTS, "/brokers/topics/trades": {"partitions": {}}, "/a text": "é"}
    tree.write(["a:1"], newer)
    assert tree.read(["a:1"]) == newer


def test_a_zookeeper_that_goes_away_is_said(there: Tree, monkeypatch: pytest.MonkeyPatch) -> None:
    def lost(*_: object) -> None:
        raise ConnectionLoss

    monkeypatch.setattr(Client, "get_async", lost)
    with pytest.raises(OSError, match="cannot query ZooKeeper: ConnectionLoss"):
        tree.read(["a:1"])
