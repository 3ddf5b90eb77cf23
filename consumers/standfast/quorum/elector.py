"""The guardian's elections on KRaft, and the upkeep of the notes that they rely on.

ElectLeaders names no replica: it takes the first one whose broker is active. So the guardian puts
its own first, and keeps that broker from dropping out until Kafka has decided. Every step can be
repeated, and the notes let the next guardian finish what this one began.
"""

from __future__ import annotations

import time
from contextlib import closing
from typing import TYPE_CHECKING

from standfast.kraft import notes, schemas
from standfast.kraft.image import CLUSTER, NO_LEADER
from standfast.kraft.leader import Connections
from standfast.protocol import requests
from standfast.quorum import election, kept
from standfast.quorum.interface import Action
from standfast.servers import questions
from standfast.supervision import HOUR, Sparing, alarm, say, some

if TYPE_CHECKING:
    from collections.abc import Collection

    from standfast.kraft.controllers import Controllers
    from standfast.kraft.image import Image, Partition
    from standfast.quorum.interface import Local

ANSWER = 1.0  # seconds for one request; the controller drops an election that waited longer
FRESH = 1.0  # seconds for which an image is ground for a change. With ANSWER: below a session
# Seconds that the ISR's last member gets to return, as it may be starting too. They outlast a
# change that another guardian began while the partition had a leader.
WAIT = 3.0
STAGGER = 1.0  # seconds more for each active replica ahead, so that two guardians take turns
STUCK = 120.0  # seconds after which an unregistered replica is not taken to be starting
LINGER = 10.0  # seconds that the note of an order stays, for a reordering that arrives late
MOST = 1000  # partitions or notes in one request: Kafka writes at most 10,000 records for one


class Elector:
    """Acts for one host's broker. Errors are OSError."""

    def __init__(self, controllers: Controllers, local: Local) -> None:
        self._controllers, self._local, self._me = controllers, local, local.broker_id
        self._waiting: dict[str, float] = {}  # since when (monotonic) each is electable
        self._ordered: dict[str, float] = {}  # since when each has its noted order again
        self._sent: dict[str, Partition] = {}  # as they were when their election was requested
        self._saying = Sparing(HOUR)

    def turn(self, image: Image) -> Action | None:
        """Act on an image that is FRESH. Returns the elections that it shows to have succeeded."""
        if done := self._outcome(image):
            return done
        now, found = time.monotonic(), self._electable(image)
        self._waiting = {name: self._waiting.get(name, now) for name in found}
        due = [
            name
            for name, partition in found.items()
            if now - self._waiting[name]
            >= WAIT + STAGGER * election.queue(image, partition).index(self._me)
        ]
        if due := self._possible(image, {name: found[name] for name in due}):
            self._elect(image.brokers[self._me].epoch, due[:MOST])
        else:
            self._tidy(image, now)
        return None

    def _electable(self, image: Image) -> dict[str, Partition]:
        if not election.leaderless(image, self._me):
            return {}  # the usual case reads no file
        return election.electable(image, self._me, kept.doubts(self._local.data), self._local.flush)

    def _possible(self, image: Image, due: dict[str, Partition]) -> list[str]:
        """Leave out, and report, those that need a reordering which Kafka would refuse."""
        possible = []
        for name, partition in due.items():
            first, absent = (
                election.queue(image, partition)[0],
                election.unregistered(image, partition),
            )
            if not absent or self._first(image, name, partition):
                possible.append(name)
            elif self._stuck(name) and self._saying.now(f"{absent[0]} {first}", "in the way"):
                say(
                    f"guardian: broker {self._me} cannot be elected for {name} while broker "
                    f"{absent[0]} is unregistered; start that one, or stop broker {first} "
                    "until the partition has a leader",
                    3,
                )
        return possible

    def _elect(self, epoch: int, due: Collection[str]) -> None:
        """Elect the broker's registration `epoch` where that is still right."""
        # A registration outlasts a power cut. Only a broker that answers has passed its gate.
        questions.kafka_metadata(self._local.address, ANSWER)
        with kept.lock(self._local.home, 0):
            began = time.monotonic()
            # This renews its session, so that it cannot expire before the election.
            if self._controllers.heartbeat(self._me, epoch, False, ANSWER):
                return
            image, found = self._still(due)
            if behind := {n: p for n, p in found.items() if not self._first(image, n, p)}:
                self._reorder(image, behind)
                image, found = self._still(due)
            ready = {name: p for name, p in found.items() if self._first(image, name, p)}
            if ready and time.monotonic() - began <= FRESH:
                self._sent |= ready
                self._controllers.elect(list(map(election.place, ready)), True, ANSWER)

    def _still(self, due: Collection[str]) -> tuple[Image, dict[str, Partition]]:
        image = self._controllers.image(ANSWER)
        found = self._electable(image)
        return image, {name: found[name] for name in due if name in found}

    def _first(self, image: Image, name: str, partition: Partition) -> bool:
        """Whether Kafka will try this broker first. A fenced replica ahead of it counts: it may be
        active by then. That risk is taken only where the order cannot be changed.
        """
        if self._stuck(name) and election.unregistered(image, partition):
            return election.queue(image, partition)[0] == self._me
        return partition.replicas[0] == self._me

    def _stuck(self, name: str) -> bool:
        return time.monotonic() - self._waiting[name] >= STUCK

    def _reorder(self, image: Image, behind: dict[str, Partition]) -> None:
        """Note each original order, then put this broker first."""
        standing = image.notes
        orders = {
            notes.ORDER + name: ",".join(map(str, partition.replicas))
            for name, partition in behind.items()
            if election.original(standing, name, partition) is None
        }
        if orders:
            self._controllers.alter_configs({CLUSTER: orders}, ANSWER)
        wanted = {election.place(n): election.ahead(p, self._me) for n, p in behind.items()}
        self._controllers.reorder(wanted, ANSWER)

    def _outcome(self, image: Image) -> Action | None:
        """Read from the image what became of the requests: their answers may have been lost."""
        mine, wrong = [], []
        for name, before in list(self._sent.items()):
            now = election.named(image, name)
            if now is not None and now.leader_epoch == before.leader_epoch:
                continue
            del self._sent[name]
            leader = NO_LEADER if now is None else now.leader
            if leader == self._me:
                mine.append(name)
            elif leader not in (NO_LEADER, *before.isr):  # an eligible one may have been emptied
                wrong.append(f"{name} (broker {leader})")
        if wrong:
            lost = f"a replica that may lack acknowledged records was elected for {some(wrong)}"
            alarm("unclean-election", f"{lost} in place of broker {self._me}")
        if not mine:
            return None
        why = f"no in-sync replica was left, and broker {self._me} leads in its place"
        return Action("elect", why, {name: {} for name in sorted(mine)})

    def _tidy(self, image: Image, now: float) -> None:
        """Put the replicas of the partitions that this broker leads back in order, and delete the
        notes that have served. A leaderless partition keeps its order: an election may be near.
        """
        standing, ordered = image.notes, {}
        wanted: dict[tuple[str, int], list[int]] = {}
        done = [
            notes.RESCUED + name
            for name in notes.under(notes.RESCUED, standing)
            if not (p := election.named(image, name)) or election.rescued(standing, name, p) is None
        ]
        for name in notes.under(notes.ORDER, standing):
            partition = election.named(image, name)
            if partition is None or not (order := election.original(standing, name, partition)):
                done.append(notes.ORDER + name)
            elif partition.leader != self._me or partition.adding or partition.removing:
                continue
            elif order == list(partition.replicas):
                ordered[name] = self._ordered.get(name, now)
            elif not election.unregistered(image, partition) and len(wanted) < MOST:
                wanted[election.place(name)] = order
        self._ordered = ordered
        done += [notes.ORDER + name for name, since in ordered.items() if now - since >= LINGER]
        if wanted:
            self._controllers.reorder(wanted, ANSWER)
        elif done := done or self._replayed(image):
            self._controllers.alter_configs({CLUSTER: dict.fromkeys(done[:MOST])}, ANSWER)

    def _replayed(self, image: Image) -> list[str]:
        """The RESTORING notes that this broker has replayed, and those of unregistered brokers,
        which replay the whole log before they lead again.
        """
        standing = image.notes
        known = {key for broker in image.brokers for key in notes.restoring(broker, standing)}
        gone = [key for key in standing if key.startswith(notes.RESTORING) and key not in known]
        mine = notes.restoring(self._me, standing) if election.active(image, self._me) else []
        return gone + [key for key in mine if applied(self._local.address, key)]


def applied(address: str, key: str) -> bool:
    """Whether the broker at "host:port" has applied the cluster-wide setting `key`. It lists that
    only after it has applied the partitions' changes that came with it.
    """
    asked = requests.describe_configs("", key), schemas.DESCRIBE_CONFIGS
    try:
        with closing(Connections()) as connections:
            (answer,) = connections.ask(address, time.monotonic() + ANSWER, asked)
    except OSError:
        return False
    return any(of["name"] == key for found in answer["resources"] for of in found["settings"])
