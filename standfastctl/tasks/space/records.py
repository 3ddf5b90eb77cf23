"""`prune --records`: delete a topic's oldest records, after a preview and with consent.

It keeps no state. What an interrupted run has deleted lies below the log's start, and the next run
removes its segments without asking.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace

from rich.table import Table

from standfast.common.formats import few
from standfast.common.servers import questions
from standfast.errors import UserError
from standfast.supervision import turns
from standfastctl import resume
from standfastctl.cluster.maintenance import oldest
from standfastctl.cluster.maintenance.oldest import Cuts, Disk, Place, Segment
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed import snapshot
from standfastctl.cluster.settings.disk import USABLE
from standfastctl.cluster.settings.values import topic_values
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.status.explain import open_ports, unreached
from standfastctl.cluster.words import listed
from standfastctl.errors import CommandError, RefusedError, RemoteError, UsageError
from standfastctl.queries import ask
from standfastctl.tasks.audit.screen import clock
from standfastctl.tasks.roll.prune import Prune
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step
from standfastctl.tasks.space import brokers, readers
from standfastctl.tasks.times import moment

FREEING = 480.0  # seconds: Kafka looks for segments every 5 minutes at its default, then waits one
NO_BROKER = "no broker is up to say who has read them"
DELETE = Question("Delete these records permanently?", in_lab=True)
LOSE_UNREAD = Question(
    "Some have not been read, and are lost for good. Type unread to confirm:",
    ["unread"],
    in_lab=True,
)
Segments = list[tuple[Place, Segment]]


@dataclass(frozen=True)
class Choice:
    """The segments that everybody has `passed`, and the `unread` ones by the reason."""

    passed: Segments
    unread: Mapping[str, Segments]

    def cuts(self, unread: bool) -> Cuts:
        """Where each partition is to begin, with or without the unread segments."""
        going = [*self.passed, *(one for of in self.unread.values() if unread for one in of)]
        return {place: one.end for place, one in sorted(going)}


def form(records: str, before: str, unread: bool) -> Operation:
    """Return the form of `prune` that these options ask for."""
    if not records and (before or unread):
        raise UsageError("--before and --unread need --records=TOPIC")
    return PruneRecords(records, moment("--before", before), unread) if records else Prune()


@dataclass
class PruneRecords(Operation):
    """Deletes the `records` stored before `until`, or as many as the disks need. It fails if a
    disk stays nearly full.
    """

    heading, doing = "prune", "a prune"
    records: str
    until: int | None
    unread: bool

    def plan(self, run: Run) -> Plan:
        cluster = run.cluster
        if not (disks := brokers.disks(cluster, cluster.there(cluster.hosts))):
            raise RefusedError("no broker's disk could be read", "standfastctl status")
        if not questions.machines_that_answer([cluster.brokers[name] for name in disks], 10):
            raise RefusedError(unreached(cluster), open_ports(cluster))
        if not (full := brokers.with_reserve_due(disks)):
            return self.deletion(cluster, disks)

        def revive() -> Plan:
            brokers.revive(cluster, disks, run.wait)
            return self.deletion(cluster, disks)

        first = Step(f"give up the reserve on {listed(full)}", revive)
        if not run.dry:
            return Plan([first])
        then = self.deletion(cluster, disks)
        return replace(then, steps=[first, *then.steps])

    def deletion(self, cluster: Cluster, names: Collection[str]) -> Plan:
        """Plan by the brokers that serve now."""
        up, unread = bool(brokers.serving(cluster, names)), self.unread
        topics = chosen(cluster, self.records, up)
        disks = brokers.disks(cluster, names)
        places = {place for disk in disks.values() for place in disk.replicas if place[0] in topics}
        starts = brokers.starts(cluster, places) if up else {}
        segments = oldest.deletable(disks.values(), topics, starts)
        until = self.until
        until = oldest.needed(disks.values(), segments, starts) if until is None else until
        choice = choose(cluster, [*oldest.older(segments, until)], up, unread)
        cuts = choice.cuts(unread)
        led = {place: cut for place, cut in cuts.items() if place in starts}

        def delete() -> None:
            failed = brokers.delete(cluster, led) if led else ""
            brokers.trim(cluster, brokers.disks(cluster, disks), starts | cuts)
            if failed:
                raise RemoteError(f"not everything was deleted: {failed}")
            _require_room(_freed(cluster, disks, starts | led), choice, self.records, unread)

        question = replace(DELETE, then=LOSE_UNREAD if unread and choice.unread else None)
        return Plan(
            [Step("delete the records below each partition's new start", delete)],
            preview(choice, disks, starts | cuts, unread),
            question if cuts else None,
            ["next: standfastctl status"],
        )


def chosen(cluster: Cluster, records: str, up: bool) -> list[str]:
    """Return the topics that --records names. Raises UserError. A compacted topic is never among
    them: its oldest records are still current. If the brokers cannot say, the inventory does.
    """
    settings = {name: topic_values(cluster, topic) for name, topic in cluster.topics.items()}
    if up and not (seen := snapshot.topics(ask.topics(cluster))).complaint and not seen.unset:
        settings = {name: dict(topic.settings) for name, topic in seen.topics.items()}
    fit = sorted(
        name
        for name, of in settings.items()
        if "compact" not in of.get("cleanup.policy", "") and name != cluster.canary.name
        if not name.startswith("__")
    )
    names = fit if records == "all" else records.split(",")
    if unfit := [name for name in names if name not in fit]:
        what = f"{listed(unfit)} is unknown, internal or compacted"
        raise UserError("--records", f"{what}; choose all, or some of {few(fit)}")
    return names


def choose(cluster: Cluster, going: Segments, up: bool, unread: bool) -> Choice:
    """Sort the segments by whether everybody has passed them."""
    places = {place for place, _ in going}
    marks = dict.fromkeys(places, (0, NO_BROKER))
    if places and up:
        marks = readers.passed(cluster, places, patient=not unread)
    passed: Segments = []
    others: dict[str, Segments] = {}
    for place, one in going:
        offset, why = marks[place]
        (passed if one.end <= offset else others.setdefault(why, [])).append((place, one))
    return Choice(passed, others)


def preview(
    choice: Choice, disks: Mapping[str, Disk], cuts: Cuts, unread: bool
) -> list[Table | str]:
    """Return what would go, by topic and time, and each disk's room afterwards."""
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="dim")
    for title in ("topic", "records", "size", "stored up to", ""):
        table.add_column(title, overflow="fold")
    kinds = {"DELETE: everybody has them": choice.passed}
    kinds |= {f"{'DELETE' if unread else 'keep'}: {why}": of for why, of in choice.unread.items()}
    for fate, segments in kinds.items():
        for topic in sorted({place[0] for place, _ in segments}):
            of = [one for place, one in segments if place[0] == topic]
            count, size = sum(one.end - one.first for one in of), sum(one.size for one in of)
            last = clock(max(one.newest for one in of))
            table.add_row(topic, f"{count:,}", show_size(size), last, fate)
    rooms = (
        f"{name}: {disk.free / disk.size:.0%} free, afterwards {disk.share_after(cuts):.0%}"
        for name, disk in disks.items()
    )
    return [table if table.rows else "no record is to be deleted", *rooms]


def _freed(cluster: Cluster, disks: Mapping[str, Disk], cuts: Cuts) -> Mapping[str, Disk]:
    """Wait until the running brokers have removed the files, and return the disks."""
    said = False
    for _ in turns(FREEING, 3):
        disks = brokers.disks(cluster, disks)
        left = [name for name, disk in disks.items() if disk.freeing or disk.freed(cuts)]
        if not brokers.serving(cluster, left):
            return disks
        if not said:
            print("waiting for Kafka to remove the files, which takes a minute or two", flush=True)
            said = True
        brokers.trim(cluster, disks, cuts)  # a follower that catches up may have filled its disk
    raise RemoteError(f"the files are still on {listed(left)}")


def _require_room(disks: Mapping[str, Disk], choice: Choice, records: str, unread: bool) -> None:
    shares = {name: disk.free / disk.size for name, disk in disks.items()}
    print("; ".join(f"{name}: {share:.0%} free" for name, share in shares.items()))
    if not (short := [name for name, share in shares.items() if share < 1 - USABLE]):
        return
    step = "add disk space, remove files that are not Kafka's, or delete a whole topic"
    if choice.unread and not unread:
        anyway = resume.command(unread=True)
        first = "let the readers catch up"
        if NO_BROKER in choice.unread:
            first = "so that the brokers start, add disk space or remove files that are not Kafka's"
        step = f"{first}, and run it again; to lose those records: {anyway}"
    elif resume.kept("before") or records != "all":
        step = resume.command(records="all", before=False, unread=False)
    raise CommandError(f"less than {1 - USABLE:.0%} is free on {listed(short)}", step)
