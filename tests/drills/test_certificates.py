"""Certificates are renewed under load.

On KRaft every server restarts for that.
"""

from __future__ import annotations

import pytest

from standfastctl.cluster.model import Cluster
from standfastctl.demo.fab import fab
from tests.drills.common import LITTLE, PAUSE, flowing, servers, went_well
from tests.lab.common import Figure

pytestmark = pytest.mark.lab("deployed", kraft="long")


def test_all_certificates_are_renewed_under_a_stream(cluster: Cluster, figure: Figure) -> None:
    before = servers(cluster)
    with flowing(cluster, "renew", LITTLE) as stream:
        with stream.fault("standfastctl renew"):
            went_well(fab(cluster.path, "renew"))
        figure(
            "standfastctl renew: acknowledgements paused",
            stream.faults[-1].acknowledged.worst,
            PAUSE,
        )
    now = servers(cluster)
    assert all(now[host][name] != unit for host, of in before.items() for name, unit in of.items())
    went_well(fab(cluster.path, "certs"))  # the consumers show theirs as well
