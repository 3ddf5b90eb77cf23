"""Check an inventory's machines against each other: names, ids, addresses, and the lab's rules."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping
from pathlib import Path

from standfastctl.cluster.inventory.check_applications import check_applications
from standfastctl.cluster.inventory.check_network import check_network, ports_in_use
from standfastctl.cluster.inventory.check_offsite import check_offsite
from standfastctl.cluster.inventory.check_producers import check_producers
from standfastctl.cluster.inventory.check_references import check_references
from standfastctl.cluster.inventory.draft import Draft
from standfastctl.cluster.model import GROUPS
from standfastctl.cluster.problems import no_such
from standfastctl.cluster.sizes import parse_heap

LAB_NETWORK = ipaddress.IPv4Network("198.18.0.0/16")  # set aside for tests (RFC 2544)
HOST_NAME = re.compile(r"(?=.*[a-z])(?!-)[a-z0-9-]{1,63}(?<!-)(\.(?!-)[a-z0-9-]{1,63}(?<!-))*")
LAB_HOST_NAME = re.compile(r"(?!lab$)[a-z][a-z0-9-]{0,14}")
BUILT = "build/dist"  # where Standfast puts the archives that it builds from pinned jars
# MiB; with less a server does not start, or soon dies.
LEAST_HEAP = {"kafka": 256, "zookeeper": 64, "controller": 128}
MOST_HEAP = 64  # GiB; beyond that the page cache uses memory better, and GC pauses grow
TAKEN = re.compile(r"standfast|name|host|get|dict|(ssh)?_.*")  # in a role's `host.data`


def check(d: Draft) -> None:
    """Add the problems of the machines, servers, alert, references, applications, producers."""
    _machines(d)
    _voters(d)
    _racks(d)
    check_network(d)
    if d.lab is not None:
        _lab(d)
    elif d.databases and not d.refused("lab"):
        d.problem(
            "databases",
            "only a lab installs a database; run your own, and name it under sinks",
        )
    for key in ("hardened", "foreign", "guest"):
        if d.lab is None and key in d.raw:
            d.problem(key, "only a lab makes a host so; take it out: yours is as it is")
    _servers(d)
    _alert(d)
    check_references(d)
    check_applications(d)
    check_producers(d)
    check_offsite(d)
    _roles(d)


def _roles(d: Draft) -> None:
    """Their files are not looked at: a missing one must not stop `status` or a recovery."""
    known = [*GROUPS, "all", *(name for group in GROUPS for name in d.entries(group))]
    for name, role in d.roles.items():
        if not re.fullmatch(r"[a-z][a-z0-9_-]*", name):
            d.problem(f"roles.{name}", "a name has lower-case letters, digits, - and _")
        if not role:
            continue
        for word in (word for word in role.machines if word not in known):
            d.problem(f"roles.{name}.machines", f"no group or machine {word}{no_such(word, known)}")
        if role.folder == Path():
            d.problem(f"roles.{name}.path", f"must be a folder of its own, such as roles/{name}")
        for key in sorted(role.vars.keys() & role.secrets.keys()):
            d.problem(f"roles.{name}.vars.{key}", "is under `secrets` too; keep one of them")
        for key in sorted({*role.vars, *role.secrets}):
            if TAKEN.fullmatch(key):
                d.problem(f"roles.{name}", f"{key} is Standfast's or pyinfra's; use another name")


def _alert(d: Draft) -> None:
    if d.alert is None:
        return
    if d.alert.proxy.lower().startswith("https:"):
        d.problem(
            "alert.proxy", "must begin with http://; an https webhook is tunnelled through it"
        )
    if bool(d.alert.command) == bool(d.alert.webhook):
        count = "both" if d.alert.command else "neither"
        d.problem("alert", f"must have one of command and webhook, has {count}")
    elif d.alert.command and not d.alert.command[0].startswith("/"):
        d.problem(
            "alert.command",
            "must begin with a program's path on the machines, such as /usr/local/bin/tell;"
            f" is {d.alert.command[0]}",
        )


def _machines(d: Draft) -> None:
    # Use the raw entries: a host with a wrong address may also have an id that is taken.
    taken: dict[str, dict[object, str]] = {"address": {}, "broker_id": {}, "voter_id": {}}
    names: dict[str, str] = {}
    for path, name, entry in _entries(d):
        if path.startswith("producers.") and name in names:
            d.problem(
                path,
                f"{name} is one of {names[name]}, and the relay needs a machine outside the other"
                " groups: name the application's own",
            )
            continue
        _taken(d, names, name, path.split(".")[0], path)
        if not HOST_NAME.fullmatch(name) or name.split(".")[0] == "localhost":
            d.problem(
                path,
                "must be a host's own name: lower-case letters, digits and hyphens"
                " (dots between), not localhost",
            )
        for key, by in taken.items():
            value = entry.get(key)
            if isinstance(value, int | str) and not d.refused(f"{path}.{key}"):
                _taken(d, by, value, name, f"{path}.{key}")


def _entries(d: Draft) -> list[tuple[str, str, Mapping[str, object]]]:
    """Path, name and keys of every machine. A database that is a monitor as well counts once."""
    places = {(one.name, one.address) for one in d.databases.values() if one}
    both = {name for name, one in d.monitors.items() if one and (name, one.address) in places}
    return [
        (f"{section}.{name}", name, entry if isinstance(entry, Mapping) else {})
        for section in ("hosts", "witnesses", "databases", "monitors", "producers")
        for name, entry in d.entries(section).items()
        if not (section == "monitors" and name in both)
    ]


def _taken[K](d: Draft, by: dict[K, str], key: K, name: str, path: str) -> None:
    if key in by:
        d.problem(path, f"{key} is taken by {by[key]}")
    else:
        by[key] = name


def _voters(d: Draft) -> None:
    hosts, witnesses = len(d.hosts), len(d.witnesses)
    entries = [entry for entry in d.entries("hosts").values() if isinstance(entry, Mapping)]
    voting = hosts - sum("voter_id" not in entry for entry in entries)
    if 0 < hosts < 3:
        d.problem(
            "hosts",
            f"must be at least 3, is {hosts}: an acknowledged record lies on two machines,"
            " and one of three may die",
        )
    elif hosts and voting + witnesses < 3:
        d.problem(
            "hosts",
            f"{voting} with a voter_id and {witnesses} witnesses are {voting + witnesses}"
            f" voters, of which none may die; give more hosts a voter_id",
        )
    elif hosts and (voting + witnesses) % 2 == 0:
        better = "0 or 2" if voting % 2 else "1"
        which = f"{hosts} hosts" if voting == hosts else f"{voting} hosts with a voter_id"
        fewer = ", or leave a host's voter_id out" if voting > 3 else ""
        d.problem(
            "witnesses" if witnesses else "hosts",
            f"{which} and {witnesses} witnesses are {voting + witnesses} voters, which survive no"
            f" more deaths than {voting + witnesses - 1}; name {better} witnesses{fewer}",
        )


def _racks(d: Draft) -> None:
    racks = {n: e.get("rack") for n, e in d.entries("hosts").items() if isinstance(e, Mapping)}
    if any(racks.values()):
        for name in (name for name, rack in racks.items() if rack is None):
            d.problem(
                f"hosts.{name}.rack",
                "is missing, and other hosts have one: Kafka makes no topic over such brokers",
            )


def _lab(d: Draft) -> None:
    networks: dict[ipaddress.IPv4Network, str] = {}
    for path, name, entry in _entries(d):
        if not LAB_HOST_NAME.fullmatch(name):
            d.problem(
                path,
                "a lab's machine has a name of at most 15 lower-case letters, digits and hyphens,"
                " and not `lab`",
            )
        if "address" not in entry or d.refused(f"{path}.address"):
            continue
        address = ipaddress.IPv4Address(str(entry["address"]))
        network = ipaddress.IPv4Network(f"{address}/24", strict=False)
        if address not in LAB_NETWORK:
            d.problem(
                f"{path}.address",
                f"a lab's address must lie in {LAB_NETWORK}, which is set aside for tests,"
                f" is {address}",
            )
        elif address in (network[0], network[1], network[-1]):
            d.problem(
                f"{path}.address", f"{address} is the lab's own; take {network[2]} to {network[-2]}"
            )
        elif network not in networks and networks:
            first, of = next(iter(networks.items()))
            d.problem(f"{path}.address", f"must lie in {first} as {of}'s does, is {address}")
        else:
            networks.setdefault(network, name)
    if d.ssh is not None:
        for key, file in (("config", "ssh_config"), ("known_hosts", "known_hosts")):
            if getattr(d.ssh, key) is None:
                d.problem(f"ssh.{key}", f"is missing; a lab writes build/lab/{file}")


def _servers(d: Draft) -> None:
    ports: dict[int, str] = {}
    for path, port in ports_in_use(d).items():
        _taken(d, ports, port, path, path)
    for name, server in (("kafka", d.kafka), ("zookeeper", d.zookeeper)):
        if server and not server.checksum and d.root / BUILT not in server.archive.parents:
            d.problem(
                f"{name}.checksum",
                f"is missing, and Standfast does not build {server.archive.name}:"
                " its SHA-512 stands beside the download",
            )
    for name, jvm in (("kafka", d.kafka), ("zookeeper", d.zookeeper), ("controller", d.controller)):
        if jvm is None:
            continue
        if parse_heap(jvm.heap) < LEAST_HEAP[name] * 2**20:
            d.problem(f"{name}.heap", f"must be at least {LEAST_HEAP[name]}M, is {jvm.heap}")
        elif parse_heap(jvm.heap) > MOST_HEAP * 2**30:
            d.problem(f"{name}.heap", f"must be at most {MOST_HEAP}G, is {jvm.heap}")
