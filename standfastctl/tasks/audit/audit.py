"""`standfastctl audit`: is each record of the log in the sinks? Changes nothing.

The audit asks every host for its own sink (SQLite), or the first that answers (PostgreSQL).
"""

from __future__ import annotations

import json
import shlex
import time
from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Any

from standfast.collector.audit.together import Audit, together
from standfast.collector.collect.config import NO_SINK
from standfast.errors import UserError
from standfast.feed.ledger import read_ledger
from standfast.ranges import Ranges
from standfastctl import connect, resume, tasks
from standfastctl.cluster.files.layout import COLLECTOR
from standfastctl.cluster.model import Cluster, Promise
from standfastctl.cluster.system.shell import as_collector, tool
from standfastctl.errors import UsageError
from standfastctl.tasks.audit import published, spools
from standfastctl.tasks.audit.as_json import as_object
from standfastctl.tasks.audit.screen import Found, show
from standfastctl.tasks.times import moment

SECONDS = 600.0  # for one host to read a small log, and its part of the sink
PARTITION = 0.2  # seconds more for each partition: its first fetch
SLOWEST = 1e6  # bytes of log per second: the slowest reading that the audit waits for


@dataclass(frozen=True)
class Asked:
    """The audit's scope: a topic ("" for all) and [since, until) in Unix ms (None: no bound).
    With `remainder`, what the hosts have proven is not read again.
    """

    topic: str = ""
    since: int | None = None
    until: int | None = None
    remainder: bool = False

    @classmethod
    def of(cls, topic: str, since: str, until: str) -> Asked:
        """Parse the operator's options. Raises UserError for a malformed or empty time range."""
        asked = cls(topic, moment("--since", since), moment("--until", until))
        if asked.since is not None and asked.since > time.time() * 1000:
            raise UserError("--since", f"{since} is in the future")
        if None not in (asked.since, asked.until) and asked.since >= asked.until:  # type: ignore[operator]
            raise UserError("--until", f"{until} is not later than --since {since}")
        return asked

    def holds(self, at: int) -> bool:
        """Whether a record of this time (Unix ms) is asked for."""
        return (self.since is None or at >= self.since) and (self.until is None or at < self.until)

    def options(self) -> str:
        """Return the scope as options of `standfast audit`."""
        given = {"--topic": self.topic or None, "--since": self.since, "--until": self.until}
        words = [f"{k} {shlex.quote(str(v))}" for k, v in given.items() if v is not None]
        return " ".join(words + ["--remainder"] * self.remainder)


def main(
    collector: str, topic: str, since: str, until: str, ledger: str, as_json: bool, spool: str = "",
    everything: bool = False,
) -> int:  # fmt: skip
    """Audit, print it, and return the exit code; see Found."""
    cluster, remainder = connect.begin("audit of"), not (everything or since or until or ledger)
    found = audit(cluster, collector, topic, since, until, ledger, spool, remainder, follow=True)
    if as_json:
        print(json.dumps(as_object(found), indent=1))
    else:
        show(tasks.console(), found)
    return found.code


def audit(
    cluster: Cluster, collector: str = "", topic: str = "", since: str = "", until: str = "",
    ledger: str = "", spool: str | None = None, remainder: bool = False, follow: bool = False,
) -> Found:  # fmt: skip
    """Ask every chosen collector, and combine the answers. Raises UserError for wrong usage.

    `spool` is the file of --spool, or "". With None no spool is read, not even the producers': a
    refill must not depend on them. `remainder` is as in Asked. With `follow` the collectors that
    read what the chosen handlers publish are audited too.
    """
    book = None
    if ledger:
        if since or until:
            what = "is compared with the whole log: omit --since and --until"
            raise UserError("--ledger", what)
        book = read_ledger(Path(ledger))
        if topic not in ("", book.topic):
            raise UserError("--ledger", f"is of {book.topic}, not of {topic}")
        topic = book.topic
    selected = _selected(cluster, collector, topic)
    readers = published.readers(cluster, selected) if follow and (collector or topic) else {}
    further = {name: of for name, of in readers.items() if name in cluster.with_sinks}
    names = [name for name in selected if name in cluster.with_sinks]
    if not further:
        names = chosen(cluster, collector, topic)
    asked = replace(Asked.of(topic, since, until), remainder=remainder)
    # The spools come first: what they call acknowledged is then in the log that is audited.
    states, unread = ([], {}) if spool is None else _spools(cluster, collector, asked, spool)
    scopes = dict.fromkeys(names, asked)
    for name, of in further.items():
        topics = {*of, *[topic] * (name in names)}
        # A record is published later than the one that caused it.
        scopes[name] = replace(asked, topic=topics.pop() if len(topics) == 1 else "", until=None)
    audits = {name: ask(cluster, name, one) for name, one in scopes.items()}
    own = {name: audits[name] for name in names}
    followed = spools.follow(cluster, states, own, partial(tallies, cluster))
    left_out = [name for name in cluster.producers if name in cluster.without]
    followed = replace(followed, unread=unread | followed.unread, left_out=left_out)
    scope = resume.kept("collector", "topic", "since", "until", "without")
    if asked.since is not None:  # an age such as 2h would skip records by then
        scope["since"] = datetime.fromtimestamp(asked.since // 1000, UTC).isoformat()
    found = Found(cluster, audits, spools=followed, scope=scope)
    sinkless = [*unaudited(cluster, collector, topic), *(n for n in readers if n not in further)]
    found = replace(found, unaudited=list(dict.fromkeys(sinkless)), published=further)
    if book is None:
        return found
    unlogged = book.acknowledged - sequences(cluster, topic, book.feed)
    return replace(found, ledger=book.feed, acknowledged=len(book.acknowledged), unlogged=unlogged)


def _spools(
    cluster: Cluster, collector: str, asked: Asked, file: str
) -> tuple[list[spools.Spool], spools.Unread]:
    """Return the spools in the audit's scope, and why any could not be read. Raises UserError."""
    if asked.since is not None or asked.until is not None:
        if file:
            raise UserError("--spool", "is compared with the whole sink: omit --since and --until")
        return [], {}

    def wanted(topic: str) -> bool:
        kept = not collector or topic in cluster.collectors[collector].topics
        return kept and asked.topic in ("", topic)

    own = spools.from_file(file) if file else []
    for _, state in own:
        if not (wanted(state.topic) and state.topic in cluster.topics):
            what = f"has a spool for {state.topic}, which this audit does not cover"
            raise UserError(f"--spool {file}", f"{what}: check --topic, --collector, --inventory")
    relays, unread = spools.from_relays(cluster, wanted)
    return [*relays, *own], unread


def tallies(cluster: Cluster, name: str, spool_ids: Collection[str]) -> list[dict[str, Any]]:
    """Return what each sink of a collector holds of these spools. Raises OSError if one cannot be
    read.
    """
    options = shlex.join(f"--spool={one}" for one in sorted(spool_ids))
    line, seconds = command(cluster, name, "tally", options), patience(cluster.promise, Asked())
    told, unasked = tasks.split(printed(cluster, name, line, seconds))
    if unasked:
        raise OSError("; ".join(f"{host}: {why}" for host, why in unasked.items()))
    return list(told.values())


def chosen(cluster: Cluster, collector: str, topic: str) -> list[str]:
    """Return the collectors that the options select. Raises UsageError if there is none."""
    every = cluster.with_sinks
    if collector in cluster.collectors.keys() - every.keys():
        letters = cluster.collectors[collector].dead_letter
        remedy = (
            f"standfastctl status shows its lag, standfastctl records {letters} its dead letters, "
            f"and standfastctl refill --dead-letters --collector {collector} retries them"
        )
        raise UsageError(f"{collector} {NO_SINK}", remedy)
    if collector and collector not in every:
        there = ", ".join(every) or "none"
        raise UsageError(f"{collector}: no such collector; there are {there}")
    found = [
        name
        for name, one in every.items()
        if collector in ("", name) and (not topic or topic in one.topics)
    ]
    if not found:
        why = "".join(f"; {name} {NO_SINK}" for name in unaudited(cluster, "", topic))
        raise UsageError(f"no collector keeps {topic or 'anything'}{why}")
    return found


def with_letters(cluster: Cluster, collector: str, topic: str) -> list[str]:
    """Return the selected collectors, with a sink or without. Raises UsageError for none."""
    every = cluster.collectors
    if not (found := _selected(cluster, collector, topic)):
        there = ", ".join(f"{n} ({', '.join(of.topics)})" for n, of in every.items()) or "none"
        raise UsageError(f"--collector and --topic select no collector; there are {there}")
    for name in found:
        if topic and not every[name].sink and len(every[name].topics) > 1:
            what = f"{name} has no sink, so its dead letters are taken for all its topics at once"
            raise UsageError(f"{what}: omit --topic, or name another --collector")
    return found


def _selected(cluster: Cluster, collector: str, topic: str) -> list[str]:
    every = cluster.collectors.items()
    return [n for n, of in every if collector in ("", n) and topic in ("", *of.topics)]


def unaudited(cluster: Cluster, collector: str, topic: str) -> list[str]:
    """Return the handlers without a sink that the options would select."""
    return [name for name in _selected(cluster, collector, topic) if name not in cluster.with_sinks]


def ask(cluster: Cluster, name: str, asked: Asked) -> Audit:
    """Audit one collector on each host that has its own sink, or on one. Raises RemoteError if the
    brokers disagree on a leader.
    """
    kept = cluster.collectors[name].topics
    connect.agree_on_leaders(cluster, [asked.topic] if asked.topic else kept)
    line = command(cluster, name, "audit", asked.options())
    topics = [cluster.topics[topic] for topic in kept]
    more = sum(topic.partitions * PARTITION + (topic.size or 0) / SLOWEST for topic in topics)
    seconds = patience(cluster.promise, asked) + more
    answers = printed(cluster, name, line, seconds)
    for host, answer in answers.items():
        if isinstance(answer, dict) and any("proven" not in row for row in answer["partitions"]):
            answers[host] = OSError(
                f"{host}: its audit is of an earlier version: standfastctl deploy"
            )
    told, unasked = tasks.split(answers)
    return together(told.values(), unasked)


def patience(promise: Promise, asked: Asked) -> float:
    """Return one host's timeout in seconds, which grows with the bytes promised for the range."""
    days = ((asked.until or time.time() * 1000) - (asked.since or 0)) / 86_400_000
    kept = promise.retention_days + promise.outage_days
    return SECONDS + min(days, kept) * promise.bytes_per_day / SLOWEST


def printed(
    cluster: Cluster, name: str, line: str, seconds: float = SECONDS
) -> dict[str, dict[str, Any] | OSError]:
    """Run a command that prints JSON on the hosts of a collector's sink, as on_its_hosts does."""
    return on_its_hosts(
        cluster, name, lambda host: json.loads(connect.run(cluster, host, line, seconds))
    )


def on_its_hosts[T](cluster: Cluster, name: str, ask: Callable[[str], T]) -> dict[str, T | OSError]:
    """Call `ask(host)` for all hosts if each has its own sink (SQLite), or for the
    first that answers (PostgreSQL). Returns each host's answer, or its OSError.
    """
    if cluster.in_parts(name):
        return connect.each(cluster.there(cluster.hosts), ask)
    answers: dict[str, T | OSError] = {}
    for host in cluster.there(cluster.hosts):
        answers = connect.each([host], ask)
        if not isinstance(answers[host], OSError):
            break
    return answers


def sequences(cluster: Cluster, topic: str, feed: str) -> Ranges:
    """Return a feed's sequence numbers in the log. Raises OSError if the read is incomplete."""
    from standfast.records import of_feed

    # A feed uses no transactions, so its records count even behind another's open transaction.
    log = connect.topic_log(cluster, topic, SECONDS, isolation="read_uncommitted", silence=SECONDS)
    found = Ranges.of(sequence for _, sequence in of_feed(log, feed))
    log.whole()
    return found


def command(cluster: Cluster, name: str, what: str, options: str) -> str:
    """Build a `standfast` command for a collector's current set."""
    line = f"standfast {what} {COLLECTOR.format(name)} {options}".rstrip()
    return tool(as_collector(name, cluster.tls, line))
