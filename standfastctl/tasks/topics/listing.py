"""`standfastctl topics`: each topic's size, rate, oldest record, and its readers with their lag."""

from __future__ import annotations

import json
import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import asdict

from rich.table import Table

from standfastctl import connect, tasks
from standfastctl.cluster.settings.retention import policy
from standfastctl.cluster.sizes import show_size
from standfastctl.errors import RemoteError
from standfastctl.tasks.space.readers import log_of
from standfastctl.tasks.topics.text import local_time, safe
from standfastd.retention.rule import Policy
from standfastd.retention.usage import Usage, ends_of, usage

NEXT = "standfastctl status"


def main(seconds: float, as_json: bool) -> int:
    """Print the topics. Return 0, or 1 if something could not be read. Raises RemoteError."""
    cluster = connect.begin("topics of")
    connect.measure(cluster)
    log, hosts = log_of(cluster), {name: host.broker_id for name, host in cluster.hosts.items()}
    try:
        log.look(hosts.values())
    except OSError as error:
        raise RemoteError(f"kafka: {error}", NEXT) from error
    before = ends_of(log)
    time.sleep(seconds)
    rules = Policy(**policy(cluster))
    topics, complaints = usage(log, rules, hosts, cluster.canary.name, before, ends_of(log))
    if as_json:
        found = {name: asdict(of) for name, of in topics.items()}
        print(json.dumps({"topics": found, "complaints": complaints}, indent=1))
    else:
        tasks.console().print(table(topics))
    for why in complaints:
        print(f"standfast: {safe(why)}; next: {NEXT}", file=sys.stderr)
    return 1 if complaints else 0


def table(topics: Mapping[str, Usage]) -> Table:
    """Return a line for each reader of each topic."""
    shown = Table(box=None, padding=(0, 2, 0, 0), pad_edge=False, header_style="bold")
    for title in ("topic", "partitions", "records", "size", "records/s", "oldest", "reader", "lag"):
        is_text = title in ("topic", "oldest", "reader")
        shown.add_column(title, justify="left" if is_text else "right", overflow="fold")
    for name, of in topics.items():
        oldest = "-" if of.records == 0 else _cell(of.oldest, lambda at: local_time(at, "minutes"))
        cells = [name, str(of.partitions), _cell(of.records), _cell(of.bytes, show_size)]
        cells += [_cell(of.records_per_second, "{:,.1f}".format), oldest]
        readers = [(safe(reader), _cell(lag)) for reader, lag in (of.lag or {}).items()]
        for reader in readers or [("unknown" if of.lag is None else "-", "")]:
            shown.add_row(*cells, *reader)
            cells = [""] * len(cells)
    return shown


def _cell[T](value: T | None, form: Callable[[T], str] = "{:,}".format) -> str:
    return "unknown" if value is None else form(value)
