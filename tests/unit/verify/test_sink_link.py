"""What verify makes of the link that a host reports."""

import json

import pytest

from standfastctl.verify import machines, sink_link
from tests.unit.inventory_base import loaded


def check(tmp_path, monkeypatch, answer):
    monkeypatch.setattr(machines, "run", lambda *_: answer)
    sink_link.check(loaded(tmp_path), "/tools", "kafka1", "collector")


def link(sslmode, encrypted):
    return json.dumps({"link": {"sslmode": sslmode, "encrypted": encrypted}})


def test_a_verified_link_passes(tmp_path, monkeypatch):
    try:
        check(tmp_path, monkeypatch, link("verify-full", True))
    except pytest.skip.Exception as skipped:
        pytest.fail(f"skipped: {skipped}")


@pytest.mark.parametrize(
    ("answer", "says"),
    [
        (link("prefer", False), "plaintext .*set sinks.warehouse.authority"),
        (link("require", True), "name is not verified .*set sinks.warehouse.authority"),
        ("{}", "does not report the link: standfastctl deploy"),
    ],
)
def test_another_link_neither_passes_nor_fails(tmp_path, monkeypatch, answer, says):
    with pytest.raises(pytest.skip.Exception, match=says):
        check(tmp_path, monkeypatch, answer)


def test_an_answer_that_cannot_be_read_fails(tmp_path, monkeypatch):
    with pytest.raises(pytest.fail.Exception, match="cannot be asked: kafka1"):
        check(tmp_path, monkeypatch, "no JSON")
