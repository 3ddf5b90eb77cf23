"""The screen of `standfastctl status`."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from itertools import groupby
from math import inf
from textwrap import shorten

from rich.console import Group, RenderableType
from rich.table import Table
from rich.text import Text

from standfast.common.formats import span
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.health import relay
from standfastctl.cluster.model import AIDES, WITNESSED, Cluster
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.roll.holds import ON_HOLD
from standfastctl.cluster.settings.values import demand
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.status.overview import WRITTEN, HostView, Lag, Overview, Process
from standfastctl.cluster.status.producers import ProducerView
from standfastctl.cluster.status.verdict import Verdict
from standfastctl.cluster.words import listed

COLOURS = {"full": "green", "degraded": "yellow", "last stand": "bold red", "down": "bold red"}
BAD, DOUBT, QUIET = "bold red", "yellow", "dim"
UNKNOWN = Text("?", DOUBT)
UPTIME = "up (restarts)"
SHOWN = 8  # causes at most, so that the status fits one screen


@dataclass(frozen=True)
class Status:
    """One look at a cluster. `unrendered` says why the due steps are unknown, or is ""."""

    cluster: Cluster
    at: float
    verdict: Verdict
    overview: Overview
    steps: Mapping[tuple[str, str], Due]
    missing: Mapping[tuple[str, str], FileSet]
    unrendered: str
    producers: Mapping[str, ProducerView] = field(default_factory=dict)


def screen(status: Status, width: int) -> RenderableType:
    """Return the whole screen, in lines of at most `width` columns."""
    parts: list[RenderableType] = [_verdict(status), Text()]
    parts += _hosts(status, width)
    parts += [_producers(status.producers)] if status.producers else []
    parts += [_groups(status.overview), _footer(status)]
    return Group(*parts)


def _verdict(status: Status) -> RenderableType:
    """Draw the verdict, then the causes, each with its remedy."""
    found = status.verdict
    table = Table.grid(padding=(0, 1, 0, 0))
    table.add_column(no_wrap=True)
    table.add_column(overflow="fold")
    for do, causes in groupby(found.causes[:SHOWN], key=lambda cause: cause.do):
        for cause in causes:
            table.add_row(
                "-", Text(cause.what, DOUBT if cause.state == "full" else COLOURS[cause.state])
            )
        first = do == found.next
        if do:
            table.add_row("", Text(f"{'next' if first else 'do'}: {do}", "bold" if first else ""))
    if len(found.causes) > SHOWN:
        table.add_row("-", f"and {len(found.causes) - SHOWN} more: standfastctl status --json")
    return Group(Text(found.headline, f"bold {COLOURS[found.state]}"), table)


# --- the hosts ---

Cell = Callable[[HostView], Text]


def _hosts(status: Status, width: int) -> list[RenderableType]:
    """Draw a column for each machine, in as many stacked tables as `width` requires."""
    views, rows = status.overview.hosts, _rows(status)
    label = max(len(name) for name, _ in rows)
    wide = {
        name: max(len(name), *(cell(view).cell_len for _, cell in rows))
        for name, view in views.items()
    }
    gap = 2 if label + sum(wide.values()) + 2 * len(wide) <= width else 1
    blocks: list[list[str]] = [[]]
    for name in views:
        used = label + sum(gap + wide[n] for n in (*blocks[-1], name))
        if blocks[-1] and used > width:
            blocks.append([])
        blocks[-1].append(name)
    parts: list[RenderableType] = []
    for block in blocks:
        table = Table(box=None, padding=(0, gap, 0, 0), pad_edge=False, header_style="bold")
        table.add_column(status.cluster.name[:label], no_wrap=True, min_width=label)
        for name in block:
            table.add_column(Text(name, BAD if views[name].unasked else ""), no_wrap=True)
        for title, cell in rows:
            cells = [cell(views[name]) for name in block]
            if title == UPTIME or any(cell.plain for cell in cells):
                table.add_row(Text(title, QUIET), *cells)
        parts += [table, Text()]
    return parts


def _rows(status: Status) -> list[tuple[str, Cell]]:
    rows: list[tuple[str, Cell]] = [
        (status.cluster.quorum.title, lambda v: _voter(v) if v.voter else Text()),
        ("Kafka", _of_broker(_broker)),
        ("controller", lambda v: Text("yes" if v.controller else "")),
        ("leads", _of_broker(lambda v: _number(v.leads))),
        ("in sync", _of_broker(_in_sync)),
        ("disk days left", _of_broker(_disk)),
        (UPTIME, lambda _: Text()),
    ]
    return rows + [
        (f"  {_label(names)}", _service(status.cluster, *names)) for names in _together(status)
    ]


def _label(names: tuple[str, ...]) -> str:
    return ", ".join(names[:2]) + (f", {len(names) - 2} more" if names[2:] else "")


def _together(status: Status) -> list[tuple[str, ...]]:
    """Group the services into rows. The aides share a row if they look alike on each machine."""
    views = status.overview.hosts.values()
    said = [{_service(status.cluster, name)(view).plain for name in AIDES} - {""} for view in views]
    aides = {name: AIDES for name in AIDES if all(len(words) < 2 for words in said)}
    return list(dict.fromkeys(aides.get(name, (name,)) for name in status.cluster.services))


def _of_broker(cell: Cell) -> Cell:
    """Wrap `cell` so that it is empty for a witness."""
    return lambda view: cell(view) if view.broker else Text()


def _service(cluster: Cluster, *names: str) -> Cell:
    """Return the cell for services that share a row: their uptime and restarts."""

    def cell(view: HostView) -> Text:
        found = next((view.processes[name] for name in names if name in view.processes), None)
        if found is not None:
            return process(found)
        expected = any(
            view.voter if name == cluster.quorum.service else view.broker or name in WITNESSED
            for name in names
        )
        return UNKNOWN if view.unasked and expected else Text()

    return cell


def _voter(view: HostView) -> Text:
    if view.zookeeper is None:
        return UNKNOWN
    return Text(view.zookeeper) if view.zookeeper else Text("none", BAD)


def _broker(view: HostView) -> Text:
    if view.registered is None:
        return UNKNOWN
    return Text("broker") if view.registered else Text("gone", BAD)


def _number(value: int | None) -> Text:
    return UNKNOWN if value is None else Text(str(value))


def _in_sync(view: HostView) -> Text:
    if view.in_sync is None:
        return UNKNOWN
    return Text(f"{view.in_sync}/{view.hosted}", "" if view.in_sync == view.hosted else BAD)


def _disk(view: HostView) -> Text:
    if view.disk is None:
        return UNKNOWN
    left = view.disk.days_left
    if left is None:
        return Text("enough")
    return Text(f"{left:.1f}", BAD if left < 1 else DOUBT)


def process(found: Process) -> Text:
    """Format a process as a cell: its uptime, its restarts, and whether it is stale."""
    if found.uptime is None:
        return Text(found.state or "none", BAD)
    if found.said.startswith(ON_HOLD):
        return Text(ON_HOLD, DOUBT)
    often = f" ({found.restarts})" if found.restarts else ""
    return Text(
        f"{span(found.uptime)}{often}{' stale' if found.stale else ''}",
        DOUBT if found.stale else "",
    )


# --- below the hosts ---


def _producers(views: Mapping[str, ProducerView]) -> RenderableType:
    table = Table(box=None, padding=(0, 2, 0, 0), pad_edge=False, header_style=QUIET)
    table.add_column("producer", overflow="fold")
    for title in ("relay", "waiting", "oldest", "fill"):
        table.add_column(title, justify="right", no_wrap=True)
    for name, view in views.items():
        up = UNKNOWN if view.up is None else Text("up") if view.up else Text("down", BAD)
        for topic, of in view.spools.items():
            cells = [UNKNOWN] * 3
            if of is not None:
                cells = [
                    Text(f"{of.waiting:,}"),
                    Text(span(of.seconds), BAD if of.seconds > relay.OLD else ""),
                    Text(f"{of.fill:.0%}", BAD if of.fill >= relay.FULL else ""),
                ]
            table.add_row(f"{name} {topic}", up, *cells)
    return table


def _groups(found: Overview) -> RenderableType:
    table = Table(box=None, padding=(0, 2, 0, 0), pad_edge=False, header_style=QUIET)
    table.add_column("consumer group", no_wrap=True)
    table.add_column("records behind", justify="right", no_wrap=True)
    table.add_column("seconds", justify="right", no_wrap=True)
    for name, lag in found.groups.items():
        table.add_row(name, *behind(lag))
    for name, records in found.applications.items():
        table.add_row(name, UNKNOWN if records is None else f"{records:,}", Text("-", QUIET))
    return table


def behind(lag: Lag) -> tuple[Text, Text]:
    """A lag in two cells: records, seconds."""
    if lag.records is None:
        mark = UNKNOWN if lag.complaint else Text("-", QUIET)
        return Text("never committed", DOUBT) if lag.never_committed else mark, mark
    more = f" + ? in {lag.partitions}" if lag.partitions else ""
    seconds = UNKNOWN if lag.seconds is None else Text(f"{lag.seconds:.0f}")
    return Text(f"{lag.records:,}{more}", DOUBT if more else ""), seconds


def _footer(status: Status) -> RenderableType:
    table = Table.grid(padding=(0, 2, 0, 0))
    table.add_column(style=QUIET, no_wrap=True)
    table.add_column(overflow="fold")
    if stale := _stale(status):
        table.add_row("stale", stale)
    table.add_row("last roll", _last_roll(status))
    table.add_row("disk", _disk_words(status))
    if copy := status.overview.offsite:
        age = "none" if copy.seconds is None else f"{span(copy.seconds)} old"
        words = [age, copy.by and f"shipped by {copy.by}", copy.said]
        table.add_row("off-site copy", Text("; ".join(filter(None, words))))
    return table


def _stale(status: Status) -> Text | None:
    """Say where staleness is unknown; None if nowhere. The causes list what is known stale."""
    if status.unrendered:
        return Text(f"unknown: {status.unrendered}", DOUBT)
    unasked = [name for name, view in status.overview.hosts.items() if view.unasked]
    return Text(f"unknown for {listed(unasked)}", DOUBT) if unasked else None


def _last_roll(status: Status) -> Text:
    roll = status.overview.last_roll
    if roll is None:
        return Text("none recorded")
    when = time.strftime("%F %T", time.localtime(roll.at))
    ago = span(max(0.0, status.at - roll.at))
    word = "" if roll.over else "unfinished; last event: "
    by = f" ({roll.by.partition(',')[0]})" if roll.by else ""
    style = "" if roll.event == "end" else DOUBT
    # A step lists every changed line, which can fill the screen. --json has them all.
    said = shorten(roll.sentence, 160, placeholder=" …)") if roll.event == "step" else roll.sentence
    return Text(f"{when}, {ago} ago: {word}{said}{by}", style)


def _disk_words(status: Status) -> Text:
    disks = [v.disk for v in status.overview.hosts.values() if v.disk]
    wanted = demand(status.cluster)
    rate, why = wanted.per_day, "promised"
    if faster := [d for d in disks if d.rate == WRITTEN]:
        rate, why = max(d.bytes_per_day for d in faster), WRITTEN
    enough = f"enough: {wanted.days:g} days of retention fit"
    if wanted.sqlite_files and disks:
        days = wanted.sqlite_days(min(d.size for d in disks))
        enough = f"at most {days:.0f} days of SQLite fit"
        if (kept := wanted.sqlite_retention_days) < inf:
            enough += f", {'but' if kept > days else 'and'} it keeps {kept:g}"
    return Text(f"days at {show_size(rate)} a day each ({why}); {enough}")
