"""`standfastctl preflight`: are the machines fit to be deployed on? Changes nothing.

Exit 0: they are, 1: something is in the way, 2: wrong usage. Safe on a cluster that runs.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from standfastctl import connect, request, tasks
from standfastctl.archives.errors import BuildError
from standfastctl.cluster.files.render import Artifact, Artifacts, file_sets
from standfastctl.cluster.health import machines as machine_health
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.inventory.environments import keep_apart
from standfastctl.cluster.model import Cluster, PostgresqlSink
from standfastctl.cluster.observed.seen import ClockSeen
from standfastctl.cluster.plan import occupied
from standfastctl.cluster.preflight import preflight, reach, software
from standfastctl.cluster.preflight.preflight import CHECKS, Seen
from standfastctl.cluster.system.system import System
from standfastctl.cluster.words import listed
from standfastctl.errors import UsageError, ending
from standfastctl.queries.system import system
from standfastctl.verify import ground, machines, sshd
from standfastctl.verify.outcome import UNASKED, UNSETTABLE, told, unset
from standfastctl.verify.table import FAILED, NOTED, PASSED, UNSET, Result, show

# No archive need be built for a look: which files there will be is what counts.
UNBUILT = Artifacts(
    *(Artifact(f"/opt/{name}") for name in ("kafka", "zookeeper", "host", "agent", "crypto"))
)
GROUPS = ("ssh", "machine", "there", "network", "noted")


class Preflight:
    """Asks the machines, one thing after the other, each of all at once.

    `results` are the cells of the table. `lost` says why a machine cannot be asked any more.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.machines = cluster.there(cluster.managed)
        self.sets = {name: file_sets(cluster, v, UNBUILT) for name, v in self.machines.items()}
        self.results: list[Result] = []
        self.lost: dict[str, OSError] = {}
        self.seen: dict[str, Seen] = {}
        self.ssh()
        self.look(self.programs())
        self.checks()
        self.controller()
        self.network()
        self.results.sort(key=lambda result: GROUPS.index(result.group))

    @property
    def nodes(self) -> dict[str, Seen]:
        """The hosts and witnesses that were seen."""
        return {name: seen for name, seen in self.seen.items() if name in self.cluster.nodes}

    def cell(self, group: str, check: str, name: str, found: Iterable[Finding] | OSError) -> None:
        """Add a cell: what was found, or why nothing could be."""
        if isinstance(found, OSError):
            outcome, text = FAILED, f"{UNASKED}{name}: {found}"
        elif not (found := list(found)):
            outcome, text = PASSED, ""
        elif group == "noted":
            outcome, text = NOTED, unset(found)
        elif wrong := [finding for finding in found if finding.settable]:
            outcome, text = FAILED, told(wrong)
        else:
            outcome, text = UNSET, UNSETTABLE + unset(found)
        self.results.append(Result(group, check, name, outcome, text))

    def ssh(self) -> None:
        """Is there a way in?"""
        of, user = self.machines, partial(connect.user, self.cluster)
        # What `true` prints is a greeting, and would stand in every answer.
        printed = connect.each(
            of, lambda name: machines.run(self.cluster, of[name], "true", sudo=False)
        )
        for name, said in printed.items():
            if isinstance(said, OSError):
                self.lost[name] = OSError("not reached")
                self.cell("ssh", "a session", name, [reach.no_session(user(name), of[name], said)])
                continue
            self.cell("ssh", "a session", name, [])
            self.cell("ssh", "nothing printed but answers", name, reach.silent(said))
            self.cell(
                "noted",
                "ssh to its address",
                name,
                reach.way(of[name], *connect.way(self.cluster, name)),
            )
        there = [name for name in of if name not in self.lost]
        for name, tried in connect.each(there, partial(sshd.findings, self.cluster)).items():
            lost = isinstance(tried, OSError)
            found = (
                tried
                if isinstance(tried, list)
                else [reach.no_session(user(name), of[name], tried)]
            )
            self.cell("ssh", "a session of pyinfra's and fabric's", name, found)
            if lost:
                self.lost[name] = OSError("not reached by pyinfra and fabric")
        there = [name for name in there if name not in self.lost]
        for name, root in connect.each(
            there, lambda name: machines.run(self.cluster, of[name], "true")
        ).items():
            refused = isinstance(root, OSError)
            self.cell("ssh", "sudo", name, [reach.no_sudo(user(name), root)] if refused else [])
            if refused:
                self.lost[name] = OSError("no sudo")

    def programs(self) -> dict[str, System]:
        """Judge each machine's programs, which needs no Python there. Returns what was found."""
        there = [name for name in self.machines if name not in self.lost]
        probed = connect.each(there, partial(system, self.cluster))
        self.lost |= {name: why for name, why in probed.items() if isinstance(why, OSError)}
        found = {name: of for name, of in probed.items() if isinstance(of, System)}
        for name in self.machines:
            missing = self.lost.get(name) or software.missing(self.cluster, name, found[name])
            self.cell("machine", "systemd, Python, Java and tools", name, missing)
        for name, of in found.items():
            coming = software.by_apt(self.cluster, name, of)
            self.cell("noted", "no package to install", name, coming)
            own = software.unpackaged(self.cluster, name, of)
            self.cell("noted", "the system's own programs", name, own)
        return found

    def look(self, systems: Mapping[str, System]) -> None:
        """Look at each machine from the inside."""

        def one(name: str) -> Seen:
            python = software.python(systems[name])
            return ground.look(self.cluster, self.machines[name], self.sets[name], python)

        looks = connect.each(systems, one)
        self.lost |= {name: look for name, look in looks.items() if isinstance(look, OSError)}
        seen = {name: look for name, look in looks.items() if isinstance(look, Seen)}
        nodes = {name: look.machine for name, look in seen.items()}
        refused = occupied.refusals(self.cluster, self.sets, nodes)
        running = any(machine.set_of("kafka").installed for machine in nodes.values())
        for name, look in seen.items():
            mine = tuple(refusal for refusal in refused if name in refusal.hosts)
            self.seen[name] = replace(look, refusals=mine, running=running)

    def checks(self) -> None:
        """Judge what was seen."""
        of = self.machines
        on: dict[str, Iterable[str]] = {
            "all": of,
            "walled": self.cluster.there(self.cluster.walled),
            "nodes": self.cluster.present,
            "producers": self.cluster.there(self.cluster.producers),
            "hosts": self.cluster.there(self.cluster.hosts),
        }
        for check in CHECKS:
            for name in on[check.on]:
                lost = self.lost.get(name)
                found = lost or check.judge(self.cluster, of[name], self.seen[name])
                self.cell(check.group, check.label, name, found)
        clocks = connect.each(self.nodes, lambda name: machines.clock(self.cluster, of[name]))
        known = {name: clock for name, clock in clocks.items() if isinstance(clock, ClockSeen)}
        lost_clocks = {n: why for n, why in self.lost.items() if n in self.cluster.nodes}
        for name, clock in {**clocks, **lost_clocks}.items():
            found = clock if isinstance(clock, OSError) else machine_health.clock(name, known)
            self.cell("machine", "clock within 0.5 s", name, found)

    def controller(self) -> None:
        """Where all runs already: would this controller deploy the same?"""
        there = {n: s.machine for n, s in self.seen.items() if s.machine.set_of("base").installed}
        label = "the files that this controller has"
        try:
            sets = tasks.render(self.cluster, producers=True) if there else {}
        except BuildError as error:
            found = [Finding("archives", "built here", str(error), "standfastctl plan builds them")]
            self.cell("noted", label, "cluster", found)
            return
        for name, machine in there.items():
            if name not in self.cluster.monitors:
                self.cell("noted", label, name, preflight.same_files(sets[name], machine))

    def network(self) -> None:
        """Try the ports between the machines, and the databases."""
        cluster = self.cluster
        for name, knocks in ground.knocks(cluster, self.nodes).items():
            for label, mine in (
                ("the others reach it", False),
                ("this controller reaches it", True),
            ):
                tries = [k for k in knocks if (k.by == reach.CONTROLLER) == mine]
                self.cell("network", label, name, reach.reached(cluster.machines[name], tries))
        hosts = [name for name in cluster.hosts if name in self.seen]
        if cluster.offsite:
            from standfastctl.verify import offsite

            for cell in offsite.cells(cluster, {name: self.seen[name].python for name in hosts}):
                self.cell(*cell)
        deployed = [name for name in hosts if self.seen[name].machine.set_of("base").installed]
        disks = [self.seen[name].machine.meta_properties for name in hosts]
        cluster_ids = {disk["cluster.id"] for disk in disks if "cluster.id" in disk}
        for sink in cluster.sinks.values():
            if not isinstance(sink, PostgresqlSink):
                continue
            # A lab's own database lets a host in only when that host is deployed on.
            own = sink.host in {one.address for one in cluster.databases.values()}
            tried = connect.each(
                deployed if own else hosts, partial(ground.database, cluster, sink, cluster_ids)
            )
            for name, found in tried.items():
                if found is not None:
                    self.cell("network", f"{sink.name} takes records", name, found)


def main(argv: Sequence[str] | None = None) -> int:
    """Look at the machines that INVENTORY names. Returns the exit code."""
    parser = argparse.ArgumentParser(
        prog="python -m standfastctl.verify.preflight",
        description="Are the machines of INVENTORY fit to be deployed on? Changes nothing there.",
    )
    parser.add_argument("--json", action="store_true", help="a JSON list in place of the table")
    parser.add_argument("--request", type=request.receive, help=argparse.SUPPRESS)  # of `replace`
    with ending("preflight"):
        return run(parser.parse_args(argv).json)


def run(as_json: bool = False) -> int:
    """Check the machines, print the results, and return the exit code."""
    cluster = connect.begin("preflight of", may_be_new=True)
    keep_apart(cluster.path)
    began = time.monotonic()
    try:
        done = Preflight(cluster)
        show(done.results, cluster, time.monotonic() - began, as_json)
    except KeyboardInterrupt as error:
        error.add_note("nothing was changed")
        raise
    except BrokenPipeError:  # `make preflight | head`
        sys.stdout = None
    except OSError as error:  # a sink's password cannot be read
        raise UsageError(str(error)) from None
    there = [name for name, of in done.seen.items() if of.machine.set_of("base").installed]
    wrong = any(result.outcome == FAILED for result in done.results)
    if there:
        say = (
            f"{cluster.name} is deployed on {listed(there)} already: "
            "`standfastctl verify` checks it"
        )
    else:
        say = "fix what is marked, and run it again" if wrong else "`standfastctl deploy` may begin"
    print(f"standfast: {say}", file=sys.stderr)
    return int(wrong)


if __name__ == "__main__":
    sys.exit(main())
