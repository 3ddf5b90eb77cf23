"""Somebody who does not belong to the cluster, at its ports: what they show, and what they get."""

from __future__ import annotations

import socket
import ssl
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from standfast import clients
from standfastctl import connect
from standfastctl.cluster.files.entrances import entrances
from standfastctl.cluster.model import UNITS, Cluster, Firewall, PostgresqlSink, Security
from standfastctl.cluster.security.identities import OWN, SERVERS, Identity, application
from standfastctl.connect import authority
from standfastctl.queries.knock import Place
from standfastctl.verify.strangers import ALERT, BEGINS, SRVR, VERSIONS

PATIENCE = 30.0  # seconds for a server with much else to do to send somebody away
# To a GET without TLS Go's server answers that it wants TLS, which would look like an open door.
TRACE = b"TRACE / HTTP/1.0\r\n\r\n"
# A caller who belongs to the cluster, and who does not, by what they show.
MEMBER = "a voter's certificate"
STRANGERS = (
    "no TLS",
    "TLS 1.1",
    "no certificate",
    "another authority's certificate",
    "a certificate that has ended",
)
APPLICATION, ELSEWHERE = "an application's certificate", "another address's"


@dataclass(frozen=True)
class Door:
    """A port with TLS at "host:port", whose it is, and to whom it is shut. `question`: who is let
    in gets an answer to it, or the server waits for more. `says`: what the unit's log has of
    somebody who was sent away.
    """

    address: str
    unit: str
    question: bytes
    says: str
    shut_to: tuple[str, ...] = STRANGERS


def doors(cluster: Cluster, machine: str, places: Collection[Place]) -> list[Door]:
    """The ports of a machine's broker, voter and node_exporter among the `places` where it listens.
    Only the leader listens at the port for followers.
    """
    ports, broker, voter = cluster.ports, UNITS["kafka"], cluster.quorum.unit
    others = (*STRANGERS, APPLICATION, ELSEWHERE)
    kinds: dict[int, tuple[Any, ...]] = {
        ports.kafka: (broker, VERSIONS, "Failed authentication"),
        ports.controller: (voter, VERSIONS, "Failed authentication"),
        ports.zookeeper: (voter, SRVR, "Unsuccessful handshake", (*STRANGERS, APPLICATION)),
        ports.zookeeper_election: (voter, BEGINS, "Exception reading or writing", others),
        ports.zookeeper_peer: (voter, BEGINS, "Unexpected exception in LearnerHandler", others),
        ports.metrics: (UNITS["metrics"], TRACE, "TLS handshake error"),
    }
    address = cluster.machines[machine].address
    there = [port for port in kinds if (address, port) in places]
    return [Door(f"{address}:{port}", *kinds[port]) for port in there]


def listening(cluster: Cluster, machine: str) -> set[Place]:
    """Where a machine says that others may reach it. Raises OSError."""
    found, own = set(), cluster.machines[machine].address
    for line in connect.run(cluster, machine, "ss -Hltn").splitlines():
        at, _, port = line.split()[3].rpartition(":")
        at = at.partition("%")[0].strip("[]").removeprefix("::ffff:")
        if not at.startswith("127.") and at != "::1":
            found.add((own if at in ("*", "0.0.0.0", "::") else at, int(port)))
    return found


def strays(cluster: Cluster, places: Mapping[str, Collection[Place]]) -> dict[str, set[Place]]:
    """Those of the places where each machine listens that follow from nothing in the inventory."""
    wall = Firewall(controllers=())
    servers = {port for way in entrances(cluster, wall) for port in way.ports}
    sinks = {sink.port for sink in cluster.sinks.values() if isinstance(sink, PostgresqlSink)}
    sinks |= {one.ports[of] for one in cluster.monitors.values() for of in ("page", "prometheus")}
    declared = dict.fromkeys(cluster.nodes, servers)
    declared |= {name: {cluster.ports.metrics} for name in cluster.producers}
    found = {}
    for name, there in places.items():
        known = {connect.way(cluster, name)[1], *declared.get(name, sinks)}
        if unknown := {place for place in there if place[1] not in known}:
            found[name] = unknown
    return found


def callers(cluster: Cluster, folder: Path, here: str) -> dict[str, ssl.SSLContext | None]:
    """The TLS of everybody who knocks from the address `here`, by what they show. `folder` gets
    their keys.
    """
    signs, own = authority.of(cluster), folder / "member"
    other = authority.of(replace(cluster, security=Security(folder / "other")))
    voter = Identity(cluster.quorum.service, cluster.quorum.service, cluster.name, "", here)
    elsewhere = replace(voter, address="192.0.2.1")
    authority.write(own, signs.files(voter))
    # The applications' authority signs node_exporter's certificate.
    (believed := folder / SERVERS).write_text("".join(signs.certificates.values()))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(authority, "LIFE", timedelta(minutes=-1))
        ended = signs.files(voter)
    forged = {
        "another authority's certificate": other.files(voter),
        "a certificate that has ended": ended,
        APPLICATION: signs.files(application(cluster, "feed")),
        ELSEWHERE: signs.files(elsewhere),
    }
    found: dict[str, ssl.SSLContext | None] = {}
    for number, (who, files) in enumerate(forged.items()):
        authority.write(folder / f"{number}", files)
        found[who] = shows(believed, folder / f"{number}")
    return found | {
        MEMBER: shows(believed, own),
        "no TLS": None,
        "no certificate": shows(believed, None),
        "TLS 1.1": shows(believed, own, ssl.TLSVersion.TLSv1_1),
    }


def shows(
    believed: Path, identity: Path | None, version: ssl.TLSVersion | None = None
) -> ssl.SSLContext:
    """The TLS of a caller who has the identity in that folder, or none; who believes the servers of
    the authority in the file `believed`, and speaks that `version` alone.
    """
    context = ssl.create_default_context(cafile=str(believed))
    if version:
        context.set_ciphers("ALL:@SECLEVEL=0")  # OpenSSL itself refuses what is so old
        context.minimum_version = context.maximum_version = version
    if identity:
        context.load_cert_chain(identity / OWN)
    return context


def sent_away(
    address: str, question: bytes, tls: ssl.SSLContext | None, seconds: float = PATIENCE
) -> str:
    """How the server at "host:port" ends the connection of a caller with that TLS, or without any;
    "" where it lets them in: it answers the question, or still waits for more after `seconds`.
    Raises OSError where nobody is there to ask.
    """
    host, _, port = address.rpartition(":")
    with socket.create_connection((host, int(port)), PATIENCE) as plain:
        try:
            with tls.wrap_socket(plain, server_hostname=host) if tls else plain as sock:
                sock.sendall(question)
                sock.settimeout(seconds)
                try:
                    answer = sock.recv(1)
                except TimeoutError:
                    return ""
        except TimeoutError:
            raise
        except OSError as error:
            return str(error)
    return "closed" if answer in (b"", ALERT) else ""


def open_nodes(cluster: Cluster) -> list[str]:
    """The nodes of ZooKeeper's tree that others than their owner may change."""
    client = clients.zookeeper(cluster.zookeeper_connect.split(","))
    client.start()
    try:
        paths = ["/"]
        for path in paths:
            paths += [f"{path.rstrip('/')}/{name}" for name in client.get_children(path)]
        rights = ((path, right) for path in paths for right in client.get_acls(path)[0])
        return [path for path, of in rights if of.id.scheme == "world" and of.acl_list != ["READ"]]
    finally:
        client.stop()
