"""An active controller that has stopped writing to ZooKeeper during a migration, and is killed.

Kafka 3.9 writes /migration with each change, and with each second's empty record, under the version
that it saw last. If a ZooKeeper server dies with the answer to such a write, all later writes fail.
The controller then tells the brokers in ZooKeeper mode nothing, not even that they lead. Only the
next active controller reads the version again.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import TYPE_CHECKING

from standfastd.probe import process
from standfastd.probe.stuck_server import StuckServer
from standfastd.quorum.migrating import MIGRATION
from standfastd.quorum.zookeeper import ZooKeeperQuorum
from standfastd.servers import registered

if TYPE_CHECKING:
    from standfastd.kraft.controllers import QuorumState
    from standfastd.probe.decide import Process
    from standfastd.servers.local import Server

STILL = 6  # checks in a row without a write: longer than a move to another ZooKeeper server takes
ANSWER, SESSION = 3.0, 6.0  # seconds


class DualWrite(StuckServer):
    """`quorum` returns the leader's state."""

    def __init__(
        self,
        controller: Server,
        zookeeper: Server,
        ready: Callable[[], Process | None],
        quorum: Callable[[float], QuorumState],
        end: Callable[[Process], str] = process.end,
    ) -> None:
        super().__init__("the writes to ZooKeeper", controller, ready, end)
        self._quorum, self._node = quorum, int(controller.named.partition("@")[0])
        self.zookeeper = ZooKeeperQuorum([zookeeper.address, *zookeeper.peers], SESSION)
        self._version: int | None = None
        self._still = 0

    def _stuck(self, main: Process | None, now: float) -> str:
        version = self._written() if main else None
        self._still = self._still + 1 if version is not None and version == self._version else 0
        self._version = version
        return "has stopped writing to ZooKeeper" if self._still >= STILL else ""

    def _written(self) -> int | None:
        """Return the version of /migration, if this controller is active and has written a record
        of its own epoch there. Before that it copies or compares; once finalized it never writes.
        """
        try:
            state = self._quorum(ANSWER)
            if state.leader != self._node or not (client := self.zookeeper.client).connected:
                return None
            client.sync_async(MIGRATION).get(timeout=ANSWER)
            content, stat = client.get_async(MIGRATION).get(timeout=ANSWER)
            own = json.loads(content)["kraft_metadata_epoch"] == state.epoch
        except registered.errors():
            return None  # without a quorum of either kind a restart would not help
        return int(stat.version) if own else None
