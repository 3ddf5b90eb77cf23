"""The lab's NAT in a real kernel, in namespaces of the test's own and without hosts."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from standfastctl.lab import nat, network, plan
from standfastctl.lab.shell import Usage
from tests.unit.network_base import alone

INVENTORY = """
lab: nat
ports: {kafka_external: 9195}
hosts:
  one: {address: 198.18.0.11, external: "a.test:9095"}
  two: {address: 198.18.0.12, external: "b.test:9095"}
  three: {address: 198.18.0.13, external: "198.19.1.1:1"}
"""
CLIENT = """
import socket, sys
for place in sys.argv[1:]:
    try:
        print(socket.create_connection(tuple(place.split(":")), 5).recv(99).decode())
    except OSError as error:
        print(error.strerror)
"""
# argv: the inventory, the client, its places. Each host says who it is, and whom it sees.
HOSTS = """
import socket, subprocess, sys, threading
from standfastctl.lab import nat, network, plan

def answer(name, server):
    while True:
        connection, (peer, _) = server.accept()
        connection.sendall(f"{name} sees {peer}".encode())

subprocess.run(["mount", "-t", "tmpfs", "own", "/run"], check=True)
lab = plan.load(sys.argv[1])
lab.state.mkdir()
network.build(lab)
for host in lab.machines:
    network.ip(lab.title, f"address add {host.address}/24 dev bridge")
    with network.inside(lab.title):
        server = socket.create_server((str(host.address), 9195))
    threading.Thread(target=answer, args=(host.name, server), daemon=True).start()
nat.build(lab)
nat.build(lab)
subprocess.run(nat.command(lab, sys.executable, "-c", *sys.argv[2:]), check=True)
network.remove(lab)
assert not list(network.NAMESPACES.iterdir())
"""


@pytest.mark.drill
def test_a_client_behind_it_reaches_the_external_addresses_alone(tmp_path: Path) -> None:
    (inventory := tmp_path / "nat.yml").write_text(INVENTORY)
    expected = {
        "a.test:9095": "one sees 198.18.0.254",
        "b.test:9095": "two sees 198.18.0.254",
        "198.19.1.1:1": "three sees 198.18.0.254",
        "a.test:9195": "Connection refused",
        "198.18.0.11:9195": "Network is unreachable",
    }
    program = (sys.executable, "-c", HOSTS, str(inventory), CLIENT, *expected)
    assert alone("unshare", "--mount", *program).splitlines() == list(expected.values())


def test_an_address_outside_the_test_networks_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(network, "exists", lambda _: True)
    (inventory := tmp_path / "nat.yml").write_text(INVENTORY.replace("198.19.1.1", "192.0.2.1"))
    with pytest.raises(Usage, match=r"hosts\.three\.external.*198\.19\.0\.0/16"):
        nat.build(plan.load(inventory))
