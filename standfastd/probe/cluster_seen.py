"""What the probe sees of the whole cluster, every ten seconds, for
standfastd.probe.cluster_alarms to judge, and as metrics.
"""

from __future__ import annotations

import ctypes
import json
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from standfast.common.formats import topic_of
from standfast.common.metrics.text import publish, sample
from standfast.common.servers import questions
from standfast.supervision import alarm, over, say
from standfastd.on_disk.layout import ALERTS, LAST_STAND
from standfastd.probe import cluster_figures as figures
from standfastd.probe import topic_faults
from standfastd.probe.cluster_alarms import Seen, States
from standfastd.probe.turns import Turns
from standfastd.servers import reassignments, voters

if TYPE_CHECKING:
    from standfastd.servers.local import Host

EVERY = 10.0  # seconds between two looks
GROUPS = 60.0  # seconds between two questions for the consumers' positions
PEER = 3.0  # seconds for one answer
ANSWER = 10.0  # seconds for all of the consumers' positions
STANDFAST = (sys.executable, "-IS", sys.argv[0])
CONTAINER = Path("/run/systemd/container")  # exists in a container, whose clock is its host's
UNSYNCHRONISED = 0x40  # STA_UNSYNC


class Cluster(Turns):
    """Looks every ten seconds. `disks` returns what is wrong with this machine's disks, `held`
    whether producers are held back, and `stuck` whether writes wait for this machine's broker.
    """

    def __init__(
        self, host: Host, disks: Callable[[], Sequence[str]],
        held: Callable[[], bool | None] = lambda: None, stuck: Callable[[], bool] = lambda: False,
    ) -> None:  # fmt: skip
        super().__init__("the watch", EVERY)
        self._host, self._disks, self._held, self._stuck = host, disks, held, stuck
        self._states = States(told(ALERTS))
        self._waiting: Mapping[str, float | None] | None = None
        self._weak: list[str] | None = None
        self._asked = -GROUPS
        self._answer: Mapping[str, Any] = {}
        self._before: Seen | None = None

    def turn(self, now: float) -> None:
        """One look, and what is to be said after it."""
        seen = self.look()
        for word in self._states.take(seen, time.monotonic()):
            (over if word.over else alarm)(word.cause, word.sentence)

    def look(self) -> Seen:
        """Ask every server, and each minute for the consumers' lag. Publish and return the view."""
        seen = self._servers()
        for line in figures.changes(self._before or seen, seen):
            say(line, 5)
        self._before = seen
        to_end = self._states.told("late") or self._states.told("unsafe-topics")
        if not any(seen.brokers.values()) or (seen.rank() > 1 and not to_end):
            publish("stream", [])
            self._answer = {}
            return seen  # other machines ask for the lag, unless this one has an alarm to end
        if time.monotonic() - self._asked >= GROUPS:
            self._asked = time.monotonic()
            answer = asked(self._host, STANDFAST)
            self._waiting = waiting(answer)
            self._weak = topic_faults.weak(self._host.created, self._host.ids.values(), answer)
            found = [*figures.of_consumers(answer, time.time()), *figures.of_topics(answer)]
            found += figures.of_late(answer, self._answer, time.time())
            self._answer = answer
            publish("stream", [*found, *figures.of_canaries(self._canaries(seen))])
        return replace(seen, waiting=self._waiting, weak=self._weak)

    def is_first_broker(self) -> bool:
        """Whether no broker before this machine's answered at the last look, and its own did."""
        brokers = self._before.brokers if self._before else {}
        return next((name for name, answers in brokers.items() if answers), "") == self._host.name

    def _servers(self) -> Seen:
        host, quorum = self._host, voters.BY_METADATA[self._host.metadata]
        modes = quorum.modes({name: host.named(at) for name, at in host.voters.items()}, PEER)
        brokers, asked_all = _brokers(host, modes)
        partitions, controller, lowered = None, None, LAST_STAND.exists()
        if brokers:
            # The local broker knows as much as any other, and is the nearest.
            first = host.name if host.name in brokers else next(iter(brokers))
            controller = brokers[first].controller if quorum.BROKERS_CONTROL else None
            with suppress(OSError):
                partitions = questions.kafka_partitions(host.brokers[first], PEER)
        seen = Seen(
            me=host.name,
            voters={name: modes.get(name) for name in host.voters},
            brokers={name: name in brokers for name in host.brokers},
            # One broker alone is a last stand, or will be: its guardian tells of the partitions.
            partitions=partitions if len(brokers) > 1 and not lowered else None,
            min_isr=host.min_isr,
            disks=tuple(self._disks()),
            held=self._held(),
            clock=clock(),
            outgrown=outgrown(host) if host.name in brokers else None,
            title=quorum.TITLE,
            unlisted=tuple(name for name in host.ids if _unlisted(name, host.ids[name], brokers)),
        )
        rung = figures.rung(seen, partitions or {}, host.ids, lowered)
        own = {
            "probe_timestamp_seconds": time.time(),
            "cluster_state": figures.DOWN if self._stuck() else rung,
            "clock_error_seconds": seen.clock,
        }
        if not asked_all:  # a registered broker may hang: the voters' machines report the cluster
            del own["cluster_state"]
        found = [sample(name, value) for name, value in own.items() if value is not None]
        if asked_all:
            found += figures.of_servers(seen, partitions or {}, host.ids, controller)
        publish("cluster", found)
        return seen

    def _canaries(self, seen: Seen) -> list[float | None]:
        """Send the canaries, on the first machine only; return seconds by partition. None is sent
        in a last stand: a canary with a single copy would stand in the way of a rescue.
        """
        topic = self._host.canary
        count = sum(topic_of(name) == topic for name in seen.partitions or ())
        if seen.rank() or not count:
            return []
        brokers = ",".join(at for name, at in self._host.brokers.items() if seen.brokers[name])
        return _printed([*STANDFAST, "canary", brokers, topic, str(count)]) or [None] * count


def _brokers(host: Host, modes: Mapping[str, str]) -> tuple[dict[str, questions.Metadata], bool]:
    """Return the live brokers' metadata, and whether each was asked. The first two machines that
    answer raise the cluster's alarms. While two voters answer, a host without a voter therefore
    asks only its own broker, and counts the registered ones as alive.
    """
    if host.name not in host.voters and host.name in host.brokers and len(modes) >= 2:
        with suppress(OSError):
            own = questions.kafka_metadata(host.brokers[host.name], PEER)
            alive = [n for n in host.brokers if n == host.name or host.ids.get(n) in own.brokers]
            return dict.fromkeys(alive, own), False
    return questions.each(questions.kafka_metadata, host.brokers, PEER), True


def _unlisted(name: str, broker_id: int, views: Mapping[str, questions.Metadata]) -> bool:
    """Whether a broker answers, and no other one lists it. A starting broker lists nobody."""
    listed = {number for other, view in views.items() if other != name for number in view.brokers}
    return name in views and bool(listed) and broker_id not in listed


def outgrown(host: Host) -> list[str] | None:
    """Return the sizes that this host's replicas exceed; None if its broker does not say. The disk
    itself is not read: if it hangs, this thread must raise the alarm.
    """
    try:
        replicas = reassignments.disk(host.brokers[host.name]).copies if host.sizes else {}
    except OSError:
        return None
    return topic_faults.outgrown(host.sizes, replicas)


def asked(host: Host, program: Sequence[str]) -> dict[str, Any]:
    """What `standfast ask` says of brokers, consumers and topics; {} where it says nothing."""
    parts = ["brokers", "groups", "offsets", "controls", "topics"]
    wanted = {"parts": parts, "brokers": host.brokers, "groups": host.groups}
    wanted["on_each_host"] = host.on_each_host
    return _printed([*program, "ask", json.dumps(wanted), "--seconds", f"{ANSWER:.0f}"]) or {}


def _printed(command: Sequence[str]) -> Any:
    """Return a command's JSON, or None. In a subprocess, since librdkafka may abort its own."""
    try:
        return json.loads(subprocess.run(command, capture_output=True, timeout=2 * ANSWER).stdout)
    except (OSError, subprocess.TimeoutExpired, ValueError):
        return None


def waiting(answer: Mapping[str, Any]) -> dict[str, float | None] | None:
    """Return the age in seconds of each consumer's oldest unread record; None where unknown.
    A paused consumer is not late.
    """
    if "groups" not in answer:
        return None
    ages = {name: figures.lag_seconds(answer, name, time.time()) for name in answer["groups"]}
    return ages | dict.fromkeys(figures.paused(answer), 0.0)


def told(path: Path) -> list[str]:
    """The causes that the alert service knows as standing; none where it has no file yet."""
    try:
        causes = json.loads(path.read_text(encoding="utf-8"))["causes"]
        return [str(cause) for cause, known in causes.items() if not known.get("over")]
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return []


class _Timex(ctypes.Structure):
    """The beginning of adjtimex(2)'s structure, and room for the rest of it."""

    _fields_ = [
        ("modes", ctypes.c_uint),
        ("offset", ctypes.c_long),
        ("freq", ctypes.c_long),
        ("maxerror", ctypes.c_long),
        ("esterror", ctypes.c_long),
        ("status", ctypes.c_int),
        ("rest", ctypes.c_byte * 512),
    ]


def clock() -> float:
    """By how many seconds this machine's clock may be wrong, as its kernel says: the time since a
    time server was heard counts. 0 in a container.
    """
    if CONTAINER.exists():
        return 0.0
    of = _Timex()
    if ctypes.CDLL(None).adjtimex(ctypes.byref(of)) < 0 or of.status & UNSYNCHRONISED:
        return float("inf")
    return float(of.maxerror) / 1e6
