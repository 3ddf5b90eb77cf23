"""`standfastctl status`: how a cluster is, on one screen, and what to do next. Changes nothing.

With --json one object (with --watch one a line, every time):

    cluster     its name
    at          when it was looked at, Unix seconds
    state       full | degraded | last stand | down
    unknown     true: no fault was seen, but not everything could be asked; state is degraded
    headline    the verdict as a sentence
    next        the next thing to do, "" where there is nothing
    causes      [{what, do, state}], the most urgent first; state is what it makes of the cluster
    hosts       {name: {address, unasked, zookeeper, voter, broker, registered, controller, leads,
                        in_sync, hosted, disk: {size, free, bytes_per_day, rate, days_left},
                        processes: {service: {unit, state, uptime, restarts, stale,
                                              said}}}}
    groups      {name: {records, seconds, partitions, complaint, dead_letters, never_committed,
                        late: [{topic, partition, offset, host, since, records, stuck}]}}
    producers   {name: {address, unasked, up, relay: as a process,
                        spools: {topic: {feed, acknowledged, waiting, seconds, bytes, max_bytes,
                                         fill, set_aside, damaged}}}}
    offsite     {seconds, by, said}: the off-site copy's age and shipper; null without a copy
    retention   {host, at, holds: [{holder, why, topics, records, bytes, seconds}], disk_days,
                 trouble}: who keeps records beyond their retention; null before the first report
    controls    {consumer: {paused_by, paused_at, rejected, back_to, rolled_back_by, rolled_back_at,
                            complaint}}: its pause, and its rolled-back versions
    applications {group: its unread records}
    last_roll   {roll, at, by, event, sentence, over}
    due         [{host, service, kind, why}]: what a roll has to do; null where nobody knows
    not_staged  [{host, service}]: what a deploy has to stage; null as above
    unrendered  why nobody knows, ""

cluster/status/overview.py, late.py and producers.py say what each key means; null is what could not
be seen. Sizes are bytes, times seconds.
"""

from __future__ import annotations

import json
import time
from collections.abc import Mapping, Sequence
from dataclasses import asdict, replace
from typing import Any, NoReturn

from rich.console import Console
from rich.live import Live

from standfast.deadlines import LONGEST
from standfastctl import connect, tasks
from standfastctl.archives.errors import BuildError
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.roll.due import due, not_staged
from standfastctl.cluster.status.overview import overview
from standfastctl.cluster.status.producers import Producers, views, with_machines, with_producers
from standfastctl.cluster.status.stored import suspects
from standfastctl.cluster.status.verdict import verdict
from standfastctl.errors import UsageError, ending
from standfastctl.queries import ask, stalled
from standfastctl.queries.producers import begin
from standfastctl.tasks.status.screen import Status, screen

EVERY = 2.0  # seconds from one look to the next
Sets = Mapping[str, Sequence[FileSet]]


def main(as_json: bool, watch: bool, wait: float = LONGEST) -> int:
    """Show the status. Return the exit code: 0 full, 1 anything else, 130 Ctrl-C."""
    if wait <= 0:
        raise UsageError("--wait must be a number of seconds above 0")
    cluster = connect.begin("status of", may_be_new=True)
    sets, why = rendered(cluster)
    if watch:
        _watch(cluster, sets, why, as_json, wait)
    status = look(cluster, sets, why, wait)
    code = 0 if status.verdict.state == "full" else 1
    with ending("status", closed=code):
        if as_json:
            print(json.dumps(as_object(status), indent=1))
        else:
            show(tasks.console(), status)
    return code


def show(console: Console, status: Status) -> None:
    """Print the screen; without a terminal, no spaces at the ends of lines."""
    if console.is_terminal:
        console.print(screen(status, console.width))
        return
    with console.capture() as drawn:
        console.print(screen(status, console.width))
    print("\n".join(line.rstrip() for line in drawn.get().splitlines()), flush=True)


def rendered(cluster: Cluster) -> tuple[Sets, str]:
    """Return the rendered sets and "". If rendering fails here, return stand-in sets that only name
    each host's units, and the error's sentence.
    """
    try:
        # In an outage no download may delay it.
        return tasks.render(cluster, build=False, producers=True), ""
    except (BuildError, OSError) as error:
        bare = {
            name: [
                FileSet(service, unit, "root", {unit: ""})
                for service, unit in cluster.units(name).items()
            ]
            for name in cluster.scraped
        }
        return bare, str(error)


def look(cluster: Cluster, sets: Sets, unrendered: str, wait: float = LONGEST) -> Status:
    """Take a snapshot of the cluster, in `wait` seconds at most, and judge it."""
    producers = begin(cluster, sets, wait)
    nodes = {name: of for name, of in sets.items() if name not in cluster.producers}
    seen = snapshot(ask.everything(cluster, nodes, seconds=wait))
    found = judged(cluster, sets, unrendered, seen, relays := producers())
    # In an outage the consumers stand still for a known reason, and the answer must not wait.
    if found.verdict.state != "degraded" or time.time() + stalled.SECONDS > seen.at + wait:
        return found
    if still := stalled.stalled(cluster, suspects(cluster, seen), seen.by):
        return judged(cluster, sets, unrendered, replace(seen, stalled=frozenset(still)), relays)
    return found


def judged(
    cluster: Cluster,
    sets: Sets,
    unrendered: str,
    seen: Snapshot,
    producers: Producers | None = None,
) -> Status:
    """Judge a snapshot of the cluster, and then the `producers` that were asked."""
    producers = producers or {}
    steps = {} if unrendered else due(cluster, sets, seen)
    missing = {} if unrendered else not_staged(sets, seen)
    theirs = {name: of for name, of in sets.items() if name in producers and not unrendered}
    unstaged = not_staged(theirs, with_machines(seen, producers))
    found = verdict(cluster, seen, steps, missing)
    return Status(
        cluster,
        seen.at,
        with_producers(found, cluster, seen, producers, unstaged),
        overview(cluster, seen, steps),
        steps,
        missing | unstaged,
        unrendered,
        views(cluster, producers),
    )


def as_object(status: Status) -> dict[str, Any]:
    """What --json prints."""
    steps = [
        {"host": s.host, "service": s.service, "kind": s.kind, "why": list(s.why)}
        for s in status.steps.values()
    ]
    missing = [{"host": host, "service": service} for host, service in status.missing]
    return {
        "cluster": status.cluster.name,
        "at": status.at,
        "state": status.verdict.state,
        "unknown": status.verdict.unknown,
        "headline": status.verdict.headline,
        "next": status.verdict.next,
        "causes": [asdict(cause) for cause in status.verdict.causes],
        **asdict(status.overview),
        "producers": {name: asdict(view) for name, view in status.producers.items()},
        "due": None if status.unrendered else steps,
        "not_staged": None if status.unrendered else missing,
        "unrendered": status.unrendered,
    }


def _watch(cluster: Cluster, sets: Sets, why: str, as_json: bool, wait: float) -> NoReturn:
    """Look again and again, until Ctrl-C."""
    console = tasks.console()
    live = (
        Live(console=console, auto_refresh=False) if console.is_terminal and not as_json else None
    )
    try:
        if live:
            live.start()
        while True:
            began = time.monotonic()
            status = look(cluster, sets, why, wait)
            if live:
                live.update(screen(status, console.width), refresh=True)
            elif as_json:
                print(json.dumps(as_object(status)), flush=True)
            else:
                clock = time.strftime("%H:%M:%S", time.localtime(status.at))
                print(f"{clock} {status.verdict.line}", flush=True)
            time.sleep(max(0.1, EVERY - (time.monotonic() - began)))
    finally:
        if live:
            live.stop()
