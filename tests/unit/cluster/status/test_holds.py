"""What `status` says of held records and applications' groups; consent to a shorter retention."""

from dataclasses import replace

import pytest

from standfastctl.cluster.observed.seen import Control
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.plan import consent
from standfastctl.cluster.status import retention_notes
from standfastctl.cluster.status.overview import overview
from standfastd.retention import rule
from standfastd.retention.report import Hold, Report
from standfastd.servers.retention import HOLD, REPORT_GROUP
from tests.unit.verify_base import lab

LAB, DAY_MS = lab(), 86_400_000


def seen(report, age=0):
    text = report.dump(host="kafka2", at=5000 - age, every=30)
    commits = {REPORT_GROUP: [[LAB.canary.name, 0, 1, text]]}
    return snapshot({"at": 5000, "offsets": {"commits": commits, "lag": {"billing": 30}}})


@pytest.mark.parametrize(
    ("holder", "why", "topics", "step"),
    [
        ("billing", rule.UNREAD, "trades", "standfastctl release billing"),
        ("archive", rule.UNREAD, "trades", "standfastctl logs archive"),
        ("archive", rule.UNREAD, "no-longer-read", "standfastctl release archive"),
        ("archive", rule.DEAD, "trades.dead-letter", "refill --collector archive --dead-letters"),
    ],
)
def test_a_hold_has_its_holder_its_size_and_a_next_step(holder, why, topics, step):
    now = seen(Report((Hold(holder, why, topics, 1200, 5 * 10**6, 7200),), 3.25))
    (note,) = retention_notes.notes(LAB, now)
    assert all(part in note.what for part in (holder, why, "1,200", "5 MB", "120 min", "3.2 days"))
    assert step in note.do
    assert overview(LAB, now).applications == {"billing": 30}


def test_a_long_pause_warns_of_the_disk_and_names_the_resume():
    now = seen(Report((Hold("archive", rule.UNREAD, "trades", 1200, 5 * 10**6, 7200),), 3.25))
    (note,) = retention_notes.notes(LAB, replace(now, controls={"archive": Control("ops")}))
    assert "3.2 days" in note.what and note.do == "standfastctl consumer resume archive"


def test_a_retention_that_fails_or_does_not_run_is_a_note():
    assert retention_notes.notes(LAB, seen(Report())) == []
    for now in (seen(Report(trouble="no coordinator")), seen(Report(), age=3600)):
        (note,) = retention_notes.notes(LAB, now)
        assert "kafka2" in note.do


@pytest.mark.parametrize(("days", "asks"), [(14, False), (10, True)])
@pytest.mark.parametrize("before", [0, HOLD])
def test_only_a_shorter_retention_needs_consent_whoever_deleted_so_far(before, days, asks):
    change = {"topic": "trades", "kind": "setting", "what": "retention.ms"}
    change |= {"found": str(before + 14 * DAY_MS), "expected": str(HOLD + days * DAY_MS)}
    assert bool(list(consent.of_topics(LAB, {}, [change]))) == asks
