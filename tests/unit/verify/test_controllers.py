"""The checks of KRaft's controllers."""

from __future__ import annotations

import pytest

from standfastctl.cluster.observed.seen import Registry
from standfastctl.verify import controllers
from tests.unit.kraft_lab_base import lab

GOOD = {"metadata.version": 30, "transaction.version": 2}


@pytest.mark.parametrize("name", controllers.OFF)
def test_a_feature_that_must_be_off_is_found(name: str) -> None:
    assert controllers.features(Registry(features=GOOD)) == []
    (found,) = controllers.features(Registry(features=GOOD | {name: 1}))
    assert (found.what, found.found) == (name, "level 1")


def test_features_that_could_not_be_read_are_not_off() -> None:
    (found,) = controllers.features(Registry(complaint="no leader"))
    assert found.found == "no leader"


def test_a_controller_must_answer_the_operator_and_no_application(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    answers = iter(["root\n\n", "root\nmetrics\n", "\n"])
    monkeypatch.setattr(controllers.machines, "run", lambda *_: next(answers))
    assert controllers.open_to_applications(lab(), "kafka1") == []
    (found,) = controllers.open_to_applications(lab(), "kafka1")
    assert found.what == "198.18.0.11:9093"
    with pytest.raises(OSError, match="does not answer the operator either"):
        controllers.open_to_applications(lab(), "kafka1")
