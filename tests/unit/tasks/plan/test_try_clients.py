"""Clients are made from their settings before a deploy: librdkafka itself says what it refuses."""

from __future__ import annotations

from pathlib import Path

import pytest

from standfast import clients
from standfast.errors import UserError
from standfastctl.tasks.plan.try_clients import problems
from tests.unit.inventory_base import loaded

RISK = "accept_risk: [{{setting: {}, reason: to see who refuses it}}]"


def test_the_clients_of_a_good_inventory_can_be_made(tmp_path: Path) -> None:
    assert problems(loaded(tmp_path)) == []


@pytest.mark.parametrize(
    ("patch", "accepted", "says"),
    [
        ("feed: {settings: {acks: 1}}", "feed.settings.acks", "feed.settings: cannot create"),
        (
            "consumers: {collector: {settings: {fetch.max.bytes: 1000}}}",
            "",
            "consumers.collector.settings: cannot create",
        ),
    ],
)
def test_what_librdkafka_refuses_is_told_with_its_place(
    tmp_path: Path, patch: str, accepted: str, says: str
) -> None:
    (found,) = problems(loaded(tmp_path, patch, RISK.format(accepted) if accepted else ""))
    assert found.startswith(says)


def test_what_pythons_binding_refuses_by_itself_is_a_sentence_too() -> None:
    with pytest.raises(UserError, match="delivery"):
        clients.producer({"delivery.report.only.error": "true"}, [])
