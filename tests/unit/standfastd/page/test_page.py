"""The page says what `status` says, calls nothing good that it has not read, and is served."""

from __future__ import annotations

import json
import threading
from collections.abc import Iterator
from contextlib import closing
from dataclasses import asdict, replace
from http.client import HTTPConnection

import pytest

from standfast.common.metrics.text import Sample, parsed, sample, text
from standfastctl.cluster.status.overview import disk_view
from standfastd.page import draw, history
from standfastd.page.serve import Server
from standfastd.page.sight import Sight
from standfastd.page.view import DAY, View, utc
from standfastd.probe import cluster_figures, topic_usage
from standfastd.retention.usage import Usage
from standfastd.timeline.events import event
from tests.unit import snapshots_base as captured
from tests.unit.page_base import CONFIG, producer, sight

UNSEEN = ("unreadable",)  # answers that were cut short on their way to the controller


def viewed(*more: Sample) -> View:
    healthy = sight("healthy")
    return View(CONFIG, replace(healthy, samples=[*healthy.samples, *more]))


@pytest.mark.parametrize("name", [name for name in captured.names() if name not in UNSEEN])
def test_its_word_is_that_of_fab_status(name: str) -> None:
    assert View(CONFIG, sight(name)).state() == captured.judged(captured.seen(name)).state


def test_a_disk_is_full_on_the_day_that_fab_status_says() -> None:
    seen = captured.seen("disk-full")
    left = {n: disk_view(captured.LAB, seen.machines[n]).days_left for n in CONFIG.brokers}
    assert any(left.values()) and not all(left.values())
    rows = View(CONFIG, sight("disk-full")).disks()
    assert {n: rows[n][1].text for n in left} == {
        n: utc(seen.at + days * DAY) if days else "never, at this rate" for n, days in left.items()
    }


def test_metrics_that_nobody_renews_are_never_good() -> None:
    old = replace(sight("healthy"), at=sight("healthy").at + 61)
    assert View(CONFIG, old).state() == "unreachable"
    assert 'class="good"' in draw.page(CONFIG, sight("healthy"))
    assert 'class="good"' not in draw.page(CONFIG, old)


def test_what_any_hosts_audit_has_found_counts() -> None:
    def audit(host: str, missing: int) -> Iterator[Sample]:
        of = {"host": host, "collector": "archive"}
        yield sample("audit_proof_timestamp_seconds", 1, **of)
        yield sample("audit_missing_records", missing, **of)

    found = viewed(*audit("kafka1", 0), *audit("kafka2", 40)).audits()
    assert found["archive"][0] == ("40 missing", "bad")
    assert [viewed(*audit("kafka1", n)).state() for n in (0, 40)] == ["full", "degraded"]
    assert found["collector"][0].tone == "unknown"


def test_a_replica_that_is_not_fetched_stops_writes() -> None:
    stuck = sample("broker_unfetched", 1, host="kafka2", replica="trades-0")
    assert viewed(stuck).state() == "down"


def test_a_paused_consumer_is_shown_with_its_resume_and_is_no_fault() -> None:
    answers, healthy = captured.answers("healthy"), sight("healthy")
    answers["groups"]["archive"]["waiting"] = healthy.at - 3600

    def shown() -> Sight:
        found = parsed(text(cluster_figures.of_consumers(answers, healthy.at)), host="kafka1")
        return replace(healthy, samples=[*healthy.samples, *found])

    assert View(CONFIG, shown()).state() == "degraded"
    answers["controls"] = {"archive": {"paused_by": "ops@desk", "paused_at": 86_400}}
    assert View(CONFIG, shown()).state() == "full"
    html = draw.page(CONFIG, shown())
    assert all(part in html for part in ("ops@desk", "1970-01-02", "consumer resume archive"))


def test_an_alarm_comes_with_what_to_do() -> None:
    stands = sample("alarm_active", 1, cause="sink-away-archive", host="kafka1")
    ended = sample("alarm_active", 0, cause="disk", host="kafka1")
    ((cause, where, _, advice),) = viewed(stands, ended).alarms()
    assert (cause, where, advice.cause) == ("sink-away-archive", "kafka1", "sink-away-COLLECTOR")


def test_an_alarm_says_its_own_sentence_and_a_command_that_can_be_typed() -> None:
    stands = sample("alarm_active", 1, cause="restarts-kafka", host="kafka1")
    html = draw.page(CONFIG, Sight(0, 300, [stands], [event(0, "alarm", "restarts-kafka: <3")]))
    assert "5 min ago: &lt;3. <b>Do:</b> <code>journalctl -u kafka</code>" in html


def test_it_shows_who_holds_records_and_the_applications_lag() -> None:
    held = {"host": "kafka1", "holder": "billing", "why": "has not read them"}
    figures = {"records": 1200, "bytes": 2e9, "seconds": 7200}
    view = viewed(
        *(sample(f"retention_held_{what}", value, **held) for what, value in figures.items()),
        sample("retention_disk_seconds", 3600, host="kafka1"),
        sample("application_lag_records", 4321, host="kafka1", group="billing"),
    )
    page = draw.page(CONFIG, view.sight)
    assert all(text in page for text in ("billing has not read them", "1,200 (2.0 GB)", "4,321"))
    assert view.disks()["kafka2"][1].tone == "bad"


def test_it_shows_the_largest_topics_and_what_is_unknown_of_them() -> None:
    now = sight("healthy").at
    topics = {f"idle{n}": Usage(1, 0, 0, 0.0, None, {}) for n in range(500)}
    topics["trades"] = Usage(6, 1200, 5 * 10**6, 2.5, int((now - 7300) * 1000), {"a": 7, "b": None})
    topics["dark"] = Usage(1, None, 10, None, None, None)
    published = text(topic_usage.samples(topics))
    others = [one for one in sight("healthy").samples if "topic" not in one.labels]
    both = [*others, *parsed(published, host="kafka1"), *parsed(published, host="kafka2")]
    rows, none = (View(CONFIG, Sight(0, now, samples)).topics() for samples in (both, others))
    shown = {topic: [cell.text for cell in row] for topic, row in rows.items()}
    assert shown["trades"] == ["1,200", "5.0 MB", "2.5", "2 h", "a (7), b (unknown)"]
    assert shown["dark"] == ["unknown", "0.0 MB", "unknown", "unknown", "unknown"]
    assert shown["idle0"][3:] == ["", "none"] and list(shown)[-1] == "and 472 more"
    assert {cell.text for row in none.values() for cell in row} == {"unknown"}


def test_no_sentence_becomes_html() -> None:
    evil = '"><script>alert(1)</script>'
    seen = Sight(0, 9, events=[event(5, "alarm", evil, evil)], complaints=[evil])
    assert "<script" not in draw.page(CONFIG, seen)


def test_a_sight_is_the_same_after_its_way_over_ssh() -> None:
    sent = sight("last-stand")
    came = Sight.of(json.loads(json.dumps(asdict(sent))))
    assert draw.page(CONFIG, came) == draw.page(CONFIG, sent)


def test_a_time_that_nobody_watched_is_a_gap_and_no_change() -> None:
    found = history.runs([(0, 0), (15, 0), (90, 0), (105, 2)], 15)
    assert found == [(0, 30, 0), (90, 105, 0), (105, 120, 2)]
    assert list(history.changes(found)) == [event(105, "state", "from full to last stand")]


@pytest.fixture
def port() -> Iterator[int]:
    """Of a page whose Prometheus is away."""
    config = replace(CONFIG, prometheus="127.0.0.1:1", names=("monitor1",))
    with Server("127.0.0.1:0", config, lambda since: history.sight(config, since)) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield server.server_port
        server.shutdown()


def asked(port: int, path: str, body: object = None, by: str = "127.0.0.1") -> tuple[int, str]:
    door = HTTPConnection("127.0.0.1", port, timeout=60, source_address=(by, 0))
    door.request("POST" if body else "GET", path, json.dumps(body).encode() if body else None)
    with door.getresponse() as answer:
        return answer.status, answer.read().decode()


def test_without_its_prometheus_it_says_so(port: int) -> None:
    code, html = asked(port, "/?hours=1")
    assert code == 200
    assert "<title>unreachable" in html
    assert "Prometheus at 127.0.0.1:1 is unreachable" in html
    assert 'id="away-host"' in asked(port, "/runbook")[1]
    assert {asked(port, path)[0] for path in ("/?hours=0", "/?hours=x", "/../page.css")} == {404}


def test_a_web_page_whose_name_resolves_to_the_monitor_reads_nothing(port: int) -> None:
    def code(host: str, path: str = "/runbook") -> int:
        with closing(HTTPConnection("127.0.0.1", port, timeout=60)) as door:
            door.request("GET", path, headers={"Host": host})
            return door.getresponse().status

    own = ("localhost:9180", "Monitor1:9180", "10.0.0.31", "[::1]:80")
    assert {code(host) for host in own} == {200}
    foreign = ("other.example:9180", "127.0.0.1.example", "monitor1.example", "", "[]")
    assert {code(host, path) for host in foreign for path in ("/", "/runbook")} == {403}


def test_its_own_machine_alone_raises_an_alarm(
    port: int, capfd: pytest.CaptureFixture[str]
) -> None:
    alert = {"labels": {"cause": "c"}, "annotations": {"summary": "s", "description": "d"}}
    body = {"alerts": [{**alert, "status": "firing"}, {**alert, "status": "resolved"}]}
    assert asked(port, "/alerts", body, by="127.0.0.2")[0] == 403
    assert asked(port, "/alerts", ["nonsense"])[0] == 400
    assert asked(port, "/alerts", body)[0] == 200
    assert capfd.readouterr().err == "<2>alarm c: s: d\n<2>over c: resolved\n"


def with_app1(name: str, samples: list[Sample]) -> View:
    seen = sight(name)
    others = [one for one in seen.samples if one.labels["host"] != "app1"]
    return View(replace(CONFIG, producers=("app1",)), replace(seen, samples=others + samples))


def test_a_producer_is_shown_while_nothing_else_answers() -> None:
    samples = producer(900, waiting_records=1200, oldest_seconds=300, used_bytes=12)
    html = draw.page(replace(CONFIG, producers=("app1",)), Sight(0, 900, samples))
    cells = '<td class="good">up</td><td class="">1,200</td><td class="bad">5 min</td>'
    assert f'app1 trades</th>{cells}<td class="">12%</td>' in html


@pytest.mark.parametrize(
    ("samples", "relay"),
    [
        (lambda at: [], "unknown"),
        (lambda at: [sample("relay_up", 0, host="app1")], "down"),
        (lambda at: producer(at - 61), "down"),
        (lambda at: producer(at, used_bytes=80), "up"),
        (lambda at: producer(at, damaged_records=1), "up"),
    ],
)
def test_a_producer_that_is_unread_or_at_fault_is_not_full_health(samples, relay: str) -> None:
    at = sight("healthy").at
    assert with_app1("healthy", producer(at)).state() == "full"
    view = with_app1("healthy", samples(at))
    assert (view.state(), view.troubled()) == ("degraded", ["app1"])
    assert [row[0].text for row in view.producers().values()] == [relay]


def test_a_sqlite_file_that_may_lack_rows_is_not_full() -> None:
    labels = {"host": "kafka2", "collector": "collector"}
    states = [
        viewed(Sample("standfast_collector_file_complete", n, labels)).state() for n in (1, 0)
    ]
    assert states == ["full", "degraded"]
