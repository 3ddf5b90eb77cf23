"""The lab's firewall, from the controller's address, a client's and a stranger's."""

from __future__ import annotations

import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from roles.firewall.operations import TABLE, loading
from standfastctl import connect
from standfastctl.cluster.model import Cluster, Monitor
from standfastctl.cluster.system.shell import sh
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.lab.machine import Lab

SILENCE = 2.0  # seconds: the kernel itself answers, however busy the programs are
pytestmark = pytest.mark.lab("deployed", zookeeper="long")


def answered(source: str, place: tuple[str, int]) -> bool:
    try:
        socket.create_connection(place, SILENCE, source_address=(source, 0)).close()
    except TimeoutError:
        return False
    except ConnectionRefusedError:  # nobody listens, and no rule is in the way
        return True
    return True


@pytest.mark.lab("deployed", zookeeper="lab", kraft="long")
def test_each_address_reaches_what_is_declared_and_nothing_else(cluster: Cluster, lab: Lab) -> None:
    assert cluster.firewall
    ports, controller = cluster.ports, str(lab.plan.controller)
    client, stranger = cluster.firewall.clients[0], str(lab.plan.controller + 2)
    declared = {
        controller: {22, ports.kafka, cluster.quorum.port, ports.metrics},
        client: {ports.kafka},
        stranger: set(),
    }
    shown = {controller: {22, Monitor.ports["page"], Monitor.ports["prometheus"]}}
    tried = [
        (source, name, port)
        for source in declared
        for name in cluster.walled
        for port in (22, 8080, *vars(ports).values(), *Monitor.ports.values())
    ]

    def knock(source: str, name: str, port: int) -> bool:
        return answered(source, (cluster.machines[name].address, port))

    def addresses(word: str) -> None:
        for address in (client, stranger):
            subprocess.run(["ip", "address", word, f"{address}/32", "dev", "bridge"], check=True)

    addresses("replace")
    try:
        with ThreadPoolExecutor(len(tried)) as pool:
            found = dict(zip(tried, pool.map(lambda of: knock(*of), tried), strict=True))
    finally:
        addresses("delete")
    assert found == {
        (source, name, port): port in (declared if name in cluster.nodes else shown).get(source, ())
        for source, name, port in tried
    }


def test_rules_that_lock_the_controller_out_go_again_by_themselves(
    cluster: Cluster, lab: Lab
) -> None:
    """They are loaded as a deploy loads them, and nobody comes to keep them."""
    name, witness = next(iter(cluster.witnesses.items()))
    door, controller = (witness.address, 22), str(lab.plan.controller)
    rules, file = f"nft -st list {TABLE}", "/run/shut.nft"
    before = connect.run(cluster, name, rules)
    shut = "chain shut { type filter hook input priority 0; tcp dport 22 ct state new drop; }"
    connect.run(cluster, name, sh(f"echo '{TABLE} {{ {shut}; }}' > {file}", *loading(file)))
    assert not answered(controller, door)
    wait_until(lambda: answered(controller, door), LONG, "the old rules to come back")
    assert connect.run(cluster, name, rules) == before
