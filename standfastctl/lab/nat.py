"""A second network for the lab, behind a real NAT. It reaches the hosts' `external` addresses only.

    clients 198.19.255.2 ── gateway ── the lab's bridge, as its network's address 254

The gateway forwards each host's `external` to its `ports.kafka_external`, and masquerades. The
clients have no route to the hosts, and no resolver: a hosts file of their own has the names.
"""

import socket
from collections.abc import Mapping
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

from standfastctl.cluster.inventory.extend import merged
from standfastctl.cluster.model import Ports
from standfastctl.cluster.networking import is_address
from standfastctl.lab import network
from standfastctl.lab.plan import Plan
from standfastctl.lab.shell import LabError, Usage, run

# No host has a dot in its name, so these namespaces and links are nobody else's.
GATEWAY, CLIENTS = "nat.gateway", "nat.clients"
NETWORK = IPv4Network("198.19.0.0/16")  # set aside for tests (RFC 2544)
CLIENT = IPv4Address("198.19.255.2")
NAMED = IPv4Address("198.19.254.1")  # the first name's address; each name gets its own
RULES = """
flush ruleset
table ip nat {{
  chain prerouting {{
    type nat hook prerouting priority dstnat
    {forwards}
  }}
  chain forward {{
    type filter hook forward priority filter; policy drop
    ct status dnat accept
  }}
  chain postrouting {{
    type nat hook postrouting priority srcnat
    oifname "inside" masquerade
  }}
}}
"""


def gateway(plan: Plan) -> IPv4Address:
    """The address that the hosts see the second network's clients come from."""
    return plan.network[-2]


def build(plan: Plan) -> None:
    """Make the second network of a lab that is up, or bring it in line with the inventory. Open
    connections go on. The lab's `down` removes it.
    """
    if not network.exists(plan.title):
        raise LabError(f"lab {plan.name}", "is not up: bring it up first")
    forwards = _forwards(plan)
    hosts = dict.fromkeys(host for host, _ in forwards)
    addresses = {host: host if is_address(host) else NAMED + n for n, host in enumerate(hosts)}
    between, clients = plan.title_of(GATEWAY), plan.title_of(CLIENTS)
    for namespace in (between, clients):
        if not network.exists(namespace):
            run("ip", "netns", "add", namespace, place=namespace)
    if "inside" not in network.links(between):
        network.ip(plan.title, f"link add {GATEWAY} type veth peer name inside netns {between}")
    if "outside" not in network.links(between):
        network.ip(between, f"link add outside type veth peer name eth0 netns {clients}")
    network.ip(plan.title, f"link set {GATEWAY} master bridge up")
    network.ip(
        between,
        f"address replace {gateway(plan)}/24 dev inside",
        *(f"address replace {at}/{NETWORK.prefixlen} dev outside" for at in addresses.values()),
        "link set inside up",
        "link set outside up",
    )
    network.ip(
        clients,
        f"address replace {CLIENT}/{NETWORK.prefixlen} dev eth0",
        "link set lo up",
        "link set eth0 up",
    )
    with network.inside(between):
        Path("/proc/sys/net/ipv4/ip_forward").write_text("1")
    rules = "\n    ".join(
        f'iifname "outside" ip daddr {addresses[host]} tcp dport {port} dnat to {to}'
        for (host, port), to in forwards.items()
    )
    load = network.command_in(between, "nft", "-f", "-")
    run(*load, place=between, stdin=RULES.format(forwards=rules))
    names = "".join(f"{at} {host}\n" for host, at in addresses.items() if not is_address(host))
    _hosts_file(plan).write_text(f"127.0.0.1 localhost {socket.gethostname()}\n{names}")


def command(plan: Plan, *words: str) -> list[str]:
    """Return argv to run a command in the second network, with this machine's files."""
    if not _hosts_file(plan).exists():
        raise LabError(f"lab {plan.name}", "has no second network: build it first")
    resolving = 'mount --bind "$0" /etc/hosts && exec "$@"'
    own_mounts = ("unshare", "--mount", "sh", "-c", resolving, str(_hosts_file(plan)))
    return network.command_in(plan.title_of(CLIENTS), *own_mounts, *words)


def _hosts_file(plan: Plan) -> Path:
    return plan.state / "nat.hosts"


def _forwards(plan: Plan) -> Mapping[tuple[str, int], str]:
    """Return the "address:port" that each external name or address and port leads to."""
    inventory = merged(Path(plan.source)).tree
    listener = (inventory.get("ports") or {}).get("kafka_external", Ports.kafka_external)
    found = {}
    for name, entry in inventory["hosts"].items():
        host, _, port = str(entry.get("external", "")).lower().rpartition(":")
        outside = is_address(host) and not host.startswith("198.19.")
        if not host or not port.isdecimal() or outside:
            raise Usage(
                f"{plan.source}: hosts.{name}.external",
                f"must be a name or an address in {NETWORK} with a port, such as {name}.test:9095",
            )
        found[host, int(port)] = f"{plan.machine(name).address}:{listener}"
    for machine in plan.machines:
        if machine.address == gateway(plan):
            raise Usage(f"{plan.source}: {machine.name}.address", "is the NAT's: take another")
    return found
