"""Whether a server answers somebody who does not belong to the cluster."""

from __future__ import annotations

import socket
import ssl
from contextlib import closing
from functools import partial
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from pathlib import Path

from confluent_kafka import KafkaError, KafkaException

from standfast import clients, deadlines
from standfast.common.protocol import requests
from standfast.supervision import turns
from standfastctl.cluster.model import Cluster

ANSWER = 10.0  # seconds for one that should come
PATIENCE = 2.0  # seconds for one that should not
# ZooKeeper's question for its state. TLS wants to see five bytes before it sends anybody away.
SRVR = b"srvr\n"
VERSIONS = requests.api_versions().framed(correlation=1, client="")
BEGINS = bytes(6)  # the first bytes that a voter says to another one
WAITS = 1.0  # seconds, less than a voter waits for more
TRIES = 3  # so often: a busy one may need longer to send somebody away
ALERT = b"\x15"  # what TLS begins a refusal with


def let_in(address: str, question: bytes, authority: Path | None) -> bool:
    """Whether the server at "host:port" answers somebody without a certificate. The question goes
    over TLS, trusting the file `authority`; in plaintext where that is None.
    """
    try:
        with socket.create_connection(_place(address), deadlines.stretched(PATIENCE)) as plain:
            return _answer(plain, address, question, authority) not in (b"", ALERT)
    except OSError:
        return False


def gives_metrics(address: str, tls: bool) -> bool:
    """Whether node_exporter at "host:port" serves somebody without a certificate."""
    anybody = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    anybody.check_hostname, anybody.verify_mode = False, ssl.CERT_NONE
    kind = partial(HTTPSConnection, context=anybody) if tls else HTTPConnection
    try:
        with closing(kind(address, timeout=deadlines.stretched(PATIENCE))) as connection:
            connection.request("GET", "/")
            return connection.getresponse().status == HTTPStatus.OK
    except OSError, HTTPException:
        return False


def heard(address: str, authority: Path | None) -> bool:
    """Whether a voter's port for other voters is open to somebody without a certificate.

    An open port waits for more bytes; a shut one hangs up at once. `authority` is as in let_in.
    """
    for _ in range(TRIES):
        try:
            plain = socket.create_connection(_place(address), PATIENCE)
        except OSError:  # a firewall, or nobody: voters follow at the leader's port alone
            return False
        with plain:
            plain.settimeout(deadlines.stretched(WAITS, 3))
            try:
                _answer(plain, address, BEGINS, authority)
            except TimeoutError:
                continue
            except OSError:
                pass
            return False
    return True


def _answer(plain: socket.socket, address: str, question: bytes, authority: Path | None) -> bytes:
    """The first byte of it, b"" where the server hangs up. Raises OSError."""
    if authority is None:
        plain.sendall(question)
        return plain.recv(1)
    context = ssl.create_default_context(cafile=str(authority))
    with context.wrap_socket(plain, server_hostname=_place(address)[0]) as secured:
        secured.sendall(question)
        return secured.recv(1)


def _place(address: str) -> tuple[str, int]:
    host, _, port = address.rpartition(":")
    return host, int(port)


def kept_out(cluster: Cluster, name: str, password: str, only: str = "") -> str:
    """Why the brokers do not let an application in that shows this password, as librdkafka calls
    it; "" where they do. `only` names the one host whose broker is asked.
    """
    port = cluster.ports.kafka_passwords
    hosts = [cluster.hosts[only]] if only else cluster.there(cluster.hosts).values()
    brokers = [f"{host.address}:{port}" for host in hosts]
    told: list[KafkaError] = []
    admin = clients.admin(
        brokers, security_protocol="sasl_ssl", sasl_mechanism="SCRAM-SHA-512",
        sasl_username=name, sasl_password=password, error_cb=told.append,
    )  # fmt: skip
    for _ in turns(ANSWER, 0):  # each question waits by itself
        try:
            admin.list_topics(timeout=deadlines.stretched(PATIENCE))
            return ""
        except KafkaException as error:
            admin.poll(0)
            if KafkaError._AUTHENTICATION in [one.code() for one in told]:
                return "_AUTHENTICATION"
            why = str(error.args[0].name())
    return why
