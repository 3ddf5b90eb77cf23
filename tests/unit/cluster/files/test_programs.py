"""The sets of consumers that run the user's own code."""

import tomllib

import pytest

from standfastctl.cluster.files import render
from tests.unit.files_base import sets_of
from tests.unit.inventory_base import loaded

HANDLER = """
consumers:
  billing: {handler: "billing:handle", files: [app], topics: [trades],
            dead_letter: trades.dead-letter}
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    monkeypatch.setattr(render, "PROJECT", tmp_path)
    (tmp_path / "secret").write_text("sink-password\n")
    (tmp_path / "app").mkdir()
    (tmp_path / "app/billing.py").write_text("def handle(record, db=None): pass\n")
    return tmp_path


def test_a_handler_is_a_collector_that_may_lack_a_sink(project):
    cluster = loaded(project, HANDLER)
    assert list(cluster.collectors) == ["collector", "billing"]
    assert list(cluster.with_sinks) == ["collector"] and not cluster.in_parts("billing")
    config = tomllib.loads(sets_of(cluster, "kafka1")["billing"].files["collector.toml"])
    assert (config["handler"], config["handler_path"]) == ("billing:handle", [".", "app"])
    assert config["handler_seconds"] == 30 and "sink" not in config


def test_a_handler_gets_its_variables_in_a_secret_file(project):
    more = "consumers: {billing: {sink: warehouse, env: {N: 1}, secrets: {KEY: secret}}}"
    found = sets_of(loaded(project, HANDLER, more), "kafka1")["billing"]
    config = tomllib.loads(found.files["collector.toml"])
    assert found.files[config["handler_environment"]] == "KEY=sink-password\0N=1\0"
    assert found.secrets == {config["handler_environment"], "pgpass"}
