"""The quorum of a broker in ZooKeeper mode while `standfastctl migrate` runs: whichever rules now.

The controllers take over by themselves, and from then on see nothing that is written to ZooKeeper.
ZooKeeper says when that has happened, and such a broker needs it in any case.
"""

from __future__ import annotations

import json
import time
from typing import TYPE_CHECKING, Any, Literal

from standfastd.quorum.interface import ALONE, PATIENCE, Action, Seen, Sight, Unknown
from standfastd.quorum.registry import EPOCH
from standfastd.servers import registered

if TYPE_CHECKING:
    from collections.abc import Collection

    from kazoo.client import KazooClient

    from standfastd.on_disk.stamp import Stamp
    from standfastd.quorum.interface import Quorum
    from standfastd.quorum.zookeeper import ZooKeeperQuorum

CONTROLLER, MIGRATION = "/controller", "/migration"
Ruler = Literal["zookeeper", "copying", "kraft"]


def ruler(client: KazooClient, seconds: float) -> Ruler:
    """Who holds the metadata. A KRaft controller claims /controller before it copies, and notes an
    offset in /migration afterwards. Raises registered.errors().
    """
    from kazoo.exceptions import NoNodeError

    def content(path: str) -> dict[str, Any]:
        try:
            return dict(json.loads(client.get_async(path).get(timeout=seconds)[0] or b"{}"))
        except NoNodeError:
            return {}

    client.sync_async(CONTROLLER).get(timeout=seconds)
    if content(CONTROLLER).get("kraftControllerEpoch", -1) < 0:
        return "zookeeper"
    return "kraft" if content(MIGRATION).get("kraft_metadata_offset", -1) > 0 else "copying"


class MigratingQuorum:
    """See host.quorum.interface.Quorum. A change goes to the quorum that was read last."""

    title = "ZooKeeper or the controller quorum"

    def __init__(self, zookeeper: ZooKeeperQuorum, kraft: Quorum) -> None:
        self._zookeeper, self._kraft = zookeeper, kraft
        self._rules: Quorum = zookeeper

    def close(self) -> None:
        self._zookeeper.close()
        self._kraft.close()

    def _confirm(self) -> None:
        """Raise Unknown unless the same quorum still rules. The next call asks the new one."""
        if not (client := self._zookeeper.client).connected:
            raise Unknown("not connected to any ZooKeeper that serves")
        try:
            # Read first. A write to ZooKeeper then fails if a controller has claimed it since.
            self._zookeeper.unclaimed(client.get_async(EPOCH).get(timeout=PATIENCE)[1].version)
            found = ruler(client, PATIENCE)
        except registered.errors() as error:
            raise Unknown(str(error) or type(error).__name__) from error
        before, self._rules = self._rules, self._zookeeper if found == "zookeeper" else self._kraft
        if found == "copying":
            raise Unknown("the controllers are copying the metadata")
        if self._rules is not before:
            raise Unknown(f"{self._rules.title} has taken over")

    def look(self) -> Sight:
        self._confirm()
        if self._rules is self._kraft:
            self._adopt()
        return self._rules.look()

    def _adopt(self) -> None:
        """Move the record of a last stand that began under ZooKeeper. Kafka copies the lowered
        settings without it, and nobody would restore them.
        """
        if record := self._zookeeper.look().record:
            there = self._kraft.whole(self._kraft.look()).topics
            lowered = {name: ALONE for name in record.topics if name in there}
            why = "the last stand began before the controllers took over"
            self._kraft.apply(Action("lower", why, lowered, record))
            self._zookeeper.apply(Action("restore", why))

    def whole(self, seen: Sight) -> Sight:
        return self._rules.whole(seen)

    def apply(self, action: Action) -> None:
        self._rules.apply(action)

    def fence_early(self, broker: int, lasting: bool) -> bool:
        """Never: its brokers have a session with both."""
        return False

    def elect(self) -> Action | None:
        return self._rules.elect()

    def partitions(self, flush: bool) -> Seen:
        """Confirmed afterwards: a cut that came too late for the copy is then not believed."""
        try:
            seen = self._rules.partitions(flush)
            seen.stamps.update(self._latest(seen.stamps))
            return seen
        finally:
            self._confirm()

    def cut(self, me: int, name: str, state: registered.State, to: Collection[int]) -> bool:
        return self._rules.cut(me, name, state, to)

    def tell(self, me: int, damaged: Collection[str]) -> None:
        self._rules.tell(me, damaged)

    def stamps(self) -> dict[int, Stamp]:
        self._confirm()
        return self._latest(self._rules.stamps())

    def _latest(self, ruling: dict[int, Stamp]) -> dict[int, Stamp]:
        """Kafka does not copy ZooKeeper's stamps, and may copy those of an earlier migration."""
        old = self._zookeeper.stamps() if self._rules is self._kraft else {}
        return ruling | {
            n: of for n, of in old.items() if n not in ruling or of.counter > ruling[n].counter
        }

    def put_stamp(self, me: int, stamp: Stamp) -> None:
        """In both quorums, since the migration may be taken back."""
        self._rules.put_stamp(me, stamp)
        if self._rules is self._kraft:
            self._zookeeper.put_stamp(me, stamp)

    def copy(self) -> dict[str, bytes]:
        """Such a broker deletes its copy of the metadata log at each start."""
        return {}

    def make_room(self, me: int, address: str, intact: bool) -> str:
        return self._rules.make_room(me, address, intact)

    def deregister(
        self, broker: int, address: str, began: float, deadline: float
    ) -> tuple[bool, str]:
        """It has a session with both. Neither may use up the other's time."""
        half = (time.monotonic() + deadline) / 2
        old, there = self._zookeeper.deregister(broker, address, began, half)
        new, here = self._kraft.deregister(broker, address, began, deadline)
        return old and new, f"ZooKeeper: {there}; controllers: {here}"

    def choose(self, topic: str, number: int, broker: int, held: bool) -> int | None:
        self._confirm()
        return self._rules.choose(topic, number, broker, held)
