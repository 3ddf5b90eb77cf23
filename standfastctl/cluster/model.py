"""The model of a cluster: the checked inventory, which all other code works with.

Over 300 lines: it is the one list of all that an inventory may say.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import IntEnum
from pathlib import Path
from typing import Annotated, Any, ClassVar, Literal, get_args

from pydantic import Field

from standfastctl.cluster import fields, networking

CONTROLLER = "kafka-controller"  # the voters' service with KRaft
CONTROLLER_IDS = 1000  # a controller's node id is its voter's number above this: no broker has it
OFFSITE = "offsite"  # the shipper. Its unit is named as a consumer's, so a roll removes it as one
# Standfast's services, each with its unit, in the order in which a roll takes them. A cluster has
# one of the first two, and both while it migrates.
UNITS = {
    "zookeeper": "zookeeper.service",
    CONTROLLER: "kafka-controller.service",
    "kafka": "kafka.service",
    "probe": "standfast-probe.service",
    "alert": "standfast-alert.service",
    "guardian": "standfast-guardian.service",
    "metrics": "standfast-metrics.service",
    OFFSITE: "consumer-offsite.service",
}
WITNESSED = ("zookeeper", "probe", "alert", "metrics")  # the services that a witness runs too
AIDES = ("probe", "alert", "guardian", "metrics")  # no record waits while one restarts
RELAY, RELAY_UNIT = "relay", "standfast-relay.service"  # the service that only producers run
GROUPS = ("hosts", "witnesses", "monitors", "producers", "databases")  # the sections with machines
EXTERNAL = "EXTERNAL"  # the brokers' listener for a second network

# Each field's type below says what an inventory may have there (cluster/fields.py).


@dataclass(frozen=True)
class Ssh:
    """How the controller reaches the machines. Paths are absolute; None means SSH's own default."""

    user: fields.User | None = None
    port: fields.AnyPort | None = None
    config: fields.File | None = None
    known_hosts: fields.File | None = None


@dataclass(frozen=True)
class Promise:
    """How long records are kept and how much comes in; `bytes_per_day` and `disk` in bytes."""

    retention_days: Annotated[fields.Days, Field(ge=1)]
    outage_days: Annotated[fields.Days, Field(ge=0)]
    bytes_per_day: Annotated[fields.Size, Field(description="a size such as 20GB")]
    disk: Annotated[
        fields.Size,
        Field(description="the size of the file system under /var/lib/kafka, such as 2TB"),
    ]
    hold_producers: bool = True


@dataclass(frozen=True)
class Ports:
    """TCP ports, the same on every machine. The brokers listen at `kafka_passwords` only if an
    application has a password, and at `kafka_external` only if the hosts have an `external`
    address. The JMX agents listen on loopback only.
    """

    kafka: fields.Port = 9092
    zookeeper: fields.Port = 2181
    zookeeper_peer: fields.Port = 2888
    zookeeper_election: fields.Port = 3888
    kafka_passwords: fields.Port = 9094
    metrics: fields.Port = 9140
    kafka_agent: fields.Port = 9141
    zookeeper_agent: fields.Port = 9142
    kafka_external: fields.Port = 9095
    controller: fields.Port = 9093
    controller_agent: fields.Port = 9143


@dataclass(frozen=True)
class Firewall:
    """Who may reach the machines: networks or addresses. `ssh_ports` is where sshd listens, () for
    Ssh.port; `also` maps ports or a protocol of the site's own ("9100", "vrrp") to who may use it.
    `monitoring` may read the metrics, and what a monitor shows. `external` may reach the brokers'
    external listener, and nothing else.
    """

    controllers: fields.Networks
    clients: fields.Networks = ()
    ssh_ports: fields.AnyPorts = ()
    also: networking.Openings = field(default_factory=dict)
    monitoring: fields.Networks = ()
    external: fields.Networks = ()


@dataclass(frozen=True)
class Host:
    """A machine with a broker, and with a ZooKeeper voter if `voter_id` is not 0. `disk` is in
    bytes (None: the promise's). `fence` is the command that switches it off, or (). `rack` names
    the machines that fail together, or is "". `names` go into its certificate (None: its own name).
    `external` is the `host:port` at which clients in a second network reach its broker, or "".
    """

    name: str
    address: fields.Address
    broker_id: fields.BrokerId
    voter_id: fields.VoterId = 0
    rack: fields.Rack = ""
    disk: fields.Size | None = None
    fence: fields.Command = ()
    names: networking.DnsNames | None = None
    external: networking.Endpoint = ""

    @property
    def external_host(self) -> str:
        """The name or address in `external`, or ""."""
        return self.external.rpartition(":")[0]


@dataclass(frozen=True)
class Witness:
    """A machine with a ZooKeeper voter and nothing else; `fence` as a host's."""

    name: str
    address: fields.Address
    voter_id: fields.VoterId
    disk: fields.Size | None = None
    fence: fields.Command = ()


@dataclass(frozen=True)
class Database:
    """A machine of the lab that PostgreSQL is installed on."""

    name: str
    address: fields.Address
    disk: fields.Size | None = None


@dataclass(frozen=True)
class Monitor:
    """A machine with Prometheus, Alertmanager and the page. It keeps metrics for so many `days`.
    `alertmanager` is a configuration of the site's own, in place of Standfast's.
    """

    name: str
    address: fields.Address
    days: Annotated[int, Field(ge=1, le=3650, description="a number of days such as 30")] = 30
    alertmanager: fields.File | None = None
    ports: ClassVar[Mapping[str, int]] = {"prometheus": 9090, "alertmanager": 9093, "page": 9180}


@dataclass(frozen=True)
class Producer:
    """An application's machine. Its relay takes records for `topics` at `listen`, and has a spool
    of at most `spool` bytes for each. Standfast changes nothing there that the relay does not need.
    Clients must send one of the tokens in `token_file`, if there is one; `decrypt` is as a sink's.
    """

    name: str
    address: fields.Address
    topics: fields.Topics
    spool: fields.Size = 10**9
    listen: fields.Text = ""
    token_file: fields.File | None = None
    decrypt: fields.Words = ()

    @property
    def endpoint(self) -> str:
        """Where the relay listens: `listen`, or the default socket."""
        return self.listen or "unix:/run/standfast/relay/relay.sock"

    def tokens(self) -> list[str]:
        """Return the clients' tokens. Raises OSError, also if the relay is on TCP without any."""
        key = f"producers.{self.name}.token_file"
        if not self.token_file:
            if self.port:
                raise OSError(
                    f"{key}: is missing, so every account there could write to {self.listen}; name"
                    " a file from `openssl rand -hex 32`, which clients send as `Authorization:"
                    " Bearer TOKEN`, or listen on a Unix socket"
                )
            return []
        text = fields.secret_text(self.token_file, key, "a token", self.decrypt)
        tokens = text.removeprefix("\ufeff").strip().splitlines()
        if not all(re.fullmatch(r"[!-~]{16,1024}", token) for token in tokens):
            what = "on each line 16 to 1024 ASCII characters without spaces: openssl rand -hex 32"
            raise OSError(f"{key}: {self.token_file} must have {what}")
        return tokens

    @property
    def port(self) -> int | None:
        """The relay's port on loopback; None if it listens on a Unix socket."""
        return None if self.endpoint.startswith("unix:") else int(self.listen.rpartition(":")[2])


@dataclass(frozen=True)
class Metrics:
    """`jmx` says whether brokers and voters run Prometheus' agent. `runbook` is the URL of
    docs/runbook.md, or "" for the first monitor's copy.
    """

    jmx: bool = True
    runbook: fields.Url = ""


@dataclass(frozen=True)
class Server:
    """Kafka or ZooKeeper: the JVM's heap ("384M"), the archive, its SHA-256 or SHA-512 ("" if `make
    dist` built it), and the settings that the inventory overrides.
    """

    heap: fields.Heap
    archive: Annotated[
        fields.File, Field(description="the path of an archive, such as build/dist/kafka-3.9.2.tar")
    ]
    checksum: fields.Checksum = ""
    settings: fields.Settings = field(default_factory=dict)


@dataclass(frozen=True)
class Controller:
    """KRaft's controllers, which run from the brokers' archive: the JVM's heap, and the settings
    that the inventory overrides. `metadata_version` is the release ("4.4") to which a roll raises
    the metadata, or "" to leave it as it is.
    """

    heap: fields.Heap = "128M"
    settings: fields.Settings = field(default_factory=dict)
    metadata_version: fields.Text = ""


@dataclass(frozen=True)
class Topic:
    """A topic; `settings` are the inventory's overrides alone. `size` is the most bytes that one
    replica of all its partitions holds, or None if the promise's daily volume covers it.
    Without `wait_for_readers` its records are deleted by their age alone.
    """

    name: str
    partitions: Annotated[
        int, Field(ge=1, le=10000, description="a number of partitions such as 6")
    ]
    replication: Annotated[int, Field(ge=1)] = 3
    settings: fields.Settings = field(default_factory=dict)
    size: fields.Size | None = None
    wait_for_readers: bool = True


@dataclass(frozen=True)
class SqliteSink:
    """A file on each host, each with every record. `retention` is in seconds (None: for ever)."""

    name: str
    kind: Literal["sqlite"] = "sqlite"
    retention: fields.Duration | None = None
    on_each_host: ClassVar[bool] = True

    def logins(self) -> list[tuple[str, ...]]:
        """Return no logins: the sink is a file."""
        return []


@dataclass(frozen=True)
class PostgresqlSink:
    """An external PostgreSQL. Its password is in a file on the controller. `decrypt` is the command
    that prints the file's content, or () if the file is not encrypted. `sslmode` is libpq's, by
    default verify-full against `authority`, a file of PEM certificates. `retention` is as SQLite's.
    """

    name: str
    host: fields.Servers
    database: Annotated[fields.Text, Field(description="the database's name")]
    user: Annotated[fields.Text, Field(description="the user to log in as")]
    password_file: Annotated[fields.File, Field(description="the path of a file with the password")]
    port: fields.AnyPort = 5432
    kind: Literal["postgresql"] = "postgresql"
    decrypt: fields.Words = ()
    sslmode: Literal["disable", "prefer", "require", "verify-ca", "verify-full"] | None = None
    authority: fields.File | None = None
    retention: fields.Duration | None = None
    on_each_host: ClassVar[bool] = False

    def unverified(self, risks: Mapping[str, str]) -> str:
        """Return why no record or password may go to this server, with the remedy; "" if the server
        is verified, or if `risks` accept that it is not.
        """
        mode = f"sinks.{self.name}.sslmode"
        if (self.authority and self.sslmode in (None, "verify-full")) or mode in risks:
            return ""
        place = f"{mode}: is {self.sslmode}" if self.sslmode else f"sinks.{self.name}: no authority"
        return (
            f"{place}, so another server could get the records and the password; name the CA of its"
            " certificate as `authority`, with sslmode: verify-full; or set a weaker sslmode, and"
            f" give the reason for {mode} under accept_risk"
        )

    def trusted(self) -> str:
        """Return the certificates in `authority`, without a key that lies there. Raises OSError."""
        assert self.authority
        place = f"sinks.{self.name}.authority: {self.authority}"
        remedy = "put the PEM certificate of the database's authority into it"
        try:
            text = fields.read(self.authority, 2**20)
        except (OSError, UnicodeDecodeError) as error:
            raise OSError(f"{place} cannot be read ({error}); {remedy}") from None
        found = re.findall(r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----", text)
        if not found:
            raise OSError(f"{place} holds no certificate; {remedy}")
        return "".join(f"{one}\n" for one in found).replace("\r", "")

    def logins(self) -> list[tuple[str, ...]]:
        """Host, port, database, user and password of each server. Raises OSError as password()."""
        login = (str(self.port), self.database, self.user, self.password())
        return [(host, *login) for host in self.host.split(",")]

    def password(self) -> str:
        """Return the password. Raises OSError if its file is missing, or does not hold exactly one
        line.
        """
        place = f"sinks.{self.name}.password_file"
        return fields.password(self.password_file, place, self.user, self.decrypt)


@dataclass(frozen=True)
class Collector:
    """A consumer of Standfast's own, that writes topics into a sink."""

    name: str
    topics: fields.Topics
    sink: Annotated[str, Field(description="the name of one of `sinks`")]
    dead_letter: Annotated[
        str, Field(description="the topic for records that the sink cannot take")
    ]
    settings: fields.Settings = field(default_factory=dict)


@dataclass(frozen=True, kw_only=True)
class Program:
    """What a consumer with the user's own code has. `files` and `requirements` are relative to the
    repository. `secrets` maps a variable to the file with its value, or ENV_FILE to a .env file.
    `decrypt` works as for a sink. `memory` is in bytes (None: a collector's).
    """

    name: str
    files: Annotated[tuple[fields.Relative, ...], Field(strict=False)] = ()
    requirements: fields.Relative | None = None
    env: Mapping[str, fields.Variable] = field(default_factory=dict)
    secrets: fields.Secrets = field(default_factory=dict)
    decrypt: fields.Words = ()
    memory: fields.Size | None = None
    section: ClassVar[str] = "consumers"  # of the inventory

    def secret_values(self) -> dict[str, str]:
        """Read the `secrets`, by variable. Raises OSError."""
        key, found = f"{self.section}.{self.name}.secrets", dict[str, str]()
        for name, path in self.secrets.items():
            if name == fields.ENV_FILE:
                found |= fields.variables(path, key, self.decrypt)
            else:
                found[name] = fields.variable(path, f"{key}.{name}", self.decrypt)
        return found


@dataclass(frozen=True, kw_only=True)
class Handler(Program, Collector):
    """A collector that calls the user's function for each record, for at most `timeout` seconds.
    `sink` is "" if it has none. It may publish to the topics in `writes`. A record that has failed
    `attempts` times, or for `retry_for` seconds, becomes a dead letter.
    """

    handler: fields.Function
    sink: Annotated[str, Field(description="the name of one of `sinks`")] = ""
    timeout: Annotated[int, Field(ge=1, le=3000)] = 30
    writes: fields.Topics = ()
    workers: Annotated[int, Field(ge=1, le=256)] = 1
    attempts: Annotated[int, Field(ge=1)] | None = None
    retry_for: fields.Duration | None = None
    migrations: Annotated[tuple[fields.Relative, ...], Field(strict=False)] = ()

    def migration_files(self, root: Path) -> list[Path]:
        """Return the SQL files in the project folder `root`, in the order in which they run. A
        folder stands for its *.sql, with 2 before 10. Raises OSError.
        """
        found = []
        for entry in self.migrations:
            if not (root / entry).is_dir():
                found.append(root / entry)
            elif inside := [p for p in (root / entry).iterdir() if p.match("[!.]*.sql")]:
                found += sorted(inside, key=_natural)
            else:
                raise OSError(f"the folder has no *.sql: {entry}")
        return found


def _natural(path: Path) -> tuple[list[str | int], str]:
    parts = re.split("([0-9]+)", path.stem)
    return [int(part) if index % 2 else part for index, part in enumerate(parts)], path.name


@dataclass(frozen=True)
class Script(Program):
    """A consumer that users bring: it reads `topics`, and may write to those in `writes`."""

    name: str
    command: fields.Words
    topics: fields.Topics
    writes: fields.Topics = ()
    watchdog: bool = False
    settings: fields.Settings = field(default_factory=dict)
    quota: fields.Quota = field(default_factory=fields.Quota)


@dataclass(frozen=True)
class Application:
    """A program of the user's own, outside the cluster. It `reads` its topics as `group`, by
    default its own name. `transactional` is the prefix of its transactional ids, or "". `quota`
    overrides its limits on each broker (cluster/security/quotas.py). With a `password_file` it
    authenticates by password instead of by certificate; `decrypt` works as for a sink.

    `groups` are further groups, `creates` the topics that it manages itself, and `observes` those
    whose metadata and lag it may see. In these, `reads` and `writes`, a final * makes a prefix.
    `size` is the most bytes that one replica of its own topics holds. With `external` it
    connects from the second network.
    """

    name: str
    writes: fields.Topics = ()
    reads: fields.Topics = ()
    group: fields.Group = ""
    transactional: fields.KafkaName = ""
    quota: fields.Quota = field(default_factory=fields.Quota)
    password_file: fields.File | None = None
    decrypt: fields.Words = ()
    groups: fields.Words = ()
    creates: fields.Topics = ()
    observes: fields.Topics = ()
    external: bool = False
    size: fields.Size | None = None

    @property
    def joins(self) -> tuple[str, ...]:
        """The groups that it may join, as names or prefixes; none if it reads nothing."""
        return (self.group or self.name, *self.groups) if self.reads or self.creates else ()


@dataclass(frozen=True)
class Alert:
    """Who is told of an alarm: a program (with arguments) on each machine, or a webhook. If neither
    is set, nobody is told. `proxy` is an HTTP proxy for either.
    """

    command: fields.Words = ()
    webhook: fields.Url = ""
    proxy: fields.Url = ""


class _RoleFiles(Program):
    section = "roles"


@dataclass(frozen=True)
class Role:
    """The project's own pyinfra code, for the groups and machines in `machines`. `secrets` and
    `decrypt` are as a program's, and `timeout` is in seconds. Loading reads none of its files.
    """

    name: str
    machines: fields.Words = ("hosts",)
    path: fields.Relative | None = None
    vars: Mapping[str, Any] = field(default_factory=dict)
    secrets: fields.Secrets = field(default_factory=dict)
    decrypt: fields.Words = ()
    timeout: fields.Duration = 600

    @property
    def folder(self) -> Path:
        """Its folder, relative to the project's."""
        return self.path or Path("roles", self.name)

    @property
    def program(self) -> Program:
        """Its files and secrets, for what reads, copies or hides those of a program."""
        return _RoleFiles(
            name=self.name, files=(self.folder,), secrets=self.secrets, decrypt=self.decrypt
        )


@dataclass(frozen=True)
class Hooks:
    """Commands on the control node around each step of a roll; `timeout` is in seconds."""

    before: fields.Command = ()
    after: fields.Command = ()
    timeout: fields.Duration = 60


@dataclass(frozen=True)
class Offsite:
    """The off-site copy, in a mounted folder or a bucket, which keeps an object for `days`.
    `decrypt` works for the `secret_file` as for a sink's password.
    """

    url: Annotated[
        fields.Text, Field(description="a folder such as /mnt/offsite, or a bucket's URL")
    ]
    recipients: Annotated[fields.Words, Field(description="a list of public keys, age1…")]
    days: Annotated[fields.Days, Field(ge=1)] = 30
    access_key: fields.Text = ""
    secret_file: fields.File | None = None
    decrypt: fields.Words = ()

    @property
    def folder(self) -> bool:
        """Whether the store is a folder."""
        return self.url.startswith("/")

    def secret(self) -> str:
        """Return the bucket's secret key. Raises OSError."""
        assert self.secret_file
        key = "offsite.secret_file"
        return fields.password(self.secret_file, key, self.access_key, self.decrypt)


@dataclass(frozen=True)
class Security:
    """TLS on every connection, with certificates as identities. `authority` is the controller's
    folder of the signing authorities. `passphrase` is the command that prints their keys'
    passphrase, or () if that is in a file beside them. `revoked` lists the certificate names of
    applications that are denied everything. `sign` is the command that signs for an authority whose
    key is not in the folder. With `native_crypto` the servers encrypt with a native library instead
    of Java's own code.
    """

    authority: Annotated[
        fields.File, Field(description="a folder such as inventory/secrets/authority")
    ]
    passphrase: fields.Words = ()
    revoked: fields.Words = ()
    sign: fields.Words = ()
    native_crypto: bool = True


class Stage(IntEnum):
    """How far a cluster is between plaintext and TLS. The machines of two neighbouring stages
    understand each other. cluster/secure/ says what each stage changes.
    """

    PLAINTEXT = 0
    IDENTITIES = 1
    VOTERS_ACCEPT = 2
    BROKERS_ACCEPT = 3
    OWN_CLIENTS = 4
    VOTERS_CLOSED = 5
    APPLICATIONS = 6
    BROKERS_CLOSED = 7
    SECURE = 8


@dataclass(frozen=True)
class Securing:
    """Where `secure` has brought a cluster. `plain` and `tls` are Kafka's two ports. `back`
    says that the cluster came to this stage from the one above it.
    """

    stage: Stage
    plain: int
    tls: int
    back: bool = False


class Phase(IntEnum):
    """How far a cluster is between ZooKeeper and KRaft. cluster/migration/ has the details."""

    ZOOKEEPER = 0
    CONTROLLERS = 1
    COPY = 2
    BROKERS = 3
    FINAL = 4
    KRAFT = 5


@dataclass(frozen=True)
class Migrating:
    """Where `standfastctl migrate` has brought a cluster, and whether it came from above."""

    phase: Phase
    back: bool = False

    @property
    def under_way(self) -> bool:
        """Whether the cluster is between the two modes."""
        return Phase.ZOOKEEPER < self.phase < Phase.KRAFT

    @property
    def both(self) -> bool:
        """Whether both quorums are to run. On the way back the controllers stop first."""
        return Phase.CONTROLLERS + self.back <= self.phase <= Phase.BROKERS


VOTERS_START = 180  # seconds: voters that start together on busy CPUs elect several times


@dataclass(frozen=True)
class Quorum:
    """The voters that hold Kafka's metadata. `service` names their set, user and identity, and
    `title` them in a sentence. Clients ask at `port`; `ports` are all at which a voter listens.
    """

    service: str
    title: str
    port: int
    ports: tuple[int, ...]
    agent: int
    heap: str

    @property
    def unit(self) -> str:
        """A voter's systemd unit."""
        return UNITS[self.service]


Metadata = Literal["zookeeper", "kraft"]
Node = Host | Witness
Voter = Node  # one with a voter's id
Managed = Node | Monitor | Producer
Machine = Managed | Database
Sink = SqliteSink | PostgresqlSink
SINKS: dict[str, type[Sink]] = {sink.kind: sink for sink in get_args(Sink)}
Consumer = Collector | Handler | Script


@dataclass(frozen=True)
class Cluster:
    """Everything that an inventory says. `path` is absolute; `risks` maps a path in the inventory
    (`kafka.settings.log.flush.interval.messages`) to the reason why its risk was accepted.
    `undeployable` maps a path to its problem, where that stops only a deploy: the inventory in a
    stored backup may have it, and must load for a restore.

    Some fields do not come from the inventory. `without` names the machines that an operator calls
    down for days: nobody asks them anything, and no file depends on it. `leaving` has the addresses
    of voters that `move-voter` is about to stop or start: the others' firewalls let them in.
    `joining` is the id of a KRaft voter that it is adding, and that some controllers do not count.
    `moving` says that the voters are those of a step of that command.
    `securing` is the stage of `secure`: `ports.kafka` is then the port of our own clients.
    `migrating` is that of `standfastctl migrate`: `metadata` then names the quorum to ask.
    `deleting` is the topic of `standfastctl delete-topic`: no health check sees it.
    `adopting` says that `standfastctl adopt` deploys: the old servers are in nobody's way.
    """

    path: Path
    name: str
    lab: str | None
    ssh: Ssh
    promise: Promise
    ports: Ports
    hosts: dict[str, Host]
    witnesses: dict[str, Witness]
    databases: dict[str, Database]
    kafka: Server
    zookeeper: Server | None  # None with KRaft
    topics: dict[str, Topic]
    canary: Topic
    sinks: dict[str, Sink]
    feed: Mapping[str, str]
    consumers: dict[str, Consumer]
    alert: Alert
    risks: dict[str, str]
    undeployable: Mapping[str, str] = field(default_factory=dict)
    applications: Mapping[str, Application] = field(default_factory=dict)
    firewall: Firewall | None = None
    without: frozenset[str] = frozenset()
    security: Security | None = None
    leaving: tuple[str, ...] = ()
    joining: int = 0
    moving: bool = field(default=False, compare=False)
    securing: Securing | None = None
    monitors: Mapping[str, Monitor] = field(default_factory=dict)
    metrics: Metrics = field(default_factory=Metrics)
    producers: Mapping[str, Producer] = field(default_factory=dict)
    metadata: Metadata = "zookeeper"
    controller: Controller = field(default_factory=Controller)
    migrating: Migrating | None = None
    deleting: str = ""
    adopting: bool = False
    offsite: Offsite | None = None
    hooks: Hooks | None = None
    roles: Mapping[str, Role] = field(default_factory=dict)

    @property
    def phase(self) -> Phase:
        """The cluster's stage between ZooKeeper and KRaft."""
        if self.migrating:
            return self.migrating.phase
        return Phase.KRAFT if self.metadata == "kraft" else Phase.ZOOKEEPER

    @property
    def broker_mode(self) -> Metadata:
        """The mode that the brokers' files ask for."""
        return "kraft" if self.phase >= Phase.BROKERS else "zookeeper"

    @property
    def kafka4(self) -> bool:
        """Whether the servers run Kafka 4. Only 3.9 can migrate."""
        return self.metadata == "kraft" and not (self.migrating or self.zookeeper)

    @property
    def beside(self) -> Cluster | None:
        """While two quorums run: the same cluster, with the other one as its `quorum`."""
        if not (self.migrating and self.migrating.both):
            return None
        return replace(self, metadata="zookeeper" if self.metadata == "kraft" else "kraft")

    @property
    def quorums(self) -> dict[str, Cluster]:
        """By each voters' service, the cluster that has it as its `quorum`; ZooKeeper first."""
        views = {of.quorum.service: of for of in (self, self.beside) if of}
        return {service: views[service] for service in UNITS if service in views}

    @property
    def stage(self) -> Stage:
        """The cluster's stage between plaintext and TLS."""
        if self.securing:
            return self.securing.stage
        return Stage.SECURE if self.security else Stage.PLAINTEXT

    @property
    def tls(self) -> bool:
        """Whether Standfast's own clients speak TLS."""
        return self.stage >= Stage.OWN_CLIENTS

    @property
    def quorum(self) -> Quorum:
        """The voters' service."""
        at = self.ports
        if self.metadata == "kraft":
            heap = self.controller.heap
            return Quorum(
                CONTROLLER, "KRaft", at.controller, (at.controller,), at.controller_agent, heap
            )
        every = (at.zookeeper, at.zookeeper_peer, at.zookeeper_election)
        assert self.zookeeper  # the loader demands the section in this mode
        heap = self.zookeeper.heap
        return Quorum("zookeeper", "ZooKeeper", at.zookeeper, every, at.zookeeper_agent, heap)

    @property
    def is_lab(self) -> bool:
        """True where the hosts live in this machine's lab, and may be harmed."""
        return self.lab is not None

    @property
    def nodes(self) -> dict[str, Node]:
        """Hosts and witnesses, in the inventory's order: the machines that run the services."""
        return {**self.hosts, **self.witnesses}

    def there[T](self, machines: Mapping[str, T]) -> dict[str, T]:
        """Return `machines` without those that are down for days."""
        return {name: of for name, of in machines.items() if name not in self.without}

    @property
    def present(self) -> dict[str, Node]:
        """The nodes that are not down for days."""
        return self.there(self.nodes)

    @property
    def dead_brokers(self) -> frozenset[int]:
        """The ids of the brokers that are down for days."""
        return frozenset(h.broker_id for name, h in self.hosts.items() if name in self.without)

    @property
    def voters(self) -> dict[str, Voter]:
        """The nodes with a voter, in the order of their ids."""
        voters = [node for node in self.nodes.values() if node.voter_id]
        return {voter.name: voter for voter in sorted(voters, key=lambda v: v.voter_id)}

    @property
    def voter_addresses(self) -> dict[str, str]:
        """Every voter as `address:port`, by its machine's name, in the order of their ids."""
        return {name: f"{v.address}:{self.quorum.port}" for name, v in self.voters.items()}

    @property
    def machines(self) -> dict[str, Machine]:
        """The managed machines, and a lab's databases, which may be monitors as well."""
        return {**self.managed, **self.databases}

    @property
    def groups(self) -> dict[str, list[str]]:
        """The machines' names, by the groups that roles and the user's checks can name."""
        return {group: list(getattr(self, group)) for group in GROUPS} | {"all": [*self.machines]}

    def named(self, words: Iterable[str]) -> list[str]:
        """Return the machines that these names of groups and machines stand for, each once."""
        return list(dict.fromkeys(name for word in words for name in self.groups.get(word, [word])))

    def roles_on(self, among: Iterable[str]) -> dict[str, list[str]]:
        """Return, by role, its machines `among` these that are not down for days, if it has any."""
        there = set(among) - self.without
        every = {name: self.named(role.machines) for name, role in self.roles.items()}
        return {n: own for n, of in every.items() if (own := [m for m in of if m in there])}

    @property
    def managed(self) -> dict[str, Managed]:
        """Nodes, monitors and producers: the machines that have sets and identities."""
        return {**self.walled, **self.producers}

    @property
    def walled(self) -> dict[str, Node | Monitor]:
        """Nodes and monitors: the machines that get the `firewall`, if there is one."""
        return {**self.nodes, **self.monitors}

    @property
    def scraped(self) -> dict[str, Node | Producer]:
        """Nodes and producers: the machines that serve metrics at `ports.metrics`."""
        return {**self.nodes, **self.producers}

    @property
    def all_topics(self) -> dict[str, Topic]:
        """The inventory's topics and Standfast's own, by name."""
        copies = {topic.name: topic for topic in self.copy_topics.values()}
        return {**self.topics, self.canary.name: self.canary, **copies}

    @property
    def copy_topics(self) -> dict[str, Topic]:
        """By collector, the topic through which its hosts copy rows between their SQLite files."""
        names = self.on_each_host if len(self.hosts) > 1 else []
        return {n: Topic(f"standfast.copy.{n}", 1, self.canary.replication) for n in names}

    @property
    def sizes(self) -> dict[str, tuple[tuple[str, ...], int]]:
        """Each `size` by its path in the inventory: the topics that it is for, and its bytes."""
        own = {f"topics.{n}.size": ((n,), t.size) for n, t in self.topics.items() if t.size}
        every = self.applications.items()
        return {
            **own,
            **{f"applications.{n}.size": (a.creates, a.size) for n, a in every if a.size},
        }

    @property
    def collectors(self) -> dict[str, Collector]:
        """The consumers that are Standfast's own, by name. Handlers are among them."""
        return {name: c for name, c in self.consumers.items() if isinstance(c, Collector)}

    @property
    def with_sinks(self) -> dict[str, Collector]:
        """The collectors that have a sink, by name: a handler may have none."""
        return {name: c for name, c in self.collectors.items() if c.sink}

    @property
    def programs(self) -> dict[str, Handler | Script]:
        """The consumers that run the user's own code, by name."""
        return {name: c for name, c in self.consumers.items() if isinstance(c, Handler | Script)}

    @property
    def on_each_host(self) -> list[str]:
        """The names of the collectors that keep a whole SQLite file on each host."""
        return [name for name in self.collectors if self.in_parts(name)]

    def in_parts(self, collector: str) -> bool:
        """Whether each host keeps a file of its own as that collector's sink."""
        sink = self.collectors[collector].sink
        return bool(sink) and self.sinks[sink].on_each_host

    def groups_of(self, consumer: str) -> dict[str, str]:
        """Return the group in which a consumer reads on each host, by the host's name."""
        apart = consumer in self.collectors and self.in_parts(consumer)
        return {host: f"{consumer}@{host}" if apart else consumer for host in self.hosts}

    def disk_of(self, host: Host) -> int:
        """The bytes that the inventory declares for a host's disk."""
        return host.disk or self.promise.disk

    @property
    def services(self) -> list[str]:
        """Every service by name, in the order in which a roll takes them."""
        return [*self.quorums, "kafka", *AIDES, *self._shipper, *self.consumers]

    @property
    def _shipper(self) -> list[str]:
        return [OFFSITE] if self.offsite else []

    def units(self, machine: str) -> dict[str, str]:
        """Return a node's or a producer's units by service, in a roll's order; {} for others."""
        if machine in self.producers:
            return {"alert": UNITS["alert"], "metrics": UNITS["metrics"], RELAY: RELAY_UNIT}
        voter = {name: UNITS[name] for name in self.quorums} if machine in self.voters else {}
        if machine in self.witnesses:
            return voter | {name: UNITS[name] for name in AIDES if name in WITNESSED}
        if machine not in self.hosts:
            return {}
        servers = voter | {name: UNITS[name] for name in ("kafka", *AIDES, *self._shipper)}
        return servers | {name: f"consumer-{name}.service" for name in self.consumers}

    def agents(self, machine: str) -> dict[str, int]:
        """The port of each JMX agent of a machine, by its server."""
        ports = {"kafka": self.ports.kafka_agent}
        ports |= {service: of.quorum.agent for service, of in self.quorums.items()}
        return {of: n for of, n in ports.items() if self.metrics.jmx and of in self.units(machine)}

    def native_crypto(self, machine: str) -> list[str]:
        """The servers of a machine that speak TLS, and do so with the native crypto provider."""
        since = {"kafka": Stage.BROKERS_ACCEPT, **dict.fromkeys(self.quorums, Stage.VOTERS_ACCEPT)}
        if not (self.security and self.security.native_crypto):
            return []
        return [of for of in since if of in self.units(machine) and self.stage >= since[of]]

    @property
    def password_files(self) -> dict[str, Path]:
        """The password file of each application that has one, by the application's name."""
        every = self.applications.items()
        return {name: own.password_file for name, own in every if own.password_file}

    @property
    def secrets(self) -> dict[Path, bool]:
        """The files on the controller that hold a password, and whether each is encrypted."""
        every = [vars(own) for own in (*self.sinks.values(), *self.applications.values())]
        own = {p: bool(c.decrypt) for c in self.programs.values() for p in c.secrets.values()}
        own |= {p.token_file: bool(p.decrypt) for p in self.producers.values() if p.token_file}
        if self.offsite and self.offsite.secret_file:
            own[self.offsite.secret_file] = bool(self.offsite.decrypt)
        return {
            f["password_file"]: bool(f["decrypt"]) for f in every if f.get("password_file")
        } | own

    @property
    def listeners(self) -> dict[str, int]:
        """The brokers' ports, by the listener's name. Except for EXTERNAL, that is its protocol."""
        found, move = {}, self.securing
        if self.stage < Stage.BROKERS_CLOSED:
            found["PLAINTEXT"] = move.plain if move else self.ports.kafka
        if self.stage >= Stage.BROKERS_ACCEPT:
            found["SSL"] = move.tls if move else self.ports.kafka
            found |= {"SASL_SSL": self.ports.kafka_passwords} if self.password_files else {}
            found |= {EXTERNAL: self.ports.kafka_external} if self.external_bootstrap else {}
        return found

    @property
    def kafka_ports(self) -> tuple[int, ...]:
        """Where the brokers listen."""
        return tuple(self.listeners.values())

    @property
    def voter_ports(self) -> tuple[int, ...]:
        """Where the voters listen; the port for clients comes first. ZooKeeper outlasts its files
        at the end of a migration.
        """
        other = replace(self, metadata="zookeeper") if self.phase == Phase.FINAL else self.beside
        return self.quorum.ports + (other.quorum.ports if other else ())

    def passwords(self) -> dict[str, str]:
        """The passwords themselves. Raises OSError, with a sentence, where one cannot be read."""
        return {
            name: fields.password(file, f"applications.{name}.password_file", name, own.decrypt)
            for name, own in self.applications.items()
            if (file := own.password_file)
        }

    @property
    def brokers(self) -> dict[str, str]:
        """Every broker as `address:port`, by its host's name."""
        return {name: f"{host.address}:{self.ports.kafka}" for name, host in self.hosts.items()}

    @property
    def bootstrap(self) -> str:
        """Every broker as `address:port`, joined by commas."""
        return ",".join(self.brokers.values())

    @property
    def external_bootstrap(self) -> str:
        """Every broker as the second network reaches it, joined by commas; "" if there is none."""
        return ",".join(host.external for host in self.hosts.values() if host.external)

    @property
    def controllers(self) -> dict[str, str]:
        """Every voter as KRaft names it, `id@address:port`, by its machine's name."""
        return {
            name: f"{CONTROLLER_IDS + v.voter_id}@{v.address}:{self.ports.controller}"
            for name, v in self.voters.items()
        }

    @property
    def members(self) -> dict[str, str]:
        """Every voter as the voters' own configuration lists it, by its machine's name."""
        if self.metadata == "kraft":
            return self.controllers
        ports = f"{self.ports.zookeeper_peer}:{self.ports.zookeeper_election}"
        return {n: f"server.{v.voter_id}={v.address}:{ports}" for n, v in self.voters.items()}

    @property
    def controller_ids(self) -> dict[str, int]:
        """The id under which each machine can be Kafka's active controller, by its name."""
        if self.metadata == "kraft":
            return {name: CONTROLLER_IDS + v.voter_id for name, v in self.voters.items()}
        return {name: host.broker_id for name, host in self.hosts.items()}

    @property
    def zookeeper_connect(self) -> str:
        """Every voter as `address:port`, joined by commas, in the order of their ids."""
        return ",".join(f"{v.address}:{self.ports.zookeeper}" for v in self.voters.values())
