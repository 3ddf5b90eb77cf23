"""`fab replace HOST`: a bare machine takes the place of one that died for good.

The new machine takes the old one's name and ids. The inventory says whether its address is new.
Each step checks whether it is due, so an interrupted command resumes when it is run again. A record
on the new machine's disk tells it from the old one; that record is removed last.
"""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
import time
from functools import partial

from rich.console import Console

import connect
import tasks
from asking import ask
from cluster.files.layout import REPLACEMENT, STATE
from cluster.health import servers as health
from cluster.model import Cluster, Host
from cluster.observed.seen import BARE, MachineSeen, Snapshot
from cluster.observed.snapshot import snapshot
from cluster.replace import decide
from cluster.roll import gates
from cluster.roll.commands import sh
from tasks.audit import audit as auditing
from tasks.audit import refill
from tasks.audit.screen import show
from tasks.deploy import deploy
from tasks.lock import Held, Lock, me
from tasks.reassign.ending import rate_of
from tasks.reassign.throttle import lift, throttled
from tasks.recovery import ensemble
from tasks.recovery.fence import switch_off
from tasks.replace import copies, host_key
from tasks.roll.dynamic import Declined, elect_preferred
from tasks.roll.roll import Roll

PYTHON = 600.0  # seconds for apt to bring Python
GONE = 30.0  # seconds for the old machine's sessions to end
SETTLES = 180.0  # seconds for leaders and consumers to be where they belong
ROLLED = 180  # seconds that a process may take to be healthy again
ALONE = "with --off you say that the old machine is switched off, and will stay so"


def main(host: str, off: bool, key: str, rate: str, yes: bool) -> int:
    """Replace a machine. Return the exit code: 0 the cluster is whole, 1 not, 2 wrong usage, 130
    Ctrl-C.
    """
    cluster, console = connect.begin("replacement in"), tasks.console()
    if host in cluster.databases:
        why = "is a database's machine, and PostgreSQL's own backup is what brings it back"
        connect.die(f"replace: {host} {why}", code=2)
    ensemble.chosen(cluster, "replace", host, cluster.nodes)
    limit = rate_of("replace", rate)
    try:
        with Lock(cluster, cluster.nodes, "a replacement") as lock:
            return Replacement(cluster, console, host, limit, lock).run(off, key, yes)
    except Held as error:
        connect.die(f"replace: {error}")
    except (OSError, Declined) as error:
        connect.die(f"replace: {error}\nnext: fab replace {host} goes on from here")
    except KeyboardInterrupt:
        connect.die(f"replace: interrupted; fab replace {host} goes on from here", code=130)


class Replacement:
    """The replacement of one machine; `rate` is in bytes a second. Methods raise OSError."""

    def __init__(
        self, cluster: Cluster, console: Console, name: str, rate: int, lock: Lock
    ) -> None:
        self.cluster, self.console, self.name, self.rate = cluster, console, name, rate
        self.lock = lock
        self.host = cluster.hosts.get(name)
        self.sets = tasks.rendered(cluster)

    def run(self, off: bool, key: str, yes: bool) -> int:
        """Replace the machine, and return the exit code as `main` does."""
        began = time.monotonic()
        seen = self.look(*(name for name in self.cluster.nodes if name != self.name))
        if refused := decide.refusal(self.cluster, self.name, seen, self.begun()):
            ensemble.refuse("replace", refused)
        host_key.take(self.cluster, self.console, self.name, key)
        self.lock.keep()
        if not self.begun():
            if self.deployed():
                self.say("Standfast runs there, and no replacement is under way")
                print("nothing to replace; next: fab status")
                return 0
            self.measure()
            self.old_is_off(off, yes)
            self.note()
        moved = self.moved(seen)
        everywhere = moved or decide.shut_out(self.sets, seen.machines)
        if self.host:
            with throttled(self.cluster, decide.copied(seen.topics, self.host), self.rate):
                self.deploy(everywhere)
                copies.fill(self.cluster, self.console, self.host)
            if left := lift(self.cluster):
                raise OSError(f"whether a limit for its copies is left is not known: {left[0]}")
        else:
            self.deploy(everywhere)
        if moved and (code := self.roll()):
            return code
        self.settle()
        code = self.sinks()
        connect.run(self.cluster, self.name, f"rm -f {REPLACEMENT}")
        self.say(f"is back, {time.monotonic() - began:.0f} s after the command began")
        return self.verify() or code

    def say(self, what: str) -> None:
        """A line about the machine."""
        self.console.print(f"{self.name}: {what}")

    # --- what is seen ---

    def look(self, *machines: str) -> Snapshot:
        """Take a snapshot of the cluster's servers, and of these machines."""
        sets = {name: self.sets[name] for name in machines}
        return snapshot(ask.everything(self.cluster, sets, disks=False))

    def machine(self) -> MachineSeen | None:
        """The new machine; None where nothing is on it yet."""
        seen = self.look(self.name)
        if (why := seen.unasked.get(self.name, "")) and why != BARE:
            raise OSError(f"{self.name}: {why}")
        return seen.machines.get(self.name)

    def begun(self) -> bool:
        """Whether a replacement is under way on the machine that answers, if one does."""
        record = sh(f"cat {REPLACEMENT} 2>/dev/null || true")
        try:
            return bool(connect.run(self.cluster, self.name, record).strip())
        except OSError:  # it is off, or its key is not known yet
            return False

    def deployed(self) -> bool:
        """Whether the machine was ever deployed on."""
        seen = self.machine()
        return bool(seen and any(here.current for here in seen.sets.values()))

    def moved(self, seen: Snapshot) -> bool:
        """Whether the others know the machine under another address."""
        return decide.unknown(self.cluster.nodes[self.name].address, self.sets, seen.machines)

    # --- before anything is there ---

    def measure(self) -> None:
        """Run the preflight, and exit if the machine is not fit for the promise."""
        self.say("is it fit for what is promised?")
        install = (
            "command -v python3 >/dev/null || { apt-get -q update && DEBIAN_FRONTEND=noninteractive"
            " apt-get -qy --no-install-recommends install python3; } >/dev/null"
        )
        connect.run(self.cluster, self.name, sh(install), PYTHON)
        command = [sys.executable, "-m", "tests.verify.preflight", "--json"]
        done = subprocess.run(command, cwd=connect.ROOT, capture_output=True, text=True)
        try:
            found = json.loads(done.stdout)
        except ValueError:
            raise OSError(f"the preflight says: {done.stderr.strip()}") from None
        wrong = [r for r in found if (r["machine"], r["outcome"]) == (self.name, "failed")]
        for result in wrong:
            self.console.print(f"{result['check']}: {result['text']}", markup=False)
        if wrong:
            connect.die(f"replace: {self.name} is not fit, and nothing was deployed there\n"
                        f"next: mend that; then fab replace {self.name}")  # fmt: skip
        section = self.cluster.hosts if self.host else self.cluster.witnesses
        sizes = connect.each(section, partial(_size, self.cluster))
        if isinstance(mine := sizes.pop(self.name), OSError):
            raise mine
        if said := decide.smaller(mine, (s for s in sizes.values() if isinstance(s, decide.Size))):
            self.console.print(f"{self.name}: {said}", style="yellow")

    def old_is_off(self, word: bool, yes: bool) -> None:
        """Make sure that the old machine is off: by its fence, or the operator's word."""
        fence = self.cluster.nodes[self.name].fence
        if fence and not word:
            self.console.print(f"{self.name}: {' '.join(fence)}", markup=False)
            question = (
                "switch the old machine off with that? (no, if it is the new one's) [yes/no] "
            )
            if not (yes or tasks.typed("replace", question, ["yes"], ALONE)):
                connect.die("replace: nothing was changed; where the old one is off: --off")
            switch_off(self.cluster, self.name, "replace")
            connect.run(self.cluster, self.name, "true")  # check that the fence spared the new one
        elif not word:
            question = f"type {self.name} if the old machine is switched off, and will stay so: "
            if not tasks.typed("replace", question, [self.name], ALONE):
                connect.die("replace: nothing was changed")

        def alive() -> str:
            return decide.lives(self.cluster, self.name, self.look())

        ensemble.until(alive, GONE, f"the old {self.name} to be gone")

    def note(self) -> None:
        """Write the record: from now on this is the new machine."""
        content = shlex.quote(json.dumps({"since": time.time(), "by": me()}))
        write = sh(f"mkdir -p {STATE}", f"echo {content} > {REPLACEMENT}", f"sync {REPLACEMENT}")
        connect.run(self.cluster, self.name, write)

    # --- what is done ---

    def deploy(self, everywhere: bool) -> None:
        """Deploy on the machine if it needs that, or on all machines with `everywhere`."""
        seen = self.machine()
        if seen and decide.provisioned(seen, self.sets[self.name]) and not everywhere:
            return
        self.say("is deployed on")
        deploy(self.cluster, only="" if everywhere else self.name)

    def roll(self) -> int:
        """Let the others learn the new address, one after the other."""
        self.say("has a new address: the others learn it by a roll")
        return Roll(self.cluster, self.sets, lambda _: True, ROLLED, self.lock).run(yes=True)

    def settle(self) -> None:
        """Wait until every process runs, and each partition has its preferred leader."""

        def lacks() -> str:
            seen = self.look(self.name)
            elect_preferred(self.cluster, seen.topics)
            machine = seen.machines.get(self.name)
            found = [
                *gates.asked(seen, self.name),
                *health.ensemble(self.cluster, seen.voters),
                *gates.brokers(self.cluster, seen),
                *health.whole(seen.topics),
                *health.preferred(seen.topics),
            ]
            units = self.cluster.units(self.name).values()
            down = [u for u in units if machine and not machine.runs(u)]
            return str(found[0]) if found else f"{down[0]} does not run" if down else ""

        ensemble.until(lacks, SETTLES, f"all to be as it was before {self.name} died")

    def sinks(self) -> int:
        """Report and refill the records lost with this host's part of each sink. Return 0 or 1."""
        if not isinstance(self.host, Host):
            return 0
        code = 0
        for name in filter(self.cluster.in_parts, self.cluster.collectors):
            found, end = auditing.audit(self.cluster, name), time.monotonic() + SETTLES
            # A group's coordinator that has just moved may not answer at once.
            while found.audits[name].unasked and time.monotonic() < end:
                found = auditing.audit(self.cluster, name)
            show(self.console, found)
            if found.audits[name].unasked:
                raise OSError(f"not every host could be asked what {name} lacks")
            if missing := found.count("missing"):
                self.say(f"{missing:,} records of {name} went with its disk; the log has them")
                code = refill.bring_all(self.cluster, self.console, found, missing, 0.0) or code
        return code

    def verify(self) -> int:
        """`make verify`; returns its exit code."""
        return subprocess.run([sys.executable, "-m", "tests.verify"], cwd=connect.ROOT).returncode


def _size(cluster: Cluster, name: str) -> decide.Size:
    """Return a machine's cores and memory. Raises OSError."""
    cores, memory = connect.run(
        cluster, name, sh("nproc", "grep MemTotal: /proc/meminfo")
    ).splitlines()
    return decide.Size(int(cores), 1024 * int(memory.split()[1]))
