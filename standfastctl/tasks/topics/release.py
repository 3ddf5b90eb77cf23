"""`standfastctl release`: delete the offsets of a reader that is gone, which hold records."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from functools import partial

from rich.console import RenderableType
from rich.table import Table

from standfast.common.formats import few, place_of, topic_of
from standfast.common.servers import group_offsets, members
from standfast.common.servers.group_offsets import Commits
from standfastctl import resume
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.settings.retention import policy
from standfastctl.errors import RefusedError
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step
from standfastctl.tasks.space.readers import log_of
from standfastd.retention import rule
from standfastd.retention.log import ANSWER_SECONDS, Log


@dataclass
class Release(Operation):
    """Deletes the offsets that the reader `name` has in `topic`, or in all that it has left."""

    heading, doing = "release of a reader of", "a release of a reader"
    name: str
    topic: str

    def plan(self, run: Run) -> Plan:
        log = log_of(run.cluster)
        log.look(host.broker_id for host in run.cluster.hosts.values())
        commits, brokers = log.all_commits(), [*log.live().values()]
        going, reading = chosen(run.cluster, commits, self.name, self.topic, brokers)
        delete = partial(group_offsets.delete, brokers=brokers, seconds=ANSWER_SECONDS)
        topics = few(sorted({topic for of in going.values() for topic, _ in of}))
        done = [f"{self.name} is released in {topics}; the records go when they are old enough"]
        if reading:
            done += [
                f"it still holds the records of {few(reading)}, which it is reading",
                f"next: to release those too, stop it, and run {resume.command()}",
            ]
        return Plan(
            [Step(f"delete the offsets of {g}", partial(delete, g, of)) for g, of in going.items()],
            preview(log, going),
            Question(f"Let retention delete what {self.name} has not read in {topics}?"),
            done,
        )


def chosen(
    cluster: Cluster, commits: dict[str, Commits], name: str, topic: str, brokers: list[str]
) -> tuple[dict[str, Commits], list[str]]:
    """Return the commits to delete, by group, and the topics whose commits stay because a member is
    reading them. Raises RefusedError if there are none to delete.
    """
    holding = list(rule.undeclared(rule.Policy(**policy(cluster)), commits))
    own = [(g, t) for g, t in holding if name in (g, rule.holder(g)) and topic in ("", t)]
    if not own and name in cluster.consumers:
        raise RefusedError(
            f"the inventory says that {name} reads {topic or 'its topics'}",
            f"standfastctl move-consumer {name} skips records; or take it out of the inventory, "
            f"deploy, roll, and run {resume.command()}",
        )
    if not own:
        others = sorted({rule.holder(group) for group, _ in holding})
        step = f"name one of {few(others)}" if others else "standfastctl status"
        raise RefusedError(f"{name} has no offset in {topic or 'any topic'}", step)
    groups = {group for group, _ in own}
    live = [one for group in groups for one in members.members(brokers, group)]
    reading = {of for one in live for of, _ in one.partitions}
    going: dict[str, Commits] = defaultdict(dict)
    for group, of in own:
        if of not in reading:
            going[group] |= {at: commit for at, commit in commits[group].items() if at[0] == of}
    if not going:
        at = few(sorted({one.address for one in live}))
        raise RefusedError(f"{name} is running, on {at}", f"stop it, and run {resume.command()}")
    return going, sorted(reading & {of for _, of in own})


def preview(log: Log, going: dict[str, Commits]) -> list[RenderableType]:
    """Return what the reader never read. Raises OSError if a leader does not say."""
    table = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0), header_style="dim")
    for title in ("partition", "never read", "offsets"):
        table.add_column(title, overflow="fold")
    topics = {group: {topic for topic, _ in its} for group, its in going.items()}
    names = [n for n in log.partitions if any(topic_of(n) in its for its in topics.values())]
    starts, ends, total = log.offsets(names, first=True), log.offsets(names), 0
    for name in sorted(names, key=place_of):
        topic, number = at = place_of(name)
        if name not in starts.keys() & ends:
            raise OSError(f"the leader of {topic}/{number} does not answer")
        passed = (going[g].get(at, (0,))[0] for g, its in topics.items() if topic in its)
        if (first := max(starts[name], min(passed))) < ends[name]:
            total += ends[name] - first
            table.add_row(
                f"{topic}/{number}", f"{ends[name] - first:,}", f"{first} to {ends[name] - 1}"
            )
    summary = f"{total:,} records of {few(sorted({topic_of(n) for n in names}))} were never read"
    return [table, summary] if total else [summary]
