"""A small topic may be kept for long, or for ever; its `size` counts, and deletes nothing."""

from __future__ import annotations

from pathlib import Path

import pytest

from standfast.common.servers import local
from standfast.host.probe.cluster_alarms import Seen, States
from standfast.host.probe.topic_faults import outgrown
from standfastctl.cluster.files.render import file_sets
from standfastctl.cluster.settings.values import demand, topic_values
from tests.unit.inventory_base import loaded, problems
from tests.unit.verify_base import ARTIFACTS

YEAR, LAG = "retention.ms: 31536000000", "min.compaction.lag.ms"
RISK = (
    "accept_risk: [{setting: topics.rates.settings.cleanup.policy, reason: only the last counts}]"
)


def rates(settings: str, size: str = "size: 100MB") -> str:
    return f"topics: {{rates: {{partitions: 1, settings: {{{settings}}}, {size}}}}}"


@pytest.mark.parametrize(
    "settings",
    [
        YEAR,
        "retention.ms: -1",
        "cleanup.policy: compact",
        "cleanup.policy: compact, retention.ms: -1",
    ],
)
def test_the_disk_check_counts_its_size_and_not_its_days(tmp_path: Path, settings: str) -> None:
    without, cluster = loaded(tmp_path), loaded(tmp_path, rates(settings))
    assert demand(cluster).kept == demand(without).kept + 10**8
    assert topic_values(cluster, cluster.topics["rates"])["retention.bytes"] == "-1"


@pytest.mark.parametrize(
    ("over", "place", "says"),
    [
        (rates(YEAR, ""), "promise.disk", "if rates is small, give it a `size`"),
        (rates("retention.ms: -1", ""), "topics.rates.size", "is missing, and retention.ms is -1"),
        (rates(YEAR, "size: 70GB"), "promise.disk", "beside sizes of 70 GB"),
        (
            "applications: {a: {creates: [a-*], size: 70GB}}",
            "promise.disk",
            "beside sizes of 70 GB",
        ),
        (
            "applications: {a: {reads: [trades], size: 1GB}}",
            "applications.a.size",
            "without creates",
        ),
        (rates("retention.ms: 1000"), "topics.rates.settings.retention.ms", "accept_risk"),
        (
            rates(f"cleanup.policy: compact, {LAG}: 0"),
            "topics.rates.settings.cleanup.policy",
            "accept_risk",
        ),
        (
            "topics: {trades.dead-letter: {size: 1GB, settings: {cleanup.policy: compact}}}",
            "topics.trades.dead-letter.settings.cleanup.policy",
            "accept_risk",
        ),
    ],
)
def test_what_would_not_fit_or_could_lose_records_is_refused(
    tmp_path: Path, over: str, place: str, says: str
) -> None:
    (problem,) = problems(tmp_path, over)
    assert problem.startswith(f"{place}: ")
    assert says in problem


def test_compaction_spares_the_promised_days_unless_the_risk_is_accepted(tmp_path: Path) -> None:
    def lag(*patches: str) -> str | None:
        cluster = loaded(tmp_path, rates("cleanup.policy: compact"), *patches)
        return topic_values(cluster, cluster.topics["rates"]).get(LAG)

    assert lag() == str(14 * 86_400_000)
    assert lag(RISK) is None


def test_the_probe_tells_of_what_outgrows_its_size(tmp_path: Path) -> None:
    own = "applications: {a: {creates: [a-*], size: 3MB}}"
    cluster = loaded(tmp_path, rates(YEAR, "size: 2MB"), own, "consumers: {mine: REMOVED}")
    (tmp_path / "secret").write_text("hunter2")
    sets = file_sets(cluster, cluster.hosts["kafka1"], ARTIFACTS)
    file = tmp_path / "probe.toml"
    file.write_text(next(s for s in sets if s.service == "probe").files[file.name])
    sizes = local.read(file).sizes
    places = [("rates", 0), ("rates-eu", 0), ("a-x", 0), ("a-y", 1)]
    found = outgrown(sizes, dict.fromkeys(places, 2 * 10**6))
    assert found == ["applications.a.size is 3 MB, and 4 MB are used"]
    states, seen = States(), Seen("kafka1", {"kafka1": "leader"}, outgrown=found)
    assert [word.cause for now in (0, 600) for word in states.take(seen, now)] == ["outgrown"]
