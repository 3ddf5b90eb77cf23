"""`status` and the page name a late or stuck partition, and a script that never commits."""

import time
from copy import deepcopy
from dataclasses import replace

import pytest

from standfast.common.metrics.text import parsed, sample, text
from standfastctl.cluster.model import Handler
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.queries import ask, stalled
from standfastctl.tasks.status import status
from standfastd.page import draw
from standfastd.page.view import View
from standfastd.probe.cluster_figures import of_late
from tests.unit import snapshots_base as captured
from tests.unit.page_base import CONFIG, sight
from tests.unit.tasks.status.status_base import LAB, SETS, drawn

SCRIPT, NOW = "large-trades", time.time()
WHERE = "trades/5, offset 6787, on kafka3"


def behind(name, *partitions, uptime=600, restarts=0, state="healthy"):
    """The answers of a cluster in which `name` is behind in (partition, offset, host, seconds)."""
    answers = captured.answers(state) | {"at": NOW}
    ends = answers["ends"]["ends"]["trades"] = {str(n): 7000 for n in range(6)}
    for group in answers["groups"].values():
        group |= {"committed": {"trades": dict(ends)}, "waiting": None}
    group = answers["groups"][name]
    group["behind"] = [
        {"topic": "trades", "partition": n, "offset": at, "host": host, "since": NOW - age}
        for n, at, host, age in partitions
    ]
    group["committed"]["trades"] |= {str(n): at for n, at, _, _ in partitions}
    group |= {"waiting": min((at["since"] for at in group["behind"]), default=None), "members": 3}
    for host in (host for host in LAB.hosts if "units" in answers["machines"][host]):
        captured.restarted(host, f"consumer-{name}.service", restarts, uptime)(answers)
    return answers


@pytest.fixture
def look(monkeypatch):
    """The status of `first` answers, if later looks give `then`; and how many of those it took."""

    def run(first, then=None, wait=10**6):
        asked = []
        monkeypatch.setattr(stalled, "EVERY", 0.0)
        monkeypatch.setattr(stalled, "turns", lambda *_: range(3))
        monkeypatch.setattr(status, "begin", lambda *_: dict)
        monkeypatch.setattr(
            ask,
            "everything",
            lambda *_, **__: asked.append(1) or (then or first if asked[1:] else first),
        )
        return status.look(LAB, SETS, "", wait), len(asked) - 1

    return run


@pytest.mark.parametrize("process", [{}, {"uptime": 40, "restarts": 9}])
@pytest.mark.parametrize("name", [SCRIPT, "archive"])
def test_a_partition_that_does_not_move_is_stuck(look, name, process):
    found, _ = look(behind(name, (5, 6787, "kafka3", 75), (2, 6990, "kafka3", 4), **process))
    said = f"{name} is stuck at {WHERE}: 223 unread records, the oldest for 75 s"
    assert f"{said}; next: standfastctl logs {name}; " in found.verdict.line
    assert found.verdict.next.endswith(f"standfastctl move-consumer {name} --skip=trades/5:6787")
    (late,) = status.as_object(found)["groups"][name]["late"]
    place = {"topic": "trades", "partition": 5, "offset": 6787, "host": "kafka3"}
    assert late == place | {"since": NOW - 75, "records": 213, "stuck": True}


def test_a_collector_that_says_it_is_stuck_is_believed_at_once(look):
    answers = behind("archive", (2, 6990, "kafka3", 4), (5, 6787, "kafka3", 9), (0, 1, "", 20))
    said = "7 new; lag 0; 1 partitions are stuck"
    captured.unit("kafka3", "consumer-archive.service", StatusText=said)(answers)
    found, more = look(answers)
    assert (found.verdict.state, more) == ("degraded", 0)
    assert [c.what.partition(":")[0] for c in found.verdict.causes] == [
        f"archive is stuck at {WHERE}"
    ]


def test_the_advice_reaches_back_to_the_first_failure(look):
    found, _ = look(behind(SCRIPT, (5, 6787, "kafka3", 4.5 * 3600)))
    assert found.verdict.next.startswith(f"standfastctl logs {SCRIPT} --since=5h; ")


@pytest.mark.parametrize(
    ("events", "then"),
    [(["begin"], "standfastctl move-consumer archive"), (["begin", "end"], "sys")],
)
def test_a_consumer_that_a_killed_move_left_stopped_is_sent_back_to_that_move(events, then):
    answers = captured.answers("healthy")
    for host in LAB.hosts:
        captured.unit(host, "consumer-archive.service", ActiveState="inactive")(answers)
    entries = [
        {"at": n, "event": e, "roll": None, "consumer": "archive"} for n, e in enumerate(events)
    ]
    answers["machines"]["kafka2"]["journal"] = entries
    assert captured.judged(snapshot(answers)).next.startswith(then)


def test_a_handler_without_a_sink_is_sent_to_refill_but_not_to_audit():
    answers = behind("archive")
    proof = [LAB.collectors["archive"].dead_letter, 0, 5, '{"dead":2}']
    answers["offsets"] = {"commits": {"archive+audit": [proof]}}
    own = replace(LAB.consumers["archive"], sink="")
    cluster = replace(LAB, consumers={**LAB.consumers, "archive": own})
    found = status.judged(cluster, SETS, "", snapshot(answers))
    retry = "standfastctl refill --dead-letters --collector archive, or"
    assert found.verdict.next.startswith(f"standfastctl records {own.dead_letter}; then {retry}")


@pytest.mark.parametrize(
    ("other", "process", "rolled", "says"),
    [
        ("nothing yet", {}, 605, "has never handled a record"),
        ("nothing yet", {"restarts": 1}, 605, "no record since its processes started"),
        ("nothing yet", {}, 86_400, "no record since its processes started"),  # after a reboot
        ("7 new", {}, 605, ""),
    ],
)
def test_a_stuck_handler_is_told_if_its_version_has_handled_nothing(other, process, rolled, says):
    answers = behind("archive", (5, 6787, "kafka3", 20), **process)
    for host in LAB.hosts:
        said = "nothing yet; lag 9; 1 partitions are stuck" if host == "kafka3" else other
        captured.unit(host, "consumer-archive.service", StatusText=said)(answers)
        machine = answers["machines"][host]
        step = {"service": "archive", "fingerprint": machine["sets"]["archive"]["current"]}
        machine["journal"] = [{"at": NOW - rolled, "event": "step", **step}]
    handler = Handler(**vars(LAB.consumers["archive"]), handler="a:b")
    cluster = replace(LAB, consumers={**LAB.consumers, "archive": handler})
    (cause,) = status.judged(cluster, SETS, "", snapshot(answers)).verdict.causes
    assert says in cause.what
    assert ("on a version" in cause.what) == ("consumer rollback" in cause.do) == bool(says)


LATE = (5, 6787, "kafka3", 75)
LAGGING = {
    "it moves": ([LATE], [(5, 6800, "kafka3", 74)]),
    "it has caught up": ([LATE], []),
    "another host takes over": ([LATE], [(5, 6787, "kafka1", 75)]),
    "its host reads another backlog": (
        [LATE, (2, 1, "kafka3", 70)],
        [LATE, (2, 9, "kafka3", 69)],
    ),
}


@pytest.mark.parametrize("why", LAGGING)
def test_a_late_partition_is_only_lagging(look, why):
    first, then = (behind(SCRIPT, *partitions) for partitions in LAGGING[why])
    assert f"the consumer {SCRIPT} is lagging at {WHERE}" in look(first, then)[0].verdict.line
    assert f"lagging at {WHERE}" in page(first, then)[SCRIPT][0].text


@pytest.mark.parametrize(
    ("answers", "wait"),
    [
        pytest.param(lambda: behind(SCRIPT), 10**6, id="idle"),
        pytest.param(lambda: behind(SCRIPT, (5, 6787, "kafka3", 20)), 10**6, id="not late"),
        pytest.param(lambda: behind(SCRIPT, LATE, uptime=5), 10**6, id="new"),
        pytest.param(lambda: behind(SCRIPT, (5, 6787, "", 75)), 10**6, id="rebalancing"),
        pytest.param(lambda: behind(SCRIPT, (5, 1, "kafka1", 75), state="last-stand"), 10**6),
        pytest.param(lambda: behind(SCRIPT, LATE), 5, id="no time"),
    ],
)
def test_nothing_else_is_watched_or_called_stuck(look, answers, wait):
    found, more = look(answers(), wait=wait)
    assert (more, "stuck" in drawn(found)) == (0, False)


def uncommitted(age=75, members=3, **process):
    answers = behind(SCRIPT, (5, 0, "kafka3", age), **process)
    answers["groups"][SCRIPT] |= {"committed": {"trades": {}}, "members": members}
    return answers


@pytest.mark.parametrize(
    ("members", "why"), [(3, "nothing without store_offsets()"), (0, "no process has joined")]
)
def test_a_script_that_never_commits_is_told_why(look, members, why):
    found, more = look(uncommitted(members=members))
    assert (found.verdict.state, more) == ("full", 0)
    assert f"{SCRIPT} has never committed" in found.verdict.line
    assert why in found.verdict.line
    assert status.as_object(found)["groups"][SCRIPT]["never_committed"]


@pytest.mark.parametrize("young", [{"age": 20}, {"uptime": 20}])
def test_a_script_has_a_minute_for_its_first_commit(look, young):
    assert look(uncommitted(**young))[0].verdict.causes == ()


def page(answers, before, *more):
    """The page's rows, if two probes see `answers` a minute after `before`."""
    published = text(of_late(answers, deepcopy(before), NOW))
    late = [one for host in ("kafka1", "kafka2") for one in parsed(published, host=host)]
    seen = sight("healthy")
    seen = replace(seen, samples=[*seen.samples, *late, *more])
    rows = View(CONFIG, seen).late()
    assert all(cell.text in draw.page(CONFIG, seen) for (cell,) in rows.values())
    return rows


def test_the_page_names_a_stuck_partition_once():
    answers = behind(SCRIPT, LATE, (2, 6990, "kafka3", 4))
    assert page(answers, answers) == {SCRIPT: [(f"stuck at {WHERE}", "bad")]}
    assert page(behind(SCRIPT), {}) == {}


def test_the_page_names_a_stuck_collectors_host_before_the_probe_has_looked():
    says = sample("collector_stuck_partitions", 1, collector="archive", host="kafka3")
    assert page({}, {}, says) == {"archive": [("stuck on kafka3", "bad")]}


def test_the_page_names_a_script_that_never_commits_at_the_second_look():
    assert "never committed" in page(uncommitted(), uncommitted())[SCRIPT][0].text
    assert "never committed" not in page(uncommitted(), {})[SCRIPT][0].text
