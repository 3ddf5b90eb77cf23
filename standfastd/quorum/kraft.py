"""The quorum as KRaft's controllers. Everything is read from the active one's metadata log.

A dead broker is fenced, not unregistered. A fence names the registration's epoch, so a late one
cannot hit the next process.

Over 300 lines: one class implements the whole interface, on one image of the metadata.
"""

from __future__ import annotations

import os
import threading
import time
from contextlib import contextmanager
from dataclasses import replace
from typing import TYPE_CHECKING

from standfast import clients
from standfast.common.servers import questions
from standfast.supervision import say, turns
from standfastd.kraft import notes
from standfastd.kraft.controllers import STALE_EPOCH, Controllers, Declined
from standfastd.kraft.image import CLUSTER, NO_LEADER, TOPIC, Image
from standfastd.on_disk.layout import GUARDED
from standfastd.on_disk.stamp import Stamp, parsed
from standfastd.quorum import election, kept
from standfastd.quorum.elector import FRESH, Elector
from standfastd.quorum.hazards import Hazards
from standfastd.quorum.interface import (
    ALONE,
    PATIENCE,
    Action,
    Local,
    Record,
    Seen,
    Sight,
    Topic,
    Unknown,
)
from standfastd.servers import deregister
from standfastd.servers.registered import State

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

HOME = GUARDED.parent  # has the guardian's checkpoint, from which the others read on
SLOW = 5.0  # seconds for one answer to a gate or a rescue
WHOLE = 60.0  # seconds for a snapshot and the log behind it
KNOCK = 0.5  # seconds for another broker's machine to accept or refuse a connection
SAVE = 60.0  # seconds between two checkpoints; the log has what came since
QUIET = 0.7  # seconds without a fetch of the metadata log; the controller holds an idle one for 0.5
FENCE_AGAIN = 300.0  # seconds before the same broker process is fenced early once more
CHUNK = 200  # topics in one request

Changes = dict[tuple[int, str], dict[str, str | None]]


class KRaftQuorum:
    """See standfastd.quorum.interface.Quorum. Only a guardian gives `local`."""

    title = "the controller quorum"

    def __init__(self, addresses: Sequence[str], local: Local | None = None) -> None:
        self._addresses, self._local = addresses, local
        self._home = local.home if local else HOME
        image = kept.checkpoint(self._home)
        if local and image and image.default_min_isr != local.min_isr:
            image = None  # its history rests on the other value
        self._hazards = Hazards(image.offset if image else 0)
        self._open(None if local and image and kept.outdated(image) else image)
        self._read_at = self._saved = -SAVE  # monotonic
        self._left = False  # whether `cut` has fenced this host's broker since the last read
        self._fenced_early: dict[int, tuple[int, float]] = {}  # by broker: its epoch, and when

    def _open(self, image: Image | None) -> None:
        self._image = image or Image(default_min_isr=self._local.min_isr if self._local else 1)
        self._controllers = Controllers(self._addresses, self._image)
        self._elector = Elector(self._controllers, self._local) if self._local else None

    def close(self) -> None:
        self._controllers.close()

    def _read(self, timeout: float) -> Image:
        began = time.monotonic()
        try:
            self._image = self._controllers.image(timeout)
        except OSError as error:
            if type(error) is OSError and error.errno is None:
                self.close()  # the log does not fit the image: start again from a snapshot
                self._open(None)
            raise
        self._read_at, self._left = began, False
        return self._image

    # --- the guardian ---

    def look(self) -> Sight:
        with _asking():
            image = self._read(PATIENCE)
            found = notes.last_stand(image.notes)
        record = Record(**found) if found else None
        return Sight(frozenset(_live(image)), record=record, quiet=self._quiet())

    def _quiet(self) -> frozenset[int]:
        ago = self._controllers.state.fetched_ago  # a new controller has heard from nobody
        return frozenset(n for n in _live(self._image) if ago.get(n, QUIET) >= QUIET)

    def fence_early(self, broker: int, lasting: bool) -> bool:
        """Only while each ISR has another member, and every other broker is well; after a lasting
        silence, any other. The next heartbeat of a live broker undoes it.
        """
        brokers, quiet, now = self._image.brokers, self._quiet(), time.monotonic()
        active = {n for n, of in brokers.items() if not (of.fenced or of.in_controlled_shutdown)}
        well = active - quiet
        enough = well if lasting else well == brokers.keys() - {broker}
        if not enough or broker not in active & quiet or now - self._read_at > FRESH:
            return False
        epoch, at = self._fenced_early.get(broker, (None, 0.0))
        if epoch == brokers[broker].epoch and now - at < FENCE_AGAIN:
            return False
        topics = self._image.topics.values()
        if any(of.isr == (broker,) for topic in topics for of in topic.partitions.values()):
            return False
        self._fenced_early[broker] = brokers[broker].epoch, now
        with _asking():
            return self._fence(broker, PATIENCE)

    def whole(self, seen: Sight) -> Sight:
        with _asking():
            later = self._elector.postponed(self._image) if self._elector else set()
        topics = {}
        for name, topic in self._image.topics.items():
            partitions = [topic.partitions[number] for number in sorted(topic.partitions)]
            isr, replicas = [p.isr for p in partitions], [p.replicas for p in partitions]
            topics[name] = Topic(topic.config, isr, replicas, name in later)
        return replace(seen, topics=topics)

    def apply(self, action: Action) -> None:
        """There are no versions to write by. So each request has both settings of a topic and its
        note: in whatever order requests arrive, a topic is lowered and noted, or neither.
        """
        record = action.record
        with _asking():
            saved = (notes.last_stand(self._image.notes) or {}).get("topics", {})
            restored = saved.keys() - (record.topics.keys() if record else set())
            names = sorted(action.topics if action.do == "lower" else restored)
            for at in range(0, len(names), CHUNK):
                changes: Changes = {CLUSTER: {}}
                once = os.urandom(4).hex()
                if action.do == "lower":
                    self._may_lower(names[at : at + CHUNK])
                for name in names[at : at + CHUNK]:
                    if record is not None and action.do == "lower":
                        note = notes.lowered(record.survivor, record.since, record.topics[name])
                        changes[CLUSTER][notes.LOWERED + name] = note
                        changes[TOPIC, name] = dict(ALONE)
                    else:
                        self._restore(changes, name, saved[name], once)
                self._controllers.alter_configs(changes, PATIENCE)

    def _may_lower(self, names: Collection[str]) -> None:
        """A handover waits out only a lowering that is sent on a FRESH image."""
        if time.monotonic() - self._read_at > FRESH:
            self._read(FRESH)
        if self._elector and (later := self._elector.postponed(self._image).intersection(names)):
            raise Unknown(f"a partition of {min(later)} is about to be handed over")

    def _restore(self, changes: Changes, name: str, saved: dict[str, str], once: str) -> None:
        changes[CLUSTER][notes.LOWERED + name] = None
        if (topic := self._image.topics.get(name)) is None:
            return
        own = topic.config  # a setting that somebody changed meanwhile stays
        changes[TOPIC, name] = {
            key: saved.get(key) if own.get(key) == alone else own.get(key)
            for key, alone in ALONE.items()
        }
        for broker in {b for partition in topic.partitions.values() for b in partition.replicas}:
            changes[CLUSTER][f"{notes.RESTORING}{broker}.{once}"] = "1"

    def elect(self) -> Action | None:
        if self._elector is None:
            return None
        if self._read_at - self._saved >= SAVE:
            self._saved = self._read_at
            threading.Thread(target=self._save, args=(self._image,), daemon=True).start()
        with _asking():
            if time.monotonic() - self._read_at > FRESH:
                self._read(FRESH)
            self._hazards.report(self._image)
            return self._elector.turn(self._image)

    def _save(self, image: Image) -> None:
        try:
            kept.save(self._home, image)
        except OSError as error:
            say(f"guardian: {self._home / kept.CHECKPOINT}: {error.strerror}", 4)

    # --- the gate ---

    def partitions(self, flush: bool) -> Seen:
        with _asking():
            image = self._read(SLOW)
        seen = Seen(
            brokers=_live(image), cluster=image.cluster_id, controlled=True, offset=image.offset
        )
        standing = image.notes
        seen.stamps.update(parsed(notes.under(notes.DISK, image.notes)))
        for topic, (topic_id, own, partitions) in image.topics.items():
            for number, p in partitions.items():
                name = f"{topic}-{number}"
                chosen = (election.rescued(standing, name, p),) == p.isr
                seen.states[name] = State(p.leader, p.isr, p.partition_epoch, 0, chosen, p.replicas)
                seen.topic_ids[name] = topic_id
                seen.compacted[name] = "compact" in own.get("cleanup.policy", "delete")
                seen.flushed[name] = own[election.FLUSH] == "1" if election.FLUSH in own else flush
        return seen

    def cut(self, me: int, name: str, state: State, to: Collection[int]) -> bool:
        """A fence takes `me` out of every ISR that has another member, and nobody else."""
        if not self._left and me in _live(self._image):
            if deregister.may_live(_live(self._image)[me]):
                return False
            with _asking():
                self._left = self._fence(me)
        return self._left

    def tell(self, me: int, damaged: Collection[str]) -> None:
        """No gate waits for another. One that holds the last member of an ISR tells the guardians
        that no process of it runs, so that they may hand over whatever min ISR is.
        """
        image = self._image
        last = any((of := election.named(image, name)) and of.isr == (me,) for name in damaged)
        if last and image.brokers and not image.off(me):
            with _asking():
                self._controllers.register(image, me, True, SLOW)

    def stamps(self) -> dict[int, Stamp]:
        with _asking():
            return parsed(notes.under(notes.DISK, self._read(SLOW).notes))

    def put_stamp(self, me: int, stamp: Stamp) -> None:
        with _asking():
            self._controllers.alter_configs({CLUSTER: {f"{notes.DISK}{me}": str(stamp)}}, SLOW)

    def copy(self) -> dict[str, bytes]:
        with _asking():
            return self._controllers.files(WHOLE)

    def make_room(self, me: int, address: str, intact: bool) -> str:
        """Kafka refuses a new process while the old one's session lasts, even if that is fenced.

        This request names no epoch. It is sent only here, where no process can start meanwhile, and
        the broker starts only after its answer.
        """
        with _asking():
            mine = self._read(SLOW).brokers.get(me)
            ours = mine and (mine.paper or address in mine.endpoints.values())
            if not mine or not ours or deregister.may_live(address):
                return ""
            others = self._fence_others(me) if intact and not mine.fenced else []
            self._controllers.unregister(me, SLOW)
        first = "".join(f"fenced broker {number}, which does not run; " for number in others)
        return f"{first}removed the old registration of broker {me}"

    def _fence_others(self, me: int) -> list[int]:
        """After a power cut on all, end the others' old sessions before this one's. The broker that
        leaves last stays in each ISR, and should be one that is intact and about to start.
        """
        others = {number: at for number, at in _live(self._image).items() if number != me}
        accepts = questions.each(_accepts, others, KNOCK)
        if any(accepts.values()):
            return []
        # Silent machines first: of two gates that fence each other, one then stays.
        order = sorted(others, key=accepts.__contains__)
        return [number for number in order if self._fence(number)]

    def _fence(self, broker: int, timeout: float = SLOW) -> bool:
        """Fence the registration that the image has. Returns False if it is gone already."""
        try:
            epoch = self._image.brokers[broker].epoch
            return self._controllers.heartbeat(broker, epoch, True, timeout)
        except Declined as error:
            if error.code != STALE_EPOCH:
                raise
        return False

    # --- deregister and rescue ---

    def deregister(
        self, broker: int, address: str, began: float, deadline: float
    ) -> tuple[bool, str]:
        for _ in turns(deadline - time.monotonic(), 0.05):
            try:
                return self._deregister(broker, address, began, deadline)
            except OSError as error:
                why = str(error)
        return False, f"broker {broker} stays registered until its session ends: {why}"

    def _deregister(
        self, broker: int, address: str, began: float, deadline: float
    ) -> tuple[bool, str]:
        def left() -> float:
            return max(0.05, min(PATIENCE, deadline - time.monotonic()))

        found = self._read(left()).brokers.get(broker)
        if found is None or found.fenced:
            return True, f"broker {broker} has no session, nothing to do"
        if address not in found.endpoints.values():
            there = ", ".join(found.endpoints.values())
            return False, f"left broker {broker} registered: it is {there}, this one was {address}"
        # Asked after the epoch was read, so a refusal is about that very process.
        if reason := deregister.may_live(address):
            return False, f"left broker {broker} registered: {reason}"
        if not self._fence(broker, left()):
            raise ConnectionError("it was shutting down, or its registration changed")
        return True, f"deregistered broker {broker} ({time.time() - began:.2f} s)"

    def choose(self, topic: str, number: int, broker: int, held: bool) -> int | None:
        """Leave a note. The broker's gate lets it start by that, and its guardian elects it."""
        with _asking():
            image, name = self._read(SLOW), f"{topic}-{number}"
            if (partition := election.named(image, name)) is None:
                raise Unknown(f"there is no partition {name} any more")
            if partition.leader != NO_LEADER and not image.off(partition.leader):
                return partition.leader
            if not partition.isr:
                raise Unknown(
                    f"{name} has an empty ISR, since eligible.leader.replicas.version is raised: "
                    "see the runbook's unsupported-feature"
                )
            if not held and broker not in _live(image):
                return broker
            note = {notes.RESCUED + name: f"{broker} {partition.leader_epoch}"}
            self._controllers.alter_configs({CLUSTER: note}, SLOW)
        return None


def _live(image: Image) -> dict[int, str]:
    """The brokers that have a session, each with its first listener: the one among brokers."""
    return {n: next(iter(b.endpoints.values())) for n, b in image.brokers.items() if not b.fenced}


def _accepts(address: str, timeout: float) -> bool:
    """Whether "host:port" accepts a connection or refuses it. Raises OSError if it does neither."""
    try:
        clients.connection(address, timeout).close()
    except ConnectionRefusedError:
        return False
    return True


@contextmanager
def _asking() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise Unknown(str(error)) from error
