"""Behind a bastion, verify names the closed ports."""

from dataclasses import replace
from unittest.mock import MagicMock

import pytest

from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.verify import __main__ as verify
from standfastctl.verify.table import FAILED, PASSED, Result
from tests.unit import snapshots_base as captured
from tests.unit.verify_base import lab


def cause(monkeypatch, outcomes, **changes):
    seen = replace(snapshot(captured.answers("healthy")), **changes)
    monkeypatch.setattr(verify.ask, "everything", MagicMock())
    monkeypatch.setattr(verify, "snapshot", lambda _: seen)
    return verify.shut_out(lab(), [Result("brokers", "answers", "kafka1", one) for one in outcomes])


def test_the_ports_are_named_if_only_a_host_gets_answers(monkeypatch):
    assert "next: open ports 9092 and 2181" in cause(monkeypatch, [FAILED], by="kafka1")
    assert not cause(monkeypatch, [FAILED])
    assert not cause(monkeypatch, [FAILED], by="kafka1", voters={}, brokers={})


@pytest.mark.parametrize("outcomes", [[], [PASSED], [FAILED, PASSED]])
def test_nobody_is_asked_again_unless_every_check_of_the_brokers_failed(monkeypatch, outcomes):
    assert not cause(monkeypatch, outcomes, by="kafka1")
    verify.ask.everything.assert_not_called()
