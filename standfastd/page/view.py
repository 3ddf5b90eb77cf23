"""What the page says of a sight: the verdict, and each table's rows. Pure.

What was not read is shown as unknown, never as good.

Over 300 lines: one method for each table of the page.
"""

from __future__ import annotations

import math
import re
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from standfast.common.formats import few, span
from standfast.common.metrics.text import PREFIX, Sample
from standfast.common.servers.proofs import VALID_SECONDS
from standfastd.alert import relay
from standfastd.page.sight import STATES, Advice, Config, Sight, subject
from standfastd.probe.asker import LEAST_FREE
from standfastd.probe.certificates import SOON
from standfastd.probe.cluster_alarms import LATE

FRESH = 60.0  # seconds after which a probe's look counts no more
DAY = 86_400.0
MOST_TOPICS = 30
PAUSED = "consumer_paused_timestamp_seconds"
RUNGS = {
    "full": "All replicas are in sync, and all voters are healthy.",
    "degraded": "All partitions accept writes, but something is down or lagging.",
    "last stand": "The last replica accepts writes alone.",
    "down": "Some or all writes fail.",
}
UNREACHABLE = "No machine is reporting. The cluster may be down, or unreachable from here."
NEVER_COMMITTED = (
    "has never committed an offset; with the settings of STANDFAST_CONSUMER, commit() commits "
    "nothing without store_offsets()"
)


class Cell(NamedTuple):
    """`tone` is good, warn, bad, unknown, or "" for a plain figure."""

    text: str
    tone: str = ""


UNKNOWN, NOTHING = Cell("unknown", "unknown"), Cell("")
Rows = dict[str, list[Cell]]


def utc(at: float, form: str = "%Y-%m-%d") -> str:
    """Unix seconds, written in UTC."""
    return time.strftime(form, time.gmtime(at))


def _position(late: Sample) -> str:
    where = f", on {host}" if (host := late.labels.get("machine")) else ""
    return f"{late.labels['topic']}/{late.labels['partition']}, offset {late.value:.0f}{where}"


class View:
    """One sight of the cluster that `config` describes."""

    def __init__(self, config: Config, sight: Sight) -> None:
        self.config, self.sight = config, sight
        self._by_name: dict[str, list[Sample]] = defaultdict(list)
        for one in sight.samples:
            self._by_name[one.name.removeprefix(PREFIX)].append(one)
        cluster, machine = (
            {one.labels["host"] for one in self._by_name[name] if sight.at - one.value < FRESH}
            for name in ("probe_timestamp_seconds", "machine_timestamp_seconds")
        )
        self.heard = cluster & machine

    def all(self, name: str, **labels: str) -> list[Sample]:
        """The samples with these labels, of the machines whose probe was heard."""
        found = (one for one in self._by_name[name] if one.labels["host"] in self.heard)
        return [one for one in found if labels.items() <= one.labels.items()]

    def most(self, name: str, **labels: str) -> float | None:
        """Return the highest value of the samples with these labels, or None."""
        return max((one.value for one in self.all(name, **labels)), default=None)

    def state(self) -> str:
        """Return one of STATES. The best view counts: a machine that is cut off sees too little.
        But only its own machine sees that a follower is stuck.
        """
        if self.most("broker_unfetched"):
            return "down"
        rung = min((int(one.value) for one in self.all("cluster_state")), default=len(STATES) - 1)
        rows = [*self.consumers().values(), *map(self._disk, self.config.brokers)]
        ill = any(cell.tone == "bad" for row in rows for cell in row) or self._producers_at_fault()
        lacking = self.most("audit_missing_records")
        return STATES[
            max(rung, bool(ill or lacking) or not self.heard >= set(self.config.machines))
        ]

    def troubled(self) -> list[str]:
        """The machines, consumers and producers with something bad in their rows."""
        rows = (*self.machines().items(), *self.consumers().items(), *self.disks().items())
        names = (n for n, row in rows if any(c.tone == "bad" for c in row))
        return list(dict.fromkeys((*names, *self._producers_at_fault())))

    def alarms(self) -> Iterator[tuple[str, str, str, Advice]]:
        """Yield (cause, where, tone, advice) of each standing alarm, the critical ones first."""
        found: dict[tuple[str, str], set[str]] = defaultdict(set)
        for one in self._by_name["alarm_active"]:
            if one.value:
                found["bad", one.labels["cause"]].add(one.labels["host"])
        for labels in (one.labels for one in self._by_name["ALERTS"]):
            if labels["alertstate"] == "firing" and labels.get("raised_by") == "prometheus":
                tone = "bad" if labels["severity"] == "critical" else "warn"
                found[tone, labels["cause"]].update(subject(labels))
        for (tone, cause), where in sorted(found.items()):
            yield cause, ", ".join(sorted(where)), tone, self._advice(cause)

    def _advice(self, cause: str) -> Advice:
        """Return the cause's row of the runbook, with the alarm's own latest sentence."""
        rows = self.config.runbook
        fit = (row for row in rows if re.fullmatch(re.sub("[A-Z]+", ".+", row.cause), cause))
        row = next(fit, None) or next(row for row in rows if row.cause == "other")
        alarms = (one for one in self.sight.events if one.kind == "alarm")
        if last := max(
            (one for one in alarms if one.sentence.startswith(f"{cause}: ")), default=None
        ):
            ago = span(self.sight.at - last.at)
            row = replace(row, means=f"{ago} ago{last.sentence.removeprefix(cause)}")
        return replace(row, do=re.sub("UNIT|CONSUMER", cause.partition("-")[2], row.do))

    def machines(self) -> Rows:
        """Return a row for each machine: broker, replicas in sync, leaders, voter, services."""
        return {n: [*self._broker(n), self._voter(n), self._units(n)] for n in self.config.machines}

    def _broker(self, name: str) -> list[Cell]:
        up, role, replicas, in_sync, leads = (
            self.most(f"broker_{what}", machine=name)
            for what in ("up", "controller", "replicas", "in_sync_replicas", "leaders")
        )
        if name not in self.config.brokers:
            return [NOTHING] * 3
        if not up:
            held = self.most("gate_holds", host=name, server="kafka")
            word = Cell("held by the start gate" if held else "unreachable", "bad")
            return [UNKNOWN if up is None else word, NOTHING, NOTHING]
        if replicas is None:
            return [Cell("up", "good"), UNKNOWN, UNKNOWN]
        copies = Cell(f"{in_sync:.0f}/{replicas:.0f}", "" if in_sync == replicas else "warn")
        return [Cell("controller" if role else "up", "good"), copies, Cell(f"{leads:.0f}")]

    def _voter(self, name: str) -> Cell:
        if name not in self.config.voters:
            return NOTHING
        if not (serves := self.most("voter_up", machine=name)):
            return UNKNOWN if serves is None else Cell("not serving", "bad")
        return Cell("leader" if self.most("voter_leader", machine=name) else "follower", "good")

    def _units(self, name: str) -> Cell:
        if not (units := self.all("unit_up", host=name)):
            return UNKNOWN
        if down := [one.labels["unit"].removesuffix(".service") for one in units if not one.value]:
            return Cell(f"not running: {', '.join(down)}", "bad")
        due = self.all("set_due_timestamp_seconds", host=name)
        return Cell("roll pending", "warn") if due else Cell("all running", "good")

    def consumers(self) -> Rows:
        """Return a row for each consumer: where it runs, its lag in records and in time."""
        return {name: self._consumer(name) for name in self.config.consumers}

    def _consumer(self, name: str) -> list[Cell]:
        units, hosts = self.all("unit_up", unit=f"consumer-{name}.service"), self.config.brokers
        count = sum(one.value for one in units)
        covered = count and name not in self.config.on_each_host
        tone = "good" if count == len(hosts) else "warn" if covered else "bad"
        runs = Cell(f"on {count:.0f} of {len(hosts)}", tone) if units else UNKNOWN
        files = self.all("collector_file_complete", collector=name)
        if paused := self.most(PAUSED, consumer=name) is not None:
            runs = Cell("paused", "warn")
        elif not all(one.value for one in self.all("collector_sink_up", collector=name)):
            runs = Cell("waiting for its sink", "bad")
        elif self.most("collector_stuck_partitions", collector=name):
            runs = Cell("stuck", "bad")
        elif tone == "good" and any(not one.value for one in files):
            runs = Cell("copying rows between files", "bad")
        if (late := self.most("consumer_lag_seconds", consumer=name)) is None:
            return [runs, UNKNOWN, UNKNOWN]
        records = Cell(f"{self.most('consumer_lag_records', consumer=name):,.0f}")
        return [runs, records, Cell(span(late), "bad" if late > LATE and not paused else "")]

    def paused(self) -> Rows:
        """Return a row for each paused consumer: by whom, since when, and how to resume it."""
        return {
            (name := one.labels["consumer"]): [
                Cell(one.labels["by"]),
                Cell(utc(one.value, "%F %T UTC"), "warn"),
                Cell(f"standfastctl consumer resume {name}"),
            ]
            for one in self.all(PAUSED)
        }

    def late(self) -> Rows:
        """Return a row for each consumer that is late or stuck, or has never committed."""
        return {name: [cell] for name in self.config.consumers if (cell := self._late(name))}

    def _late(self, name: str) -> Cell | None:
        counts = self.all("collector_stuck_partitions", collector=name)
        if not counts and self.most("consumer_never_committed", consumer=name):
            return Cell(NEVER_COMMITTED, "warn")
        late = self.all("consumer_late_offset", consumer=name)
        late = [one for one in late if one.labels["host"] == late[0].labels["host"]]  # two report
        stuck = [one for one in late if one.labels["state"] == "stuck"]
        if not stuck and (hosts := [one.labels["host"] for one in counts if one.value]):
            return Cell(f"stuck on {', '.join(hosts)}", "bad")  # its probe has yet to see where
        where = few([_position(one) for one in stuck or late], 3, "; ")
        return Cell(f"{'stuck' if stuck else 'lagging'} at {where}", "bad") if late else None

    def producers(self) -> Rows:
        """Return a row for each spool: its relay, the records that wait, the oldest one's age, its
        fill, and the records set aside or damaged. It needs no word from the cluster.
        """
        return {n: row for name in self.config.producers for n, row in self._producer(name).items()}

    def _producer(self, name: str) -> Rows:
        samples = [one for one in self.sight.samples if one.labels.get("host") == name]
        values = {one.name.removeprefix(PREFIX): one.value for one in samples}
        fresh = self.sight.at - values.get("relay_timestamp_seconds", 0) < FRESH
        if not (fresh and values.get("relay_up", 1)):
            return {name: [Cell("down", "bad") if samples else UNKNOWN, *[UNKNOWN] * 4]}
        rows = {}
        for topic, of in relay.spools(samples).items():
            age, fill = of["oldest_seconds"], of["used_bytes"] / of["limit_bytes"]
            lost = of["set_aside_records"] + of["damaged_records"]
            rows[f"{name} {topic}"] = [
                Cell("up", "good"),
                Cell(f"{of['waiting_records']:,.0f}"),
                Cell(span(age), "bad" if age > relay.OLD else ""),
                Cell(f"{fill:.0%}", "bad" if fill >= relay.FULL else ""),
                Cell(f"{lost:,.0f}", "bad" if lost else ""),
            ]
        return rows

    def _producers_at_fault(self) -> list[str]:
        return [
            name
            for name in self.config.producers
            if any(c.tone in ("bad", "unknown") for r in self._producer(name).values() for c in r)
        ]

    def audits(self) -> Rows:
        """What each collector's own audit has found, how far it is behind, and its oldest proof."""
        return {name: self._audit(name) for name in self.config.collectors}

    def _audit(self, name: str) -> list[Cell]:
        if not (proofs := self.all("audit_proof_timestamp_seconds", collector=name)):
            return [Cell("no proof yet", "unknown") if self.heard else UNKNOWN, NOTHING, NOTHING]
        missing = sum(one.value for one in self.all("audit_missing_records", collector=name))
        verdict = Cell("nothing missing", "good")
        if missing:
            verdict = Cell(f"{missing:,.0f} missing", "bad")
        elif dead := self.most("audit_dead_letters", collector=name):
            verdict = Cell(f"{dead:,.0f} dead letters", "warn")
        behind = self.most("audit_lag_records", collector=name) or 0
        age = max(0.0, self.sight.at - min(one.value for one in proofs))
        proof = Cell(f"{span(age)} ago", "bad") if age > VALID_SECONDS else Cell(f"{span(age)} ago")
        return [verdict, Cell(f"{behind:,.0f}"), proof]

    def applications(self) -> Rows:
        """Return the unread records of each application's group."""
        lags = {one.labels["group"]: one.value for one in self.all("application_lag_records")}
        return {group: [Cell(f"{lag:,.0f}")] for group, lag in sorted(lags.items())}

    def topics(self) -> Rows:
        """Return a row for each of the largest topics: records, size, rate, oldest record, and its
        readers with their lag.
        """
        reporters = {one.labels["host"] for one in self.all("topic_partitions")}
        if not reporters:
            return {"all": [UNKNOWN] * 5}
        host = min(reporters)  # two report for a moment, when one takes over

        def by_topic(name: str) -> dict[str, float]:
            return {one.labels["topic"]: one.value for one in self.all(f"topic_{name}", host=host)}

        def cell(of: Mapping[str, float], topic: str, form: Callable[[float], str]) -> Cell:
            return Cell(form(of[topic])) if topic in of else UNKNOWN

        records, sizes, rates, oldest, readers = map(
            by_topic,
            ("records", "size_bytes", "records_per_second", "oldest_timestamp_seconds", "readers"),
        )
        lags = defaultdict(list)
        for one in self.all("topic_lag_records", host=host):
            lag = "unknown" if math.isnan(one.value) else f"{one.value:,.0f}"
            lags[one.labels["topic"]].append(f"{one.labels['reader']} ({lag})")
        names = sorted(by_topic("partitions"), key=lambda topic: (-sizes.get(topic, 0), topic))
        rows = {
            topic: [
                cell(records, topic, "{:,.0f}".format),
                cell(sizes, topic, lambda size: f"{size / 1e6:,.1f} MB"),
                cell(rates, topic, "{:,.1f}".format),
                NOTHING if records.get(topic) == 0 else cell(oldest, topic, self._age),
                Cell(", ".join(sorted(lags[topic])) or "none") if topic in readers else UNKNOWN,
            ]
            for topic in names[:MOST_TOPICS]
        }
        if more := len(names[MOST_TOPICS:]):
            rows[f"and {more:,} more"] = [*[NOTHING] * 4, Cell("see standfastctl topics")]
        return rows

    def _age(self, at: float) -> str:
        return span(self.sight.at - at) if at < self.sight.at + FRESH else "in the future"

    def holds(self) -> Rows:
        """Return a row for each holder of expired records and its reason: how many, how long."""
        found = {}
        for one in self.all("retention_held_records"):
            labels = {key: one.labels[key] for key in ("holder", "why")}
            size, seconds = (
                self.most(f"retention_held_{what}", **labels) or 0 for what in ("bytes", "seconds")
            )
            much = Cell(f"{one.value:,.0f} ({size / 1e9:,.1f} GB)", "warn")
            found[" ".join(labels.values())] = [much, Cell(span(seconds))]
        return found

    def offsite(self) -> Rows:
        """Return the off-site copy's age and its shipper; no row for a cluster without one."""
        if not self.config.offsite:
            return {}
        if not (cut := self.most("offsite_timestamp_seconds")):
            return {"off-site": [UNKNOWN if cut is None else Cell("none yet", "bad"), NOTHING]}
        age, filling = abs(self.sight.at - cut), self.most("offsite_filling")
        tone = "bad" if age > LATE else "warn" if filling else "good"
        by = [one.labels["host"] for one in self.all("offsite_shipping") if one.value]
        more = ", without older records yet" if filling else ""
        return {"off-site": [Cell(span(age) + more, tone), Cell(", ".join(by) or "nobody")]}

    def disks(self) -> Rows:
        """How much of each disk is free, and the day on which a broker's is full."""
        return {name: self._disk(name) for name in self.config.machines}

    def _disk(self, name: str) -> list[Cell]:
        server = "kafka" if name in self.config.brokers else self.config.voter
        size, free, used, recent = (
            self.most(f"disk_{what}_bytes", host=name, server=server)
            for what in ("size", "free", "used", "recent")
        )
        if size is None or free is None or used is None or recent is None:
            return [UNKNOWN, UNKNOWN]
        tone = "bad" if free < LEAST_FREE * size else ""
        room = Cell(f"{free / 1e9:,.1f} of {size / 1e9:,.1f} GB", tone)
        if name not in self.config.brokers:
            return [room, NOTHING]
        rate = max(self.config.bytes_per_day, recent)
        if (left := self.most("retention_disk_seconds")) is not None:
            return [room, Cell(utc(self.sight.at + left), "bad" if left < DAY else "warn")]
        if free + used >= rate * self.config.days + self.config.sized:  # retention frees it first
            return [room, Cell("never, at this rate", "good")]
        return [
            room,
            Cell(utc(self.sight.at + free / rate * DAY), "bad" if free < rate else "warn"),
        ]

    def certificates(self) -> Rows:
        """Return when each machine's first certificate expires; no rows without certificates."""
        metric, found = "certificate_expiry_timestamp_seconds", {}
        for name in self.config.machines if self.all(metric) else ():
            found[name] = [UNKNOWN, NOTHING]
            if ends := [one.value for one in self.all(metric, host=name)]:
                left = min(ends) - self.sight.at
                tone = "good" if left > max(SOON) * DAY else "warn" if left > 0 else "bad"
                found[name] = [
                    Cell(span(left) if left > 0 else "ended", tone),
                    Cell(utc(min(ends))),
                ]
        return found
