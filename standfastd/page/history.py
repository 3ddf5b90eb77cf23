"""Asks a monitor's Prometheus for all that the page shows."""

from __future__ import annotations

import http.client
import json
import math
import time
from collections.abc import Iterator
from contextlib import closing
from itertools import pairwise
from typing import Any
from urllib.parse import urlencode

from standfast.common.metrics.text import Sample
from standfastd.page.sight import STATES, Config, Series, Sight, subject
from standfastd.page.view import FRESH
from standfastd.probe.cluster_alarms import LATE
from standfastd.probe.cluster_figures import DOWN
from standfastd.timeline.events import Event, event

PATIENCE = 10.0  # seconds for one answer
SCRAPE = 15  # seconds
POINTS, FINE = 240, 5760  # points of a plot; points for finding events (a day's scrapes)
NOW = '{__name__=~"standfast_.+|ALERTS", __name__!="standfast_event_timestamp_seconds"}'
LIVE = f"and on (host) time() - standfast_probe_timestamp_seconds < {FRESH}"
RUNG = (  # as View.state
    f"({DOWN} * group(standfast_broker_unfetched {LIVE}) or min(standfast_cluster_state {LIVE}))"
)
UNSTORED = (
    f"standfast_consumer_lag_seconds > {LATE} or standfast_collector_sink_up == 0"
    " or standfast_collector_stuck_partitions > 0 or standfast_collector_file_complete == 0"
)
UNREACHED = 'max(up{role!="producer"}) == 0'
STATE = f"{RUNG} > 0 or group({UNSTORED}) or {RUNG} or {len(STATES) - 1} + ({UNREACHED})"
# Without the JMX agents: what the fastest collector stores.
RATE = (
    'sum(rate(kafka_received_records_total{topic!~"__.*|standfast.(canary|copy..*)"}[@]))'
    " or max(sum by (collector, file)"
    ' (rate(standfast_collector_records_total{outcome="new"}[@])))'
)
PAUSE = "max(max_over_time(standfast_collector_pause_seconds[@]))"
WARNINGS = 'ALERTS{alertstate="firing", raised_by="prometheus"}'


def ask(address: str, expression: str, **span: float) -> list[dict[str, Any]]:
    """Query the Prometheus at "address:port", and return the series. `span` (`start`, `end`,
    `step`, in seconds) makes it a range query. Raises OSError.
    """
    path = f"/api/v1/query{'_range' if span else ''}?{urlencode({'query': expression, **span})}"
    try:
        with closing(http.client.HTTPConnection(address, timeout=PATIENCE)) as connection:
            connection.request("GET", path)
            said = connection.getresponse().read()
    except (OSError, http.client.HTTPException) as error:
        raise OSError(f"Prometheus at {address} is unreachable: {error}") from error
    try:
        return list(json.loads(said)["data"]["result"])
    except (ValueError, KeyError, TypeError):
        raise OSError(f"Prometheus at {address}: {said[:200].decode(errors='replace')}") from None


def samples(address: str, expression: str) -> list[Sample]:
    """What an expression gives now. Raises OSError."""
    return [
        Sample(one["metric"].pop("__name__", ""), float(one["value"][1]), one["metric"])
        for one in ask(address, expression)
    ]


def sight(config: Config, since: float) -> Sight:
    """Return the cluster's state and its history `since` (Unix s). Errors become complaints."""
    try:
        return _sight(config, since, time.time())
    except OSError as error:
        return Sight(since, time.time(), complaints=[str(error)])


def _sight(config: Config, since: float, now: float) -> Sight:
    def over_time(expression: str, step: int, end: float) -> list[dict[str, Any]]:
        start = end - max(0, end - since) // step * step
        return ask(config.prometheus, expression, start=start, end=end, step=step)

    def series(expression: str, step: int, end: float = now) -> Series:
        found = over_time(expression, step, end)
        return [(at, float(value)) for one in found for at, value in one["values"]]

    told = f"max_over_time(standfast_event_timestamp_seconds[{math.ceil(now - since)}s]) >= {since}"
    events = [Event.of(one) for one in samples(config.prometheus, told)]
    fine = max(SCRAPE, math.ceil((now - since) / FINE))
    last = now // fine * fine  # so that an event has the same time whenever it is asked for
    states = runs(series(STATE, fine, last), fine)
    events += changes(states)
    means = {row.cause: row.means for row in config.runbook}
    for one in over_time(WARNINGS, fine, last):
        cause, of = one["metric"]["cause"], ", ".join(subject(one["metric"]))
        name = f"{cause} ({of})" if of else cause
        for begin, end, _ in runs([(at, 1) for at, _ in one["values"]], fine):
            earlier = ", from before" if begin < since + fine else ""
            events.append(event(begin, "alarm", f"{name}{earlier}: {means.get(cause, 'firing')}"))
            events += [event(end, "over", f"{name}: resolved")] if end <= now else []
    if states:  # a young cluster's plots are not mostly empty
        since = max(since, min(states[0][0], now - 20 * SCRAPE))
    step = max(SCRAPE, math.ceil((now - since) / POINTS))
    rate = series(RATE.replace("@", f"{step + 2 * SCRAPE}s"), step)
    pause = series(PAUSE.replace("@", f"{step}s"), step)
    return Sight(since, now, samples(config.prometheus, NOW), events, step, rate, pause, states)


def runs(points: Series, step: float) -> list[tuple[float, float, int]]:
    """Begin, end and value of each stretch of equal points without a gap."""
    found: list[tuple[float, float, int]] = []
    for at, value in points:
        goes_on = found and found[-1][2] == value and at - found[-1][1] < step / 2
        found.append((found.pop()[0] if goes_on else at, at + step, int(value)))
    return found


def changes(states: list[tuple[float, float, int]]) -> Iterator[Event]:
    """Yield an event for each change of the cluster's state."""
    for (_, _, before), (at, _, state) in pairwise(states):
        if state != before:
            yield event(at, "state", f"from {STATES[before]} to {STATES[state]}")
