"""A plan for people: its summary, then a line for each change. Diffs and reasons on request."""

from __future__ import annotations

import textwrap
from collections.abc import Collection, Iterable, Iterator

from rich.console import Console
from rich.text import Text

from standfast.common.formats import few
from standfastctl.cluster.model import CONTROLLER
from standfastctl.cluster.plan.fold import Told
from standfastctl.cluster.plan.plan import LISTED, Plan
from standfastctl.cluster.plan.steps import Change, Step
from standfastctl.paths import with_manual_paths

COLOURS = {"+": "green", "-": "red", "@": "cyan"}
KINDS = {  # of steps, each with its title
    "restarts": "Needs a restart: the roll restarts one process at a time",
    "applied": "Needs no restart: the roll applies it to the running process",
    "links": "Only comments change: the roll touches no process",
    "stops": "Removed: the roll stops it, and deletes its files, its key and its ACLs",
}
SERVERS = {"kafka", "zookeeper", CONTROLLER}
NOTHING = "nothing to do: every host runs what the inventory specifies"


def kinds(steps: Iterable[Step]) -> dict[str, list[Step]]:
    """Group the steps by their effect on the process (KINDS)."""
    found: dict[str, list[Step]] = {kind: [] for kind in KINDS}
    for step in steps:
        kind = "applied" if step.changes else "links"
        found[{"restart": "restarts", "stop": "stops"}.get(step.kind, kind)].append(step)
    return found


class _Sheet:
    """Prints the lines of a plan, wrapped to the console's width; with `diff`, the details too."""

    def __init__(self, out: Console, diff: bool) -> None:
        self.out, self.diff = out, diff

    def line(self, text: str, left: int = 2, style: str = "") -> None:
        text = with_manual_paths(text)
        shown = textwrap.fill(
            text, self.out.width, initial_indent=" " * left, subsequent_indent=" " * (left + 2),
            break_long_words=False, break_on_hyphens=False,
        )  # fmt: skip
        self.out.print(Text(shown, style=style), soft_wrap=True)

    def section[T](self, title: str, rows: Collection[T], style: str = "bold") -> Collection[T]:
        """Print the title where there are rows; returns the rows."""
        if rows:
            self.out.print()
            self.line(title, 0, style)
        return rows

    def change(self, change: Change, left: int, mark: str = "") -> None:
        self.line(f"{change.what}{mark}", left)
        if change.why and self.diff:
            self.line(change.why, left + 2, "dim")


def show(found: Plan, following: str, out: Console, diff: bool = False) -> None:
    """Print the summary, what stands in the way, the changes in their order, and the `following`
    command.
    """
    sheet = _Sheet(out, diff)
    if found.code:
        sheet.line(f"Summary: {summary(found)}", 0, "bold red" if found.code == 1 else "bold")
    else:
        sheet.line(NOTHING, 0, "bold")
    title = "Refused: a deploy would stop before changing any host"
    for refusal in sheet.section(title, found.refused, "bold red"):
        where = f" ({', '.join(refusal.hosts)})" if len(refusal.hosts) > 1 else ""
        sheet.line(f"{refusal.what}: {refusal.old} -> {refusal.new}{where}", style="bold")
        sheet.line(f"{refusal.why}; {refusal.instead}", 4)
    title = "Could not be queried: this plan is incomplete"
    for what in sheet.section(title, found.unasked, "bold red"):
        sheet.line(f"{what}: {found.unasked[what]}")
    for change in sheet.section("A deploy does at once", list(_at_once(found))):
        sheet.change(change, 2)
    _show_staged(sheet, found)
    _show_roll(sheet, found.steps)
    for note in sheet.section("Notes", found.notes):
        sheet.line(note)
    if following:
        out.print()
        out.print(Text(f"next: {following}", "bold"), soft_wrap=True)  # to be copied


def summary(found: Plan) -> str:
    """Say in one sentence what is refused, added, changed, removed and restarted."""
    steps = {kind: [step.service for step in of] for kind, of in kinds(found.steps).items()}
    restarts = [*steps["restarts"], *(mend.restarts for mend in found.mends)]
    named = {
        "REFUSED:": [refusal.what for refusal in found.refused],
        "INCOMPLETE, without": list(found.unasked),
        "installs": list(found.install),
        "adds": [mend.adds for mend in found.mends],
        "removes": steps["stops"],
        "migrates the tables of": [one.consumer for one in found.migrations],
        "reconfigures": [*steps["applied"], *steps["links"], *_only_staged(found)],
        "runs the roles": [one.role for one in found.roles],
        "restarts": restarts,
    }
    parts = [f"{verb} {_few(names)}" for verb, names in named.items() if any(names)]
    mends = [mend for mend in found.mends if not mend.adds]
    for rows, what in ((found.topics, "to topics and rights"), (mends, "on the machines")):
        parts += [f"{len(rows)} change{'s' * (len(rows) > 1)} {what}"] * bool(rows)
    if found.code == 2 and SERVERS.isdisjoint(one.removesuffix(".service") for one in restarts):
        some = any(restarts) or found.roles  # a role may restart a service of its own
        parts.append("no broker or voter restarts" if some else "nothing restarts")
    return "; ".join(parts)


def _few(names: Iterable[str]) -> str:
    return few(dict.fromkeys(filter(None, names)))


def _hosts(rows: Iterable[Told]) -> str:
    return ", ".join(dict.fromkeys(host for row in rows for host in row.hosts))


def _at_once(found: Plan) -> Iterator[Change]:
    """Yield what a deploy does besides staging files. A new service is one change."""
    if found.install:
        yield Change(f"{', '.join(found.install)}: not deployed yet; install and start everything")
    for service in dict.fromkeys(mend.adds for mend in found.mends if mend.adds):
        hosts = _hosts(mend for mend in found.mends if mend.adds == service)
        yield Change(f"{service} on {hosts}: add it, and start it")
    yield from (Change(f"{_hosts([one])}: {one.what}") for one in found.mends if not one.adds)
    yield from found.topics
    for one in found.migrations:
        when = "if it has not run yet" if one.staged else "while the old version still runs"
        yield Change(f"{one.consumer}: {one.file}: run this migration, {when}")
    for own in found.roles:
        yield Change(f"{_hosts([own])}: role {own.role}: {own.what}", own.place)


def _only_staged(found: Plan) -> dict[str, str]:
    """Return, by service, a line on the files whose change no other line of the plan tells."""
    told = {(host, step.service) for step in found.steps for host in step.hosts}
    told |= {(host, mend.adds) for mend in found.mends for host in mend.hosts}
    files = [
        one
        for one in found.files
        if any((host, one.service) not in told for host in one.hosts)
        and not (found.topics and one.lines == (LISTED,))
    ]
    services = {one.service: [f for f in files if f.service == one.service] for one in files}
    return {
        service: f"{service} on {_hosts(of)}: {_few(one.file for one in of)}"
        for service, of in services.items()
    }


def _show_staged(sheet: _Sheet, found: Plan) -> None:
    title = "Staged by a deploy"
    if not sheet.diff:
        for line in sheet.section(f"{title}; --diff shows how", _only_staged(found).values()):
            sheet.line(line)
        return
    for diff in sheet.section(title, found.files):
        sheet.line(f"{diff.service}/{diff.file} on {_hosts([diff])}", style="bold")
        for text in diff.lines:
            # Not wrapped: a line of a diff is copied, and read by its first character.
            sheet.out.print(Text(f"    {text}", COLOURS.get(text[:1], "dim")), soft_wrap=True)


def _show_roll(sheet: _Sheet, steps: Iterable[Step]) -> None:
    for kind, of in kinds(steps).items():
        # The probe's files only repeat the rest of the inventory, and differ from host to host.
        brief = [
            step
            for step in of
            if step.service == "probe" and not (sheet.diff or step.down)
            if step.changes and all(change.file for change in step.changes)
        ]
        for step in sheet.section(KINDS[kind], of):
            if step in brief:
                continue
            word = "; it is down, and goes first" if step.down else ""
            already = " (already staged)" if step.staged else ""
            sheet.line(f"{step.service} on {_hosts([step])}{already}{word}", style="bold")
            for change in step.changes:
                along = change.live and kind == "restarts" and not step.down
                sheet.change(change, 4, " (needs no restart by itself)" if along else "")
        if brief:
            files = _few(change.file for step in brief for change in step.changes)
            sheet.line(f"probe on {_hosts(brief)}: {files}", style="bold")
