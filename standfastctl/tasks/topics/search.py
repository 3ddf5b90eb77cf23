"""A search for a key or a text. A host reads the log, and sends only the matches."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from confluent_kafka import consistent, murmur2

from standfast.common.formats import few
from standfast.errors import UserError
from standfastctl import connect, resume
from standfastctl.cluster.model import Cluster, Handler
from standfastctl.cluster.observed.snapshot import NONSENSE
from standfastctl.cluster.system.shell import tool
from standfastctl.cluster.topics.move import PLACE, Span
from standfastctl.errors import RemoteError
from standfastctl.tasks.audit.audit import Asked
from standfastctl.tasks.topics.log import Log
from standfastctl.tasks.topics.text import spellings
from standfastd.topics.find import Query, Result

GRACE_SECONDS = 60.0  # beyond the search's own time, since a partition may be silent


@dataclass(frozen=True)
class Filter:
    """The options of a search. `offset` has where it begins, as "trades/3:1040,trades/5:977"."""

    key: str = ""
    text: str = ""
    all_partitions: bool = False
    offset: str = ""
    wait: float = 120.0


def query(
    cluster: Cluster, log: Log, spans: dict[str, Span], asked: Asked, wanted: Filter, count: int
) -> Query:
    """Return what a host is to search. Raises UserError for a wrong offset."""
    starts = _starts(wanted.offset, spans)
    # It reads to the end in spite of --until: a wrong clock may have dated an earlier record later.
    since = {} if asked.since is None else log.at(spans, asked.since)
    left = {
        int(place.partition("/")[2]): (max(first, since.get(place, 0), starts.get(place, 0)), end)
        for place, (first, end) in spans.items()
        if place in (starts or spans)
    }
    keys, texts = (spellings(one) if one else set() for one in (wanted.key, wanted.text))
    # Java's partitioner, which the feed uses too, and librdkafka's.
    usual = {partitioner(key, len(spans)) for key in keys for partitioner in (murmur2, consistent)}
    if starts or wanted.all_partitions:
        usual = set()
    return Query(
        cluster.bootstrap.split(","), asked.topic,
        [(number, *span) for number, span in left.items() if number in usual],
        [(number, *span) for number, span in left.items() if number not in usual],
        [key.hex() for key in keys], [text.hex() for text in texts],
        asked.since, asked.until, count, wanted.wait,
    )  # fmt: skip


def _starts(offsets: str, spans: Mapping[str, Span]) -> dict[str, int]:
    found = {}
    for word in filter(None, map(str.strip, offsets.split(","))):
        named = PLACE.fullmatch(word)
        if not (named and named[3]) or (place := f"{named[1]}/{int(named[2])}") not in spans:
            raise UserError(word, f"should be an offset in {few(spans, 3)}, such as {min(spans)}:7")
        if int(named[3]) > spans[place].end:
            raise UserError(word, f"is behind the log's end, which is {spans[place].end}")
        found[place] = int(named[3])
    return found


def found(cluster: Cluster, asked: Query) -> Result:
    """Search on the first host that can. Raises RemoteError."""
    line, failures = tool(shlex.join(["standfast", "find", json.dumps(asdict(asked))])), []
    for host in cluster.there(cluster.hosts):
        try:
            return Result(**printed(cluster, host, line, asked.seconds + GRACE_SECONDS))
        except OSError as error:
            failures.append(str(error))
    raise RemoteError(f"no host could search: {'; '.join(failures)}", "standfastctl status")


def incomplete(asked: Query, unread: Mapping[str, str]) -> RemoteError:
    """Return the error of a search that stopped at these "trades/3:1040", each for a reason."""
    epoch, bounds = datetime.fromtimestamp(0, UTC), {"since": asked.since, "until": asked.until}
    times = {  # an age such as 2h would mean another time by then
        option: (epoch + timedelta(milliseconds=at)).isoformat()
        for option, at in bounds.items()
        if at is not None
    }
    why = few(dict.fromkeys(unread.values()), 3, "; ")
    line = resume.command(offset=",".join(unread), **times)
    return RemoteError(f"the search is incomplete, and stopped at {few(unread, 3)}: {why}", line)


def unsearched(cluster: Cluster, topic: str, spans: Mapping[str, Span]) -> str:
    """Return a sentence if the log may have deleted records, with who may still have them."""
    settings = cluster.topics[topic].settings if topic in cluster.topics else {}
    is_compacted = "compact" in str(settings.get("cleanup.policy"))
    if not (is_compacted or any(span.first for span in spans.values())):
        return ""
    plain = (of for of in cluster.collectors.values() if not isinstance(of, Handler))
    keepers = few(of.name for of in plain if topic in of.topics)
    more = f": query `events` in the sinks of {keepers}" if keepers else ""
    return f"what retention or compaction has deleted from the log was not searched{more}"


def printed(cluster: Cluster, host: str, line: str, seconds: float) -> Any:
    """Return a command's JSON. Raises OSError with the host's own last word."""
    done = connect.ended(cluster, host, line, seconds)
    said = done.stderr.strip().rpartition("\n")[2].removeprefix("standfast: ")
    if "no such subcommand" in said or done.exited == 127:
        raise RemoteError(f"{host}: it has no Standfast, or an earlier one: standfastctl deploy")
    if done.exited:
        raise RemoteError(f"{host}: {said or 'the connection was lost, or the command was killed'}")
    try:
        return json.loads(done.stdout)
    except ValueError as error:
        raise RemoteError(f"{host}: {NONSENSE} ({error})") from None
