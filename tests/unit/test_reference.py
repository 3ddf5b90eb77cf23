"""The generated files are current, and the inventory's schema agrees with the loader."""

from __future__ import annotations

import copy
import json

import pytest
from jsonschema import Draft7Validator

from standfastctl.cluster.inventory.draft import draft
from standfastctl.cluster.inventory.strict_yaml import read
from standfastctl.cluster.security import quotas
from standfastctl.cluster.sizes import parse_size
from standfastctl.paths import HOME
from standfastctl.reference import schema
from standfastctl.reference.__main__ import files

SCHEMA = json.loads((HOME / "inventory/schema.json").read_text())
VALIDATOR = Draft7Validator(SCHEMA, format_checker=Draft7Validator.FORMAT_CHECKER)
EXAMPLE = read(HOME / "inventory/production.example.yml")
INVENTORIES = [HOME / "inventory/production.example.yml", *sorted(HOME.glob("inventory/lab*.yml"))]


def changed(path, value):
    """The example with `value` at a dotted path; without that key if `value` is `...`."""
    *above, key = path.split(".")
    entry = whole = copy.deepcopy(EXAMPLE)
    for name in above:
        entry = entry.setdefault(name, {})
    entry[key] = value
    if value is ...:
        del entry[key]
    return whole


def test_every_generated_file_is_current():
    stale = [path.name for path, text in files().items() if path.read_text("utf-8") != text]
    assert stale == [], "run `python -m standfastctl.reference`"


def test_the_schema_is_a_valid_schema():
    Draft7Validator.check_schema(SCHEMA)


@pytest.mark.parametrize("path", INVENTORIES, ids=lambda path: path.name)
def test_the_repositorys_inventories_validate(path):
    VALIDATOR.validate(read(path))


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("witneses", {}),
        ("ssh.prot", 22),
        ("hosts.kafka1.brokerid", 1),
        ("topics.trades.replicas", 3),
        ("sinks.warehouse.pasword_file", "x"),
        ("consumers.collector.deadletter", "trades"),
        ("consumers.large-trades.watchdogs", True),
        ("applications.billing.quota.write", "5MB"),
        ("accept_risk", [{"setting": "security", "reason": "a closed network", "why": "x"}]),
        ("promise", ...),
        ("promise", None),
        ("hosts.kafka1.address", ...),
        ("hosts.kafka1", None),
        ("sinks.warehouse.kind", ...),
        ("sinks.warehouse.kind", "sqlite"),
        ("sinks.warehouse.sslmode", "verify"),
        ("hosts.kafka1.address", "kafka1.example.com"),
        ("hosts.kafka1.broker_id", 1001),
        ("hosts.kafka1.voter_id", 0),
        ("hosts.kafka1.fence", "poweroff now"),
        ("promise.disk", "500 apples"),
        ("kafka.heap", "4GB"),
        ("kafka.settings.num", {"io": {"threads": 8}}),
        ("metrics.jmx", "yes"),
    ],
)
def test_schema_and_loader_both_refuse(path, value):
    inventory = changed(path, value)
    assert not VALIDATOR.is_valid(inventory)
    assert draft(inventory, HOME).problems


@pytest.mark.parametrize(
    ("path", "value"),
    [
        ("witnesses", None),
        ("accept_risk", None),
        ("kafka.settings", None),
        ("kafka.settings.listed", ["a", 1]),
        ("ssh.port", None),
        ("sinks.warehouse.sslmode", None),
        ("consumers.large-trades.requirements", None),
        ("promise.disk", "1.5 TiB"),
        ("promise.disk", 500_000_000_000),
        ("applications.billing.quota", {"writes": "20mb", "requests": 400}),
        ("firewall.also", {"161/udp": ["10.0.8.5"]}),
        ("monitors.monitor1", {"address": "10.0.0.31", "days": 7}),
    ],
)
def test_schema_and_loader_both_accept(path, value):
    inventory = changed(path, value)
    VALIDATOR.validate(inventory)
    assert draft(inventory, HOME).problems == []


@pytest.mark.parametrize(
    ("valid", "part"),
    [
        (True, {"extends": "a.yml", "name": "b", "kafka": {"heap": "1G"}, "offsite": None}),
        (True, {"extends": "a.yml", "sinks": {"a": {"host": "b"}}, "consumers": {"c": None}}),
        (True, {key: EXAMPLE[key] for key in ("promise", "topics")}),
        (False, {"extends": "a.yml", "kafka": {"haep": "1G"}}),
        (False, {"extends": ["a.yml"]}),
    ],
)
def test_the_schema_takes_a_file_that_extends_or_is_shared(valid, part):
    assert VALIDATOR.is_valid(part) == valid


def test_a_key_without_a_description_fails(monkeypatch):
    described = copy.deepcopy(schema.descriptions())
    del described["Host"]["rack"]
    monkeypatch.setattr(schema, "descriptions", lambda: described)
    with pytest.raises(LookupError, match="Host: add or remove rack"):
        schema.schema()


def test_the_described_quotas_are_the_defaults():
    writes, reads, requests = (t.split("`")[-2] for t in schema.descriptions()["Quota"].values())
    assert (parse_size(writes), parse_size(reads)) == (quotas.WRITES, quotas.READS)
    assert int(requests) == quotas.REQUESTS
