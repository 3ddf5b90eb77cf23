"""Every machine is patched under load."""

from __future__ import annotations

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh
from standfastctl.demo.fab import fab
from tests.drills.common import LITTLE, PAUSE, flowing, servers, went_well
from tests.lab.common import Figure, everywhere

LONGEST = 1500.0  # seconds for all machines
# dpkg takes the Java that is installed for an older one: apt then really replaces its files.
OLDER = (
    r"sed -i '/^Package: openjdk-.*-jre-headless$/,/^$/s/^Version: .*/&~old/' /var/lib/dpkg/status"
)
# As after a power cut between unpacking and configuring: the file's content never reached the disk.
CUT = sh(
    "cd /tmp",
    "apt-get -q download netbase",
    "dpkg --unpack netbase_*.deb",
    "rm netbase_*.deb",
    "truncate -s 0 /etc/rpc.dpkg-new",
)
pytestmark = pytest.mark.lab("deployed", zookeeper="long")


def boots(cluster: Cluster) -> dict[str, str]:
    look = "cat /proc/sys/kernel/random/boot_id"
    return everywhere(cluster.nodes, lambda name: connect.run(cluster, name, look))


def test_a_new_java_restarts_the_servers_and_a_package_that_asks_for_it_the_machine(
    cluster: Cluster, figure: Figure
) -> None:
    java, *_, asks = cluster.nodes
    went_well(fab(cluster.path, "patch", "all", seconds=LONGEST))  # the lab's image may be old
    connect.run(cluster, java, OLDER)
    connect.run(cluster, java, CUT)
    connect.run(cluster, asks, "touch /run/reboot-required")
    booted, before = boots(cluster), servers(cluster)
    with flowing(cluster, "patch", LITTLE) as stream:
        with stream.fault("standfastctl patch all"):
            went_well(fab(cluster.path, "patch", "all", seconds=LONGEST))
        figure(
            "standfastctl patch all: acknowledgements paused",
            stream.faults[-1].acknowledged.worst,
            PAUSE,
        )
    assert [name for name, boot in boots(cluster).items() if boot != booted[name]] == [asks]
    assert "portmapper" in connect.run(cluster, java, "cat /etc/rpc")
    after = servers(cluster)
    assert all(after[java][name].pid != unit.pid for name, unit in before[java].items())
    assert all(after[name] == before[name] for name in before.keys() - {java, asks})
    assert "nothing to patch" in went_well(fab(cluster.path, "patch", "all")).text
