"""What faults are done to: a cluster on its lab under a load, and the record of what befell it."""

from __future__ import annotations

import json
import shlex
import threading
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from drills.lab import badsector, clock, memory
from standfastctl import connect
from standfastctl.cluster.files.layout import BIN, UNITS
from standfastctl.cluster.model import Cluster
from standfastctl.demo import hosts, power
from standfastctl.demo.outside import outside
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG, NotYet, Overdue, now, wait_until
from standfastctl.lab.machine import Lab, LabError

ILL = (Overdue, LabError, OSError)  # the errors of a fault that does not heal in time
BALLAST = "/var/lib/ballast"
DROPIN = "drill.conf"
# The database's unit, of whichever release: for a shell on its host.
DATABASE = "postgresql@$(ls /usr/lib/postgresql | tail -n 1)-main.service"


@dataclass
class Entry:
    """One fault, as faults.jsonl has it: times in Unix ms, lengths of time in seconds."""

    kind: str
    rung: str
    targets: list[str]
    unit: str = ""
    aimed: list[str] = field(default_factory=list)
    at: int = 0
    until: int = 0
    pause: float = 0.0
    slowest: float = 0.0
    stored: dict[str, float] = field(default_factory=dict)
    note: str = ""
    error: str = ""
    since_sshd: float | None = None

    def say(self, words: str) -> None:
        """Add to the note."""
        self.note = f"{self.note}; {words}" if self.note else words


class Ground:
    """The lab, the load and the list of faults. Faults may be done from several threads."""

    def __init__(self, cluster: Cluster, lab: Lab, stream: Stream, file: Path, say: Any) -> None:
        """`say` is called with each finished Entry, after the entry was appended to `file`."""
        self.cluster, self.lab, self.stream = cluster, lab, stream
        self.voters = stream.seen.voters
        self.entries: list[Entry] = []
        self._units: dict[str, list[str]] = {}
        self._file, self._say, self._lock = file, say, threading.Lock()
        file.touch()

    # --- the record ---

    @contextmanager
    def fault(
        self, kind: str, rung: str, targets: Sequence[str], unit: str = ""
    ) -> Iterator[Entry]:
        """Record the block as one fault, the wait for recovery included. Yields its Entry.

        The entry is noted however the block ends. An error of ILL goes into its `error`, and is
        raised on. The pause comes from the ledger, unless the block measured it.
        """
        entry = Entry(kind, rung, list(targets), unit, at=now())
        try:
            yield entry
        except ILL as error:
            entry.error = str(error)[:2000]
            raise
        except KeyboardInterrupt:
            entry.say("interrupted")
            raise
        finally:
            entry.until = entry.until or now()
            self._measure(entry)
            with self._lock:
                self.entries.append(entry)
                with self._file.open("a") as file:
                    file.write(json.dumps(asdict(entry)) + "\n")
            self._say(entry)

    def _measure(self, entry: Entry) -> None:
        history = self.stream.history
        self.stream.look()
        entry.pause = entry.pause or history.pause(entry.at, entry.until).worst
        entry.slowest = history.slowest_between(entry.at, entry.until)
        entry.pause, entry.slowest = round(entry.pause, 3), round(entry.slowest, 3)

    def rewrite(self) -> None:
        """Write the file of faults anew, with what was added to the entries since."""
        text = "".join(json.dumps(asdict(entry)) + "\n" for entry in self.entries)
        self._file.write_text(text)

    # --- what is known ---

    def aims(self) -> dict[str, str]:
        """Return the machines that are controller, voters' leader and coordinator now, by role."""
        found: dict[str, str] = {}
        for name, ask in {
            "controller": self.stream.seen.controller,
            self.voters.leading: self.voters.leader,
            "coordinator": lambda: self.coordinator(next(iter(self.stream.collectors))),
        }.items():
            try:
                found[name] = ask()
            except OSError:
                continue
        return {name: host for name, host in found.items() if host}

    def aimed(self, targets: Iterable[str]) -> list[str]:
        """Return the targets' roles just now, as `aims` names them."""
        targets = set(targets)
        return [aim for aim, host in self.aims().items() if host in targets]

    def coordinator(self, consumer: str) -> str:
        """The host that coordinates a consumer's group; with SQLite, the first host's group."""
        group = next(iter(self.cluster.groups_of(consumer).values()))
        return self.stream.seen.coordinator(group)

    # --- waits: one sentence each, and a deadline ---

    def in_sync(self, seconds: float = LONG) -> None:
        """Wait until every broker is there and every replica in sync, whoever leads."""
        self.stream.in_sync(seconds)

    def min_isr(self, seconds: float = LONG) -> None:
        """Wait until no guardian's last stand is in force any more."""
        self.stream.restored(seconds)

    def flows(self, seconds: float = LONG) -> None:
        """Wait until every partition acknowledges again."""
        self.stream.flows(seconds)

    def running(self, seconds: float = LONG) -> None:
        """Wait until every service of every machine is active."""

        def of(host: str) -> list[str]:
            wanted = self.services(host)
            return [
                n
                for n, unit in hosts.units(self.cluster, host, wanted).items()
                if unit.state != "active"
            ]

        def look() -> bool:
            answers = connect.each(self.cluster.nodes, of)
            ill = {host: found for host, found in answers.items() if found}
            if ill:
                raise NotYet("; ".join(f"{host}: {found}" for host, found in ill.items()))
            return True

        wait_until(look, seconds, "every service to be active", every=1)

    def services(self, host: str) -> list[str]:
        """The units of a machine that are installed there."""
        if host not in self._units:
            names = list(self.cluster.units(host).values())
            found = self.run(host, f"systemctl list-unit-files --no-legend {' '.join(names)}; true")
            installed = {line.split()[0] for line in found.splitlines() if line.split()}
            self._units[host] = [name for name in names if name in installed]
        return self._units[host]

    # --- what is done to machines ---

    def kill(self, *names: str) -> None:
        """Hosts die silently, at once."""
        with outside():
            self.lab.kill(*names)

    def cut(self, *names: str) -> None:
        """The power of hosts is cut, at once."""
        with outside():
            self.lab.cut(*names)

    def boot(self, names: Iterable[str], entry: Entry | None = None, wait: bool = True) -> int:
        """Switch hosts on. Returns when (Unix ms) sshd answered on the last one (drills.power)."""
        return power.boot(self.lab, names, entry.say if entry else lambda _: None, wait)

    def run(self, host: str, script: str, seconds: float = 30) -> str:
        """Run a shell script on a host, as root, and return its output. Raises OSError."""
        linked = f"PATH={BIN}:$PATH; {script}"
        return connect.run(self.cluster, host, f"sh -c {shlex.quote(linked)}", seconds)

    # --- what is put back ---

    def heal(self) -> list[str]:
        """Undo whatever the faults left. Returns a sentence for each thing that stayed."""
        problems: list[str] = []

        def attempt(what: str, work: Any) -> None:
            try:
                work()
            except ILL as error:
                problems.append(f"{what}: {error}")

        attempt("boot", lambda: self.boot(self.cluster.machines))
        answers = connect.each(self.cluster.machines, self._sweep)
        problems += [f"sweep {h}: {a}" for h, a in answers.items() if isinstance(a, OSError)]
        return problems

    def _sweep(self, host: str) -> None:
        """Remove a host's firewall rules, ballast and drop-ins; continue and start its units."""
        memory.unlimited(self.lab, host)
        if not self.lab.plan.machine(host).guest:
            clock.shift(self.lab.plan, host, 0)
        units = self.services(host) if host in self.cluster.nodes else []
        names = DATABASE if host in self.cluster.databases else shlex.join(units)
        self.run(
            host,
            f"nft delete table inet drill 2>/dev/null; rm -f {BALLAST} {BALLAST}-2; "
            f"{badsector.GONE}; "
            "systemctl stop drill-hungry 2>/dev/null; "
            f"found=$(ls -d /run/systemd/system/*.d/{DROPIN} {UNITS}/*.d/{DROPIN} 2>/dev/null); "
            '[ -z "$found" ] || { rm -f $found; systemctl daemon-reload; }; '
            f"systemctl kill --signal=CONT {names} 2>/dev/null; "
            f"systemctl start {names}; true",
            120,
        )
