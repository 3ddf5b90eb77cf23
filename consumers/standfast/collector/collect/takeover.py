"""Take over from a dead host as soon as the guardian names it, without waiting for timeouts.

The connections to its broker are dropped, and its member is removed from the group. That is what
the end of the member's session would do: one that lives after all joins again. Until then it may
work on records that another member has too, which only a sink makes harmless.
"""

from __future__ import annotations

import threading
import time
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from standfast import clients
from standfast.common.servers import connections, dead_hosts, members
from standfast.errors import UserError
from standfast.supervision import say

if TYPE_CHECKING:
    from collections.abc import Iterator

    from standfast.collector.collect.config import Config

LOOK_SECONDS = 0.2
SESSION = "session.timeout.ms"
REMOVAL_SECONDS = 10.0  # for which a removal is tried: the member's session has ended by then


class Takeover:
    """Acts once on each death."""

    def __init__(self, config: Config) -> None:
        self._config = config
        # A session that the inventory sets is waited for. With peers, each host has its own group.
        usual = config.consumer.get(SESSION) == clients.default_settings("consumer")[SESSION]
        self._removes = usual and bool(config.sink.kind) and not config.peers
        self._remove_until: dict[str, float] = {}  # monotonic, by dead broker
        self._last_stand = dead_hosts.LAST_STAND.exists()

    @contextmanager
    def watching(self) -> Iterator[None]:
        """Look again and again, in a thread: the collector's own may wait for the dead host."""
        ended = threading.Event()

        def watch() -> None:
            while not ended.wait(LOOK_SECONDS):
                with suppress(OSError, UserError):  # the group's coordinator moves: again soon
                    self.look()

        threading.Thread(target=watch, name="takeover", daemon=True).start()
        try:
            yield
        finally:
            ended.set()

    def look(self) -> None:
        """Raises OSError if the coordinator does not answer."""
        dead, now, before = dead_hosts.read(), time.monotonic(), self._remove_until
        self._remove_until = {at: before.get(at, now + REMOVAL_SECONDS) for at in dead}
        stood, self._last_stand = self._last_stand, dead_hosts.LAST_STAND.exists()
        # A commit from before a last stand waits for its timeout, and so does all behind it.
        begins = self._last_stand and not stood
        for broker in self._config.bootstrap if begins else dead - before.keys():
            connections.drop(broker)
        due = {at for at, until in self._remove_until.items() if now < until}
        if due and self._removes:
            self._remove({broker.rpartition(":")[0] for broker in due}, dead)
            self._remove_until |= dict.fromkeys(due, 0.0)

    def _remove(self, addresses: set[str], dead: set[str]) -> None:
        group, alive = self._config.group, [at for at in self._config.bootstrap if at not in dead]
        prefix = f"{self._config.name}-"
        for member in members.members(alive, group):
            gone = member.address in addresses and member.instance.startswith(prefix)
            if gone and members.remove(alive, group, member.instance):
                say(f"{member.instance} is removed from the group: its host is dead")
