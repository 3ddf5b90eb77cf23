"""An application's client settings for Java, librdkafka, kcat and kafkactl, as the texts of files.

Neither library resolves a path against its settings file. So keys and certificates are inline, and
the files work wherever they are copied. kcat and kafkactl take only paths: their files name the PEM
files beside them.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass

from standfast.clients import ADMIN_SETTINGS, default_settings
from standfastctl.cluster import fields
from standfastctl.cluster.model import Cluster, Script
from standfastctl.cluster.renewal.certificates import PEM
from standfastctl.cluster.security.identities import OWN, SERVERS
from standfastctl.cluster.settings.created import created

JAVA, LIBRDKAFKA, KCAT = "java.properties", "librdkafka.json", "kcat.conf"
KAFKACTL = "kafkactl.yml"
SCRAM = "SCRAM-SHA-512"
KCAT_LINE = 510  # bytes; kcat takes the rest of a longer line for another setting

# These fit the collector's loop, not every program's.
COLLECTORS = ("enable.auto.offset.store", "session.timeout.ms", "heartbeat.interval.ms")
# kcat keeps its own timeouts, since a command must end, and it cannot commit by hand.
KCAT_WRITES = ("acks", "enable.idempotence", "partitioner")
KCAT_READS = ("auto.offset.reset", "isolation.level", "check.crcs")

JAVA_FAILOVER = {
    "request.timeout.ms": "5000",
    "socket.connection.setup.timeout.ms": "1500",
    "socket.connection.setup.timeout.max.ms": "5000",
}
JAVA_WRITES = {
    "acks": "all",
    "enable.idempotence": "true",
    "delivery.timeout.ms": str(2**31 - 1),
    # Kafka 4's producer forgets its topics while no broker answers. After this long, send() fails
    # the record, as it does when the buffer is full.
    "max.block.ms": str(2**31 - 1),
}
JAVA_READS = {
    "group.protocol": "classic",  # Kafka 3.9 knows no other
    "enable.auto.commit": "false",
    "auto.offset.reset": "earliest",
    "isolation.level": "read_committed",
}


@dataclass(frozen=True)
class Client:
    """What the settings depend on. `group` is "" if it reads nothing, and `password` if it has a
    certificate. `replication` is that of the topics it creates, as Kafka Streams does, or 0.
    """

    name: str
    bootstrap: str
    writes: bool = True
    group: str = ""
    transactional: str = ""
    replication: int = 0
    password: str = ""


def client(cluster: Cluster, name: str) -> Client:
    """Describe one of identities.applications(). Raises OSError if its password is unreadable."""
    # While `secure` lasts, Standfast's own clients may still use the plaintext port.
    port = cluster.securing.tls if cluster.securing else cluster.ports.kafka
    if name in cluster.password_files:
        port = cluster.ports.kafka_passwords
    bootstrap = ",".join(f"{host.address}:{port}" for host in cluster.hosts.values())
    if consumer := cluster.consumers.get(name):
        writes = not isinstance(consumer, Script) or bool(consumer.writes)
        return Client(name, bootstrap, writes, group=name)
    if not (own := cluster.applications.get(name)):
        return Client(name, bootstrap)
    file, place = own.password_file, f"applications.{name}.password_file"
    return Client(
        name,
        cluster.external_bootstrap if own.external else bootstrap,
        writes=bool(own.writes or own.creates),
        group=next(iter(own.joins), ""),
        transactional=own.transactional,
        replication=created(cluster).replication if own.creates else 0,
        password=fields.password(file, place, name, own.decrypt) if file else "",
    )


def files(of: Client, pems: Mapping[str, str]) -> dict[str, str]:
    """Return the settings files by name. `pems` are the files of its identity, by name."""
    chain = "".join(PEM.findall(pems.get(OWN, "")))
    key, trusted = PEM.sub("", pems.get(OWN, "")), pems[SERVERS]
    head = f"# `standfastctl identity {of.name}` and each renewal overwrite this file.\n"
    return {
        JAVA: head + _java(of, key, chain, trusted),
        LIBRDKAFKA: _librdkafka(of, key, chain, trusted),
        KCAT: head + _kcat(of),
        KAFKACTL: head + _kafkactl(of),
    }


def _java(of: Client, key: str, chain: str, trusted: str) -> str:
    """One file serves producer, consumer, admin client and Streams: each ignores the others'."""
    found = {"bootstrap.servers": of.bootstrap, **JAVA_FAILOVER}
    if of.writes:
        found |= JAVA_WRITES
    if of.group:
        found |= {"group.id": of.group, **JAVA_READS}
    if of.replication:
        found |= {"application.id": of.group, "replication.factor": str(of.replication)}
        # Streams must poll again within max.poll.interval.ms, so it keeps Kafka's default.
        found["producer.max.block.ms"] = "60000"
        # Streams' transactional ids begin with its application.id and a dash.
        if of.transactional and f"{of.group}-".startswith(of.transactional):
            found["processing.guarantee"] = "exactly_once_v2"
    if of.password:
        password = re.sub(r'[\\"]', r"\\\g<0>", of.password)
        module = "org.apache.kafka.common.security.scram.ScramLoginModule"
        found |= {
            "security.protocol": "SASL_SSL",
            "sasl.mechanism": SCRAM,
            "sasl.jaas.config": f'{module} required username="{of.name}" password="{password}";',
        }
    else:
        found |= {
            "security.protocol": "SSL",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.key": key,
            "ssl.keystore.certificate.chain": chain,
        }
    found |= {"ssl.truststore.type": "PEM", "ssl.truststore.certificates": trusted}
    # JSON's escapes are those of a properties file, which Java reads as Latin-1.
    text = "".join(f"{name}={json.dumps(value)[1:-1]}\n" for name, value in found.items())
    if of.transactional:  # two producers with one id would fence each other
        text += f"# Give each transactional producer a transactional.id={of.transactional}SUFFIX.\n"
    return text


def _librdkafka(of: Client, key: str, chain: str, trusted: str) -> str:
    """A section for each kind of client: librdkafka warns of the settings of another."""
    common = {**_connection(of), "ssl.ca.pem": trusted}
    if not of.password:
        common |= {"ssl.key.pem": key, "ssl.certificate.pem": chain}
    kinds = {"admin": ADMIN_SETTINGS}
    if of.writes:
        kinds["producer"] = default_settings("producer")
    if of.group:
        usual = {n: v for n, v in default_settings("consumer").items() if n not in COLLECTORS}
        kinds["consumer"] = {"group.id": of.group, **usual}
    return json.dumps({kind: own | common for kind, own in kinds.items()}, indent=2) + "\n"


def _kcat(of: Client) -> str:
    found = {**_connection(of), "ssl.ca.location": SERVERS}
    if not of.password:
        found |= {"ssl.key.location": OWN, "ssl.certificate.location": OWN}
    if of.writes:
        found |= {name: default_settings("producer")[name] for name in KCAT_WRITES}
    if of.group:
        found |= {name: default_settings("consumer")[name] for name in KCAT_READS}
    text = f"# Run `kcat -F {KCAT}` in this folder: the paths are relative.\n"
    for name, value in found.items():
        line = f"{name}={value}"
        if len(line.encode()) > KCAT_LINE or re.search(r"\\[:=]", line):  # it drops that backslash
            line = f"# kcat cannot read this value from a file: add -X {name}=VALUE"
        text += f"{line}\n"
    return text


def _kafkactl(of: Client) -> str:
    """JSON is YAML too, and leaves no doubt that a password is text."""
    tls = {"enabled": True, "ca": SERVERS}
    login = {"enabled": True, "mechanism": "scram-sha512", "username": of.name}
    context = {
        "brokers": of.bootstrap.split(","),
        "tls": tls if of.password else tls | {"cert": OWN, "certKey": OWN},
        **({"sasl": login | {"password": of.password}} if of.password else {}),
        "producer": {"requiredAcks": "WaitForAll"},  # by default it waits for the leader alone
    }
    text = json.dumps({"contexts": {"default": context}}, indent=2, ensure_ascii=False)
    return f"# Set KAFKA_CTL_CONFIG to this file's path.\n{text}\n"


def _connection(of: Client) -> dict[str, str]:
    """Where librdkafka connects, and how it logs in."""
    found = {
        "bootstrap.servers": of.bootstrap,
        "security.protocol": "sasl_ssl" if of.password else "ssl",
        "ssl.endpoint.identification.algorithm": "https",  # off by default before librdkafka 2
    }
    login = {"sasl.mechanism": SCRAM, "sasl.username": of.name, "sasl.password": of.password}
    return found | login if of.password else found
