"""A record through each broker reaches every sink."""

from __future__ import annotations

import pytest

from standfastctl import connect
from standfastctl.verify.canary import landed, taken
from standfastctl.verify.looks import Looks
from standfastctl.verify.outcome import hold


def test_each_broker_acknowledges_a_record(looks: Looks, broker: str) -> None:
    """acknowledged"""
    hold(taken(looks.canary(), connect.cluster().hosts[broker].broker_id))


def test_a_record_through_each_broker_arrives_once(
    looks: Looks, broker: str, collector: str
) -> None:
    """arrives once in {collector}"""
    if collector in looks.paused():
        pytest.skip(f"{collector} is paused")
    hold(landed(looks.canary(), collector, connect.cluster().hosts[broker].broker_id))
