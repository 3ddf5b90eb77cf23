"""The part of `audit` that follows each record from a spool to the sinks."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from functools import partial, reduce
from operator import and_, or_
from pathlib import Path
from typing import Any

from rich.console import Console
from rich.table import Table
from rich.text import Text
lazy from confluent_kafka import KafkaException

from standfast.collector.audit.account import Account, Held, account
from standfast.collector.audit.together import Audit
from standfast.common.servers.stretches import Stretches
from standfast.common.servers.topic_log import EARLIEST, LATEST, watermarks
from standfast.errors import Failure, UserError
from standfast.ranges import Gather, Ranges
from standfast.records import record_of
from standfast.spool import openings
from standfast.spool.state import SpoolState
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.producer import producer
from standfastctl.queries import producers

Spool = tuple[str, SpoolState]  # its producer's name, or the file that it came from
Tally = Mapping[str, Any]  # as `standfast tally` prints it
Unread = dict[str, Sequence[str]]  # why something could not be read, and the topics concerned
# The places of a spool's records, with their titles.
PLACES = {
    "spooled": "spooled", "stored": "stored", "waiting": "in spool", "in_log": "in log",
    "dead": "dead", "set_aside": "set aside", "damaged": "damaged", "missing": "missing",
}  # fmt: skip


@dataclass(frozen=True)
class Followed:
    """A spool's account with one collector; that is "" if no collector keeps its topic."""

    source: str
    feed: str
    topic: str
    collector: str
    account: Account

    def as_json(self) -> dict[str, Any]:
        """The names, and each place's numbers as pairs."""
        names = {key: name for key, name in vars(self).items() if key != "account"}
        return names | {place: of.pairs() for place, of in vars(self.account).items()}


@dataclass(frozen=True)
class Spools:
    """All accounts; what could not be read; and the producers that --without `left_out`."""

    followed: Sequence[Followed] = ()
    unread: Unread = field(default_factory=dict)
    left_out: Sequence[str] = ()

    def count(self, what: str, collector: str | None = None) -> int:
        """How many records are in one place and not dismissed; each counts once for all sinks."""
        found: defaultdict[tuple[str, str], Ranges] = defaultdict(Ranges)
        for one in self.followed:
            if collector in (None, one.collector):
                found[one.feed, one.topic] |= getattr(one.account, what) - one.account.dismissed
        return sum(map(len, found.values()))


def from_file(path: str) -> list[Spool]:
    """Read one or more outputs of `standfast spool DIR --json`. Raises UserError."""
    found, decoder = [], json.JSONDecoder()
    remedy = "save the output of `standfast spool DIR --json` in it"
    try:
        rest = Path(path).read_text("utf-8-sig").strip()
        while rest:
            state, end = decoder.raw_decode(rest)
            found.append((Path(path).name, SpoolState.from_json(state)))
            rest = rest[end:].lstrip()
    except OSError as error:
        raise UserError(f"--spool {path}", f"cannot be read: {error.strerror}; {remedy}") from None
    except ValueError as error:
        raise UserError(f"--spool {path}", f"is not a spool's state ({error}); {remedy}") from None
    if not found:
        raise UserError(f"--spool {path}", f"is empty; {remedy}")
    return found


def from_relays(cluster: Cluster, wanted: Callable[[str], bool]) -> tuple[list[Spool], Unread]:
    """Return the producers' spools of the `wanted` topics, and why any could not be read. Every
    producer is asked: it may still have the spool of a former topic.
    """
    names = cluster.there(cluster.producers)
    answers: Mapping[str, Any] = connect.each(names, lambda name: producers.relay(cluster, name))
    found: list[Spool] = []
    unread: Unread = {}
    for name, answer in answers.items():
        seen = producer(answer)
        if seen.unasked and (topics := list(filter(wanted, names[name].topics))):
            unread[f"{name}: {seen.unasked}"] = topics
        unread |= {f"{name} {t}: {why}": [t] for t, why in seen.unread.items() if wanted(t)}
        for topic in filter(wanted, seen.spools):
            try:
                found.append((name, SpoolState.from_json(answer["spools"][topic])))
            except ValueError as error:
                unread[f"{name} {topic}: {error}"] = [topic]
    return found, unread


def follow(
    cluster: Cluster,
    spools: Sequence[Spool],
    audits: Mapping[str, Audit],
    tallies: Callable[[str, Collection[str]], Sequence[Tally]],
) -> Spools:
    """Account for `spools`, which were read before the `audits` began. `tallies` returns what each
    sink of a collector holds of the spools with some ids, or raises OSError.
    """
    kept = {topic for name in audits for topic in cluster.collectors[name].topics}
    followed = list(_unchecked([one for one in spools if one[1].topic not in kept], ""))
    unread: Unread = {}
    for name, audit in audits.items():
        mine = [one for one in spools if one[1].topic in cluster.collectors[name].topics]
        if audit.unasked or not any(state.spooled for _, state in mine):
            followed += _unchecked(mine, name)
            continue
        try:
            held = tallies(name, {state.feed for _, state in mine})
            followed += list(_checked(cluster, mine, name, audit, held))
        except (OSError, Failure) as error:
            followed += _unchecked(mine, name)
            unread[f"{name}: {error}"] = [state.topic for _, state in mine]
    return Spools(followed, unread)


def _unchecked(spools: Sequence[Spool], collector: str) -> Iterator[Followed]:
    for source, state in spools:
        yield Followed(source, state.feed, state.topic, collector, account(state, None, Ranges()))


def _checked(
    cluster: Cluster,
    spools: Sequence[Spool],
    collector: str,
    audit: Audit,
    tallies: Sequence[Tally],
) -> Iterator[Followed]:
    logs: dict[str, Mapping[str, Ranges]] = {}
    for source, state in spools:
        own = partial(openings.own, state.openings, state.feed)
        sink = _held_by_all(tallies, state)
        found = account(state, sink, Ranges())
        if found.missing:
            if state.topic not in logs:
                logs[state.topic] = uncollected(cluster, state.topic, audit)
            found = account(state, sink, own(logs[state.topic]))
        yield Followed(source, state.feed, state.topic, collector, found)


def _held_by_all(tallies: Sequence[Tally], spool: SpoolState) -> Held:
    """Return the spool's numbers that every sink has: each SQLite file must hold them all."""

    def numbers(tally: Tally, key: str) -> Ranges:
        by_id = {of["feed"]: Ranges(of[key]) for of in tally["feeds"] if of["topic"] == spool.topic}
        return openings.own(spool.openings, spool.feed, by_id)

    stored = [numbers(one, "sequences") for one in tallies]
    dead = [numbers(one, "dead_letter_sequences") for one in tallies]
    return Held(
        reduce(and_, stored),
        reduce(and_, map(or_, stored, dead, strict=True)) - reduce(and_, stored),
    )


def uncollected(cluster: Cluster, topic: str, audit: Audit) -> dict[str, Ranges]:
    """Return the numbers in the log from the audited collector's position on, by feed. Raises
    OSError or Failure if they cannot all be read.
    """
    positions = {p.number: p.committed for p in audit.partitions if p.topic == topic}
    found: defaultdict[str, Gather] = defaultdict(Gather)
    # A feed uses no transactions, so its records count even behind another's open transaction.
    more = {"enable_partition_eof": "true", "isolation_level": "read_uncommitted"}
    try:
        with closing(connect.consumer(cluster, "standfast-reading", **more)) as consumer:
            low, high = (watermarks(consumer, topic, [*positions], s) for s in (EARLIEST, LATEST))
            spans = {
                (topic, number): (max(position, low[number]), high[number])
                for number, position in positions.items()
            }
            log = Stretches(consumer, spans)
            for record in (record_of(message, "") for message in log):
                if record.feed is not None and record.sequence is not None:
                    found[record.feed].add(record.sequence)
            log.whole()
    except KafkaException as error:
        raise OSError(f"kafka: {topic} cannot be read: {error.args[0].str()}") from None
    return {feed: numbers.ranges() for feed, numbers in found.items()}


def show_spools(console: Console, spools: Spools, most: int) -> None:
    """Print a row for each spool and collector, and up to `most` ranges of each fault."""
    table = Table(box=None, padding=(0, 2, 0, 0), pad_edge=False, header_style="bold")
    table.add_column("spool", overflow="fold")
    for title in PLACES.values():
        table.add_column(title, justify="right", no_wrap=True)
    lines = []
    for one in spools.followed:
        of, spool = one.account, f"{one.source} {one.topic}"
        row = f"{spool} to {one.collector or 'no collector'}"
        unknown = ("stored", "in_log", "dead", "missing") if of.unchecked else ()
        counts = ("?" if place in unknown else f"{len(getattr(of, place)):,}" for place in PLACES)
        table.add_row(Text(row), *counts)
        named = {
            f"{row}: missing": of.missing - of.dismissed,
            f"{spool}: set aside": of.set_aside - of.dismissed,
            f"{spool}: damaged": of.damaged - of.dismissed,
            f"{spool}: dismissed": of.dismissed,
        }
        lines += [f"{what}: sequences {these.text(most)}" for what, these in named.items() if these]
    if spools.followed:
        console.print(table)
    for line in dict.fromkeys(lines):
        console.print(Text(f"- {line}", "yellow"))
    for name in spools.left_out:
        console.print(Text(f"- {name} is left out: its spools were not audited"))
    for why in spools.unread:
        console.print(Text(f"- not read: {why}", "bold red"))
