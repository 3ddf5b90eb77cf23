"""Check an inventory's second network, and the port ranges that its firewall opens."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict

from standfastctl.cluster.inventory.draft import Draft
from standfastctl.cluster.model import Monitor
from standfastctl.cluster.networking import opening


def ports_in_use(d: Draft) -> dict[str, int]:
    """The `ports` at which something will listen, by their paths."""
    passwords = any(one and one.password_file for one in d.applications.values())
    used = {"kafka_passwords": passwords, "kafka_external": _has_external(d)}
    used |= {path.removeprefix("ports."): False for path in d.idle}
    ports = asdict(d.ports) if d.ports else {}
    return {f"ports.{name}": port for name, port in ports.items() if used.get(name, True)}


def _has_external(d: Draft) -> bool:
    """Whether any host has `external`, valid or not."""
    return any(isinstance(e, Mapping) and "external" in e for e in d.entries("hosts").values())


def check_network(d: Draft) -> None:
    """Add the problems of the external listener and of `firewall.also` to the draft."""
    _ranges(d)
    users = {f"applications.{n}.external": a for n, a in d.applications.items() if a and a.external}
    admitted = d.firewall and d.firewall.external
    if not _has_external(d):
        for path in (*users, *(["firewall.external"] if admitted else [])):
            d.problem(
                path, "needs `external` on every host (docs/start/networks.md); or take it out"
            )
        return
    _endpoints(d)
    if d.raw.get("security") is None:
        d.problem(
            "hosts",
            "`external` needs `security`, because its listener asks every client for a"
            " certificate; add that, and move a running cluster with standfastctl secure",
        )
    if d.firewall and not admitted:
        d.problem(
            "firewall.external",
            "is missing, so nobody could reach the hosts' external listener; name the networks"
            " that its clients come from, as the hosts see them",
        )
    for path in (path for path, application in users.items() if application.password_file):
        d.problem(
            path,
            "the external listener takes certificates only; take password_file out, and use"
            " standfastctl identity",
        )


def _ranges(d: Draft) -> None:
    """Refuse a range that opens one of the cluster's ports in passing."""
    own = ports_in_use(d)
    own |= {f"a monitor's {name}": port for name, port in Monitor.ports.items() if d.monitors}
    for key in d.firewall.also if d.firewall else ():
        protocol, ports = opening(key)
        held = [f"{port} ({whose})" for whose, port in own.items() if port in ports]
        if held and protocol == "tcp" and isinstance(ports, range):
            d.problem(
                f"firewall.also.{key}",
                f"includes {', '.join(held)}; split the range around the cluster's own ports",
            )


def _endpoints(d: Draft) -> None:
    hosts = {name: host for name, host in d.hosts.items() if host}
    taken = {
        f"{host.address}:{port}": (name, key)
        for name, host in hosts.items()
        for key, port in (asdict(d.ports) if d.ports else {}).items()
        if f"ports.{key}" not in d.idle
    }
    for name, host in hosts.items():
        path = f"hosts.{name}.external"
        owner, key = taken.setdefault(host.external, (name, "kafka_external"))
        if not host.external:
            d.problem(
                path, "is missing, and other hosts have one: a client must reach every broker"
            )
        elif (owner, key) != (name, "kafka_external"):
            d.problem(
                path,
                f"{host.external} leads to ports.{key} of {owner}; each broker needs a name or a"
                " port of its own, which leads to its ports.kafka_external",
            )
