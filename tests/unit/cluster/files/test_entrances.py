"""A firewall for tests. tests/servers/test_entrances.py tries its rules in a real kernel."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from standfastctl.cluster.files.entrances import admitted, entrances, in_rules
from standfastctl.cluster.files.render import file_sets
from tests.unit.files_base import CONTROLLER, MONITOR, rules
from tests.unit.inventory_base import loaded, problems
from tests.unit.verify_base import ARTIFACTS, lab


def test_without_the_key_no_machine_gets_a_rule() -> None:
    sets = file_sets(replace(lab(), consumers={}), lab().hosts["kafka1"], ARTIFACTS)
    assert "firewall" not in {s.service for s in sets}
    assert not any("nft" in text for s in sets for text in s.files.values())


def test_ranges_and_protocols_are_rendered_and_read_back(tmp_path: Path) -> None:
    keys = ("9100", "8000-8010", "7000-7001/udp", "vrrp", "47/ip")
    also = ", ".join(f"{key}: [{MONITOR}]" for key in keys)
    own = loaded(tmp_path, f"firewall: {{controllers: [{CONTROLLER}], also: {{{also}}}}}").firewall
    assert own
    cluster = replace(lab(), firewall=own)
    found = in_rules(rules(cluster))[-len(keys) :]
    assert found == [replace(one, whose="") for one in entrances(cluster, own)[-len(keys) :]]
    ports = (47, 112, 7000, 7999, 8000, 8005, 8010, 8011)
    assert [port for port in ports if admitted(found, MONITOR, port)] == [8000, 8005, 8010]
    asked = (("udp", 7001), ("udp", 8000), ("vrrp", None), ("gre", None), ("esp", None))
    opened = [what for what in asked if any(one.opens(*what) for one in found)]
    assert opened == [("udp", 7001), ("vrrp", None), ("gre", None)]


@pytest.mark.parametrize("key", ["9-8", "1-65536", "8000-", "0/ip", "6/ip", "80/vrrp", "carp"])
def test_what_is_no_port_range_or_protocol_is_refused(tmp_path: Path, key: str) -> None:
    also = f"firewall: {{controllers: [{CONTROLLER}], also: {{{key}: [{MONITOR}]}}}}"
    (problem,) = problems(tmp_path, also)
    assert problem.startswith("firewall.also: must name")
    assert key in problem
