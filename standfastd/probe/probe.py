"""Health-check this host's servers over their own protocols, and kill one that hangs.

Every interval it queries each server (ZooKeeper: srvr; a controller: DescribeQuorum; a broker:
Metadata), and writes and fsyncs a few bytes in its data directories. A server that does not respond
for 12 s gets SIGKILL (a hung process ignores SIGTERM), unless the cluster cannot spare it; systemd
restarts it. The probe also kills a broker whose replicas are stuck or that has lost its
registration, a migrating controller that no longer writes to ZooKeeper, and a server that is
stuck after its clock was set back.

In the background it reads the broker's segments, and has a damaged replica refetched. It also
repairs the topics that applications create unsafely.

It raises alarms for units that keep crashing, disks, the clock and unreachable servers, and
publishes all that it sees as metrics. One host's probe deletes old records, as retention.toml says.
"""

from __future__ import annotations

import json
import os
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from standfast import textfile
from standfast.common.servers import questions
from standfast.errors import UserError
from standfast.supervision import Stop, Watchdog, alarm, notify, over, say
from standfastd.on_disk.layout import RUN
from standfastd.probe import process
from standfastd.probe.asker import Asker, disk
from standfastd.probe.checks import by_mode, is_stuck
from standfastd.probe.cluster_seen import Cluster
from standfastd.probe.decide import PATIENCE, Action, History, Process, decide
from standfastd.probe.deleting import Deleting
from standfastd.probe.machine_figures import Machine, is_request_queue_full
from standfastd.probe.restarts import Rounds
from standfastd.probe.space import Space
from standfastd.probe.topic_usage import TopicUsage
from standfastd.probe.turns import Turns
from standfastd.retention.rule import Policy
from standfastd.servers import local, voters

if TYPE_CHECKING:
    import argparse

    from standfastd.servers.local import Host, Server

# How long a server may take for one answer, in seconds, before it is asked anew: long, because a
# slow answer is an answer.
ANSWER = 10.0
PEER = 3.0  # for a peer's answer, which is only asked for before a server is ended

# As process.of_unit.
ProcessOf = Callable[[str], tuple[Process | None, bool] | None]


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("config", type=Path, metavar="probe.toml")
    parser.add_argument(
        "--state",
        type=Path,
        default=RUN / "probe/state.json",
        metavar="FILE",
        help="where to write its state (default: %(default)s)",
    )


def run(args: argparse.Namespace) -> int:
    """Watch until SIGTERM."""
    host = local.read(args.config)
    stop = Stop().install()
    threading.excepthook = partial(fatal, stop)
    try:
        args.state.parent.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise UserError("--state", f"{args.state}: {error.strerror}") from error
    beside = args.config.with_name("retention.toml")  # a witness has none
    policy = textfile.read(beside, Policy) if beside.exists() else None
    watch(host, args.state, stop, process.of_unit, policy=policy)
    return 0


class Watch:
    """One server of this host: what was seen of it, and what follows from that."""

    def __init__(
        self,
        server: Server,
        interval: float,
        process_of: ProcessOf,
        patience: float,
        ready: Process | None,
    ) -> None:
        self.server = server
        self._process_of = process_of
        self._patience = patience
        voter = voters.BY_KIND.get(server.kind)
        question = f"{voter.REQUEST} to" if voter else "Metadata from"
        self._asker = Asker(
            f"{question} {server.address}",
            lambda: _serves(server, server.address, ANSWER),
            interval,
            errors_count=True,
        )
        self._disks = [
            Asker(f"a write to {at}", disk(at), interval, errors_count=False)
            for at in server.directories
        ]
        self._hung = False  # an alarm told of it
        self._known_ready = ready  # the process that an earlier probe saw serving
        self.history = History(server.kind, None, False, False, time.monotonic())
        self.action = Action("wait", "down", "not checked yet")

    def threads(self) -> list[Turns]:
        """Return the threads that ask the server and its disks."""
        return [self._asker, *self._disks]

    def woke(self, now: float) -> None:
        """Note that the probe itself stood still: earlier silence says nothing of the server."""
        self.history = replace(self.history, since=now)

    def look(self, now: float) -> None:
        """Look, ask the peers if need be, and end the server if it hangs."""
        before, kind = self.action, self.server.kind
        self._observe(now)
        self.action = decide(self.history, None, now, self._patience)
        if self.action.do == "ask":
            peers, agent = _peers(self.server), self.server.agent
            full = kind == "kafka" and bool(agent) and is_request_queue_full(agent)
            # Asking took a while: the server must still be silent, and the same process.
            self._observe(time.monotonic())
            self.action = decide(self.history, peers, time.monotonic(), self._patience, full)
        if self.action.do == "kill" and self.history.process is not None:
            done = process.end(self.history.process)
            alarm(f"hang-{kind}", f"{self.server.unit} is hung ({self.action.reason}): {done}")
            self._hung = True
            self.history = replace(self.history, ended=True)
        elif self.action.verdict != before.verdict:
            if self.action.verdict == "held":
                alarm(f"hang-{kind}", f"{self.server.unit}: {self.action.reason}")
                self._hung = True
            elif self.action.verdict == "answers" and self._hung:
                over(f"hang-{kind}", f"{self.server.unit} is responding again")
                self._hung = False
            else:
                level = 4 if self.action.verdict in ("silent", "ended") else 6
                say(f"probe: {self.server.unit}: {self.action.reason}", level)

    def _observe(self, now: float) -> None:
        old = self.history
        sights = tuple(asker.sight() for asker in (self._asker, *self._disks))
        main, active = old.process, old.active
        silent = any(now - (sight.silent_since or now) > 1.0 for sight in sights)
        # While all is well systemd need not be asked.
        if silent or not active or main is None or process.start_of(main.pid) != main.start:
            # If systemd does not answer, count the unit as not active for now.
            main, active = self._process_of(self.server.unit) or (main, False)
        if main != old.process:
            ready = main is not None and main == self._known_ready
            old = History(old.kind, main, active, ready, now)
        served = self._asker.served()
        # An older answer may have come from the previous process.
        ready = old.ready or (main is not None and served is not None and served > old.since)
        self.history = replace(old, active=active, ready=ready, sights=sights)

    def disks(self, now: float) -> list[str]:
        """Return what is wrong with the disks that hold the server's data."""
        return [trouble for asker in self._disks if (trouble := asker.trouble(now))]

    def ready(self) -> Process | None:
        """The server's process, where it is active, has served, and is not silent."""
        seen, well = self.history, self.action.verdict == "answers"
        return seen.process if seen.active and seen.ready and well else None

    def running(self) -> tuple[Process | None, bool]:
        """The server's process while its unit is active, and whether that process has served."""
        seen = self.history
        return (seen.process if seen.active and not seen.ended else None), seen.ready

    def state(self, now: float) -> dict[str, Any]:
        """Return the server's state as JSON, for people and status tools; times in Unix seconds."""
        main, served = self.history.process, self._asker.served()
        return {
            "unit": self.server.unit,
            "address": self.server.address,
            "pid": main.pid if main else None,
            "start": main.start if main else None,
            "ready": self.history.ready,
            "served": None if served is None else round(time.time() - (now - served), 3),
            "verdict": self.action.verdict,
            "reason": self.action.reason,
        }


def watch(
    host: Host, path: Path, stop: Stop, process_of: ProcessOf, patience: float = PATIENCE,
    policy: Policy | None = None,
) -> None:  # fmt: skip
    """Look at the host's servers every interval until `stop`; what is seen goes to `path`."""
    known = _known_ready(path)
    watches = [
        Watch(server, host.interval, process_of, patience, known.get(server.kind))
        for server in host.servers.values()
    ]
    threads = [thread for one in watches for thread in one.threads()]
    space = Space(host, path.with_name("growth.json")) if "kafka" in host.servers else None

    def disks() -> list[str]:
        found = [trouble for one in watches for trouble in one.disks(time.monotonic())]
        return [space.warning, *found] if space and space.warning else found

    checks = by_mode(host, watches)
    cluster = Cluster(host, disks, lambda: space.held if space else None, lambda: is_stuck(checks))
    threads += [
        Rounds(host.units),
        Machine(host),
        cluster,
        *([space] if space else []),
        *([Deleting(host, policy)] if policy else []),
        *([TopicUsage(host, policy, cluster.is_first_broker)] if policy else []),
        *checks,
    ]
    for thread in threads:
        thread.start()
    watchdog = Watchdog()
    last = time.monotonic()
    while not stop:
        now = time.monotonic()
        if now - last > 2 * host.interval:
            say(f"probe: was itself stalled for {now - last:.0f} s; resetting its timers", 4)
            for one in watches:
                one.woke(now)
        for one in watches:
            one.look(time.monotonic())
        last = time.monotonic()
        _write(path, host, watches)
        watchdog.ready()
        status = "; ".join(f"{one.server.kind}: {one.action.reason}" for one in watches)
        notify(f"WATCHDOG=1\nSTATUS={status}")
        stop.wait(max(0.1, now + host.interval - time.monotonic()), watchdog, status)
    for thread in threads:
        thread.end()


def _serves(server: Server, address: str, timeout: float) -> bool:
    if voter := voters.BY_KIND.get(server.kind):
        return voter.joined(address, timeout)
    questions.kafka_metadata(address, timeout)
    return True


def _peers(server: Server) -> dict[str, bool]:
    peers = {address: address for address in server.peers}
    if voter := voters.BY_KIND.get(server.kind):
        modes = voter.modes(peers, PEER)
        return {address: bool(modes.get(address)) for address in peers}
    return dict.fromkeys(peers, False) | questions.each(partial(_serves, server), peers, PEER)


def _known_ready(path: Path) -> dict[str, Process]:
    """Return the processes that the previous probe saw serving, by kind of server."""
    try:
        servers = json.loads(path.read_text(encoding="utf-8"))["servers"]
        return {
            kind: Process(int(state["pid"]), int(state["start"]))
            for kind, state in servers.items()
            if state["ready"]
        }
    except (OSError, ValueError, KeyError, TypeError, AttributeError):
        return {}  # no file, or a torn one: a server must serve again before it may be ended


def _write(path: Path, host: Host, watches: list[Watch]) -> None:
    now = time.monotonic()
    servers = {one.server.kind: one.state(now) for one in watches}
    state = {"host": host.name, "written": round(time.time(), 3), "servers": servers}
    try:
        textfile.write(path, json.dumps(state, indent=1) + "\n")
    except OSError as error:
        say(f"probe: {path}: {error.strerror}", 4)


def fatal(stop: Stop, what: threading.ExceptHookArgs) -> None:
    """A thread has failed: raise an alarm and end, unless the probe is ending anyway."""
    if stop:  # at exit, Python refuses the threads of a look that is under way
        return
    # A dead asker would look like a silent server: better no probe than a wrong one.
    name = what.thread.name if what.thread else "?"
    alarm("probe", f"the probe is restarting: {name} failed: {what.exc_value!r}")
    os._exit(1)
