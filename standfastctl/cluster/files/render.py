"""Render every file that a host holds, as immutable sets under their fingerprint.

The one way from the inventory to a host's files: the roles stage what this returns, the
verification compares the hosts with it, and a plan shows the difference.

Over 300 lines: it is the one list of all files of all machines.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cache, cached_property
from typing import Any

from standfastctl.cluster.files import layout, program, readback, version
from standfastctl.cluster.files.entrances import Entrance, entrances, listens, of_monitor
from standfastctl.cluster.files.templating import as_yaml, environment
from standfastctl.cluster.files.unitfile import quoted
from standfastctl.cluster.inventory.handlers import import_path
from standfastctl.cluster.inventory.program_files import VARIABLES, VERSION, ProgramFile, digest
from standfastctl.cluster.model import (
    CONTROLLER,
    CONTROLLER_IDS,
    OFFSITE,
    RELAY,
    RELAY_UNIT,
    UNITS,
    Cluster,
    Collector,
    Handler,
    Host,
    Machine,
    Monitor,
    Phase,
    PostgresqlSink,
    Producer,
    Program,
    Script,
    Stage,
    Witness,
)
from standfastctl.cluster.monitoring import agent, rules
from standfastctl.cluster.security.grants import grants
from standfastctl.cluster.security.identities import MONITORING, subject
from standfastctl.cluster.security.quotas import quotas
from standfastctl.cluster.settings import retention
from standfastctl.cluster.settings import values as settings
from standfastctl.cluster.settings.created import created
from standfastctl.cluster.settings.protocol import newest

PRODUCERS = "producers.toml"  # among the files of "topics", if there are producers
KEPT = 16  # digits of a fingerprint: enough to tell sets apart, few enough to read aloud


@dataclass(frozen=True)
class Artifact:
    """An archive that a host holds unpacked at `path`, without the first `strip` folders of its
    names. `link`, if set, always leads to the newest version. `version` is the program's.
    `without_providers`: Kafka's config providers are removed from its jars.
    """

    path: str
    strip: int = 0
    link: str | None = None
    version: str = ""
    without_providers: bool = False


@dataclass(frozen=True)
class Artifacts:
    """What is installed beside the rendered files; `scripts` maps a consumer's name to its own
    libraries, and "offsite" to the shipper's.
    """

    kafka: Artifact
    zookeeper: Artifact
    host: Artifact
    agent: Artifact
    crypto: Artifact
    scripts: Mapping[str, Artifact] = field(default_factory=dict)

    def of(self, server: str) -> Artifact:
        """The archive that a server runs from: KRaft's controllers use the brokers'."""
        return self.zookeeper if server == "zookeeper" else self.kafka


@dataclass(frozen=True)
class FileSet:
    """The files of one service on one host.

    `service` names the folder in layout.SETS, `unit` its systemd unit (None where nothing runs),
    `user` whom the service runs as. `files` maps a name to its text, `links` to where the system
    looks for it. `secrets` names those that only that user may read, and that are never shown.

    `copies` are further files of a user's program, which are compared by their digests alone.
    `unread` says why it must not be staged: a secret could not be read, or its sink is unverified.
    """

    service: str
    unit: str | None
    user: str
    files: Mapping[str, str]
    links: Mapping[str, str] = field(default_factory=dict)
    secrets: frozenset[str] = frozenset()
    copies: Mapping[str, ProgramFile] = field(default_factory=dict)
    executables: frozenset[str] = frozenset()
    unread: str = ""

    def mode(self, name: str) -> int:
        """A file's mode on a host."""
        return program.mode(name in self.secrets, name in self.executables)

    @cached_property
    def digests(self) -> dict[str, str]:
        """SHA-256 (hexadecimal) of each file, by name."""
        texts = {name: sha256(text) for name, text in sorted(self.files.items())}
        return texts | {name: digest(file) for name, file in self.copies.items()}

    @cached_property
    def fingerprint(self) -> str:
        """The name of the set's folder."""
        return fingerprint(self.user, self.digests)

    @property
    def targets(self) -> dict[str, str]:
        """Where each of the set's links must lead, by the link's path."""
        current = f"{layout.SETS}/{self.service}/current"
        return {path: f"{current}/{name}" for name, path in self.links.items()}

    def unlinked(self, links: Mapping[str, str | None]) -> dict[str, str]:
        """The `targets` that a machine's `links` lack. One without apt does not report apt's."""
        needless = {layout.APT_CONF, layout.NEEDRESTART} - links.keys()
        wanted = {path: to for path, to in self.targets.items() if path not in needless}
        return {path: to for path, to in wanted.items() if links.get(path) != to}

    @property
    def path(self) -> str:
        """Where the set lies on its host."""
        return f"{layout.SETS}/{self.service}/{self.fingerprint}"


def fingerprint(user: str, digests: Mapping[str, str]) -> str:
    """The first 16 hexadecimal digits of a SHA-256 over a set's user, file names and digests."""
    return sha256(json.dumps([user, dict(sorted(digests.items()))]))[:KEPT]


def sha256(text: str) -> str:
    """SHA-256 of a text's UTF-8 bytes, hexadecimal."""
    return hashlib.sha256(text.encode(errors="surrogateescape")).hexdigest()


def file_sets(
    cluster: Cluster, machine: Machine, artifacts: Artifacts, partly: bool = False
) -> list[FileSet]:
    """Every set that `machine` holds, in the order in which its services start. Raises OSError;
    with `partly`, not for a set that is `unread`.
    """
    render = _Renderer(cluster, artifacts)
    if machine.name in cluster.monitors:
        return render.monitor(cluster.monitors[machine.name])
    if isinstance(machine, Producer):
        return _whole(render.producer(machine), partly)
    if not isinstance(machine, Host | Witness):
        return []
    sets = [render.base(machine)]
    if cluster.firewall:
        sets.append(render.firewall(entrances(cluster, cluster.firewall)))
    if machine.name in cluster.voters:
        voter = {"zookeeper": _Renderer.zookeeper, CONTROLLER: _Renderer.controller}
        sets += [voter[n](_Renderer(of, artifacts), machine) for n, of in cluster.quorums.items()]
    if isinstance(machine, Host):
        sets += [render.kafka(machine), render.topics()]
    sets += [render.probe(machine), render.alert(machine), render.metrics(machine)]
    if isinstance(machine, Host):
        sets.append(render.guardian(machine))
        sets += [render.offsite(machine)] if cluster.offsite else []
        sets += [render.consumer(machine, consumer) for consumer in cluster.consumers.values()]
    return _whole(sets, partly)


def _whole(sets: list[FileSet], partly: bool) -> list[FileSet]:
    if not partly and (unread := next((one.unread for one in sets if one.unread), "")):
        raise OSError(unread)
    return sets


def page(cluster: Cluster, monitor: Monitor | None = None) -> str:
    """page.toml, for a monitor or for `standfastctl page`."""
    return environment().get_template("page/page.toml.j2").render(
        cluster=cluster, machine=monitor, listens=monitor and listens(cluster, monitor),
        demand=settings.demand(cluster), alarms=rules.alarms_of(cluster), plain=rules.plain,
    )  # fmt: skip


class _Renderer:
    """The templates with what all of them are given: the cluster and where its archives lie."""

    def __init__(self, cluster: Cluster, artifacts: Artifacts) -> None:
        self.cluster = cluster
        self.artifacts = artifacts
        self.templates = environment()
        jar = f"{artifacts.agent.path}/libs/jmx_prometheus_javaagent-{artifacts.agent.version}.jar"
        self.jar = jar if cluster.metrics.jmx else ""
        self.logging = "log4j2.properties" if cluster.kafka4 else "log4j.properties"

    def text(self, service: str, template: str, **values: object) -> str:
        text = self.templates.get_template(f"{template}.j2").render(
            cluster=self.cluster,
            artifacts=self.artifacts,
            etc=f"{layout.SETS}/{service}",
            run=f"{layout.RUN}/{service}",
            layout=layout,
            jar=self.jar,
            logging=self.logging,
            **values,
        )
        readback.check(template, text, values)
        return text

    def set_of(
        self,
        service: str,
        user: str,
        *names: str,
        links: Mapping[str, str] | None = None,
        **values: object,
    ) -> FileSet:
        files = {n: self.text(service, f"{service}/{n}", user=user, **values) for n in names}
        units = [name for name in names if name.endswith(".service")]
        return FileSet(service, next(iter(units), None), user, files, links or _unit_link(*units))

    def base(self, machine: Host | Witness) -> FileSet:
        links = {
            "sysusers.conf": layout.USERS,
            "sysctl.conf": layout.SYSCTL,
            "time-wait.conf": f"{layout.UNITS}/systemd-time-wait-sync.service.d/standfast.conf",
            "chrony-wait.conf": f"{layout.UNITS}/chrony-wait.service.d/standfast.conf",
            "ntpsec-wait.conf": f"{layout.UNITS}/ntpsec-wait.service.d/standfast.conf",
            "profile.sh": layout.PROFILE,
            "needrestart.conf": layout.NEEDRESTART,
            "apt.conf": layout.APT_CONF,
        }
        # A witness has no Kafka, and none of its tools.
        more = ["client.conf"] if self.cluster.tls and isinstance(machine, Host) else []
        more += [layout.SECURING] if Stage.PLAINTEXT < self.cluster.stage < Stage.SECURE else []
        more += [layout.MIGRATING] if Phase.ZOOKEEPER < self.cluster.phase < Phase.KRAFT else []
        return self.set_of(
            "base", "root", *links, *more, links=links,
            voter=machine.name in self.cluster.voters, broker=isinstance(machine, Host),
            producer=False,
        )  # fmt: skip

    def users(self, producer: bool = False) -> FileSet:
        """The base of a monitor or a producer: its users, and no setting of the machine."""
        links = {"sysusers.conf": layout.USERS}
        return self.set_of(
            "base", "root", *links, links=links, voter=False, broker=False, producer=producer
        )

    def firewall(self, ways: list[Entrance]) -> FileSet:
        """The firewall's set. It has no process, so a deploy makes it live (roles/firewall)."""
        links = {
            layout.FIREWALL: f"{layout.UNITS}/{layout.FIREWALL}",
            "nftables.conf": f"{layout.UNITS}/nftables.service.d/standfast.conf",
        }
        files = self.set_of("firewall", "root", "firewall.nft", *links, links=links, entrances=ways)
        return replace(files, unit=None)

    def server(self, name: str, machine: Host | Witness, *files: str, **values: Any) -> FileSet:
        """The set of a broker or a voter: its own `files`, and what all need to run in Java."""
        native = name in self.cluster.native_crypto(machine.name)
        jars = [f"{self.artifacts.of(name).path}/libs/*"]
        files += (f"{name}.service", f"{name}-classes.service")
        if self.jar:
            jars.append(self.jar)
            files += ("agent.yml",)
        if native:
            # In front: Java would keep a class-data archive whose jars begin the class path.
            jars.insert(0, f"{self.artifacts.crypto.path}/libs/provider.jar")
            files += ("java.security",)
        beans = "kafka-kraft" if (name, self.cluster.broker_mode) == ("kafka", "kraft") else name
        return self.set_of(
            name, name, *files, machine=machine, agent=_agent(beans), native=native,
            classpath=":".join(jars), **values,
        )  # fmt: skip

    def asked(self, machine: Host, both: bool) -> dict[str, list[str]]:
        """The voters that a broker's gate or guardian asks, by their option. With `both`, one in
        ZooKeeper mode asks whichever quorum rules.
        """
        controllers = {"controllers": _own_first(self.cluster.controllers, machine)}
        if self.cluster.broker_mode == "kraft":
            return controllers
        voters = _own_first(self.cluster.quorums["zookeeper"].voter_addresses, machine)
        return {"zookeeper": voters, **(controllers if both else {})}

    def zookeeper(self, machine: Host | Witness) -> FileSet:
        return self.server(
            "zookeeper", machine, "zookeeper.properties", "logback.xml",
            settings=settings.zookeeper_settings(self.cluster, machine),
            others=",".join(_others(self.cluster.voter_addresses, machine)),
        )  # fmt: skip

    def controller(self, machine: Host | Witness) -> FileSet:
        return self.server(
            CONTROLLER, machine, "controller.properties", self.logging,
            settings=settings.controller_settings(self.cluster, machine),
            node_id=CONTROLLER_IDS + machine.voter_id,
            others=",".join(_others(self.cluster.controllers, machine)),
        )  # fmt: skip

    def kafka(self, machine: Host) -> FileSet:
        protocol = newest(self.artifacts.kafka.version)
        rows = settings.broker_settings(self.cluster, machine, protocol)
        return self.server(
            "kafka", machine, "server.properties", self.logging,
            settings=rows, flush=_flushes(rows),
            quorums=self.asked(machine, both=self.cluster.phase == Phase.COPY),
        )  # fmt: skip

    def topics(self) -> FileSet:
        cluster = self.cluster
        # Before that stage anybody could read the passwords' hashes in ZooKeeper.
        passwords = cluster.passwords() if cluster.stage >= Stage.APPLICATIONS else {}
        tree = cluster.phase == Phase.ZOOKEEPER and cluster.stage == Stage.SECURE
        found = self.set_of(
            "topics", "root", "topics.toml",
            bootstrap=cluster.bootstrap.split(","),
            brokers=sorted(h.broker_id for h in cluster.hosts.values()),
            topics=[(t, settings.topic_settings(cluster, t)) for t in cluster.all_topics.values()],
            owner=subject(cluster.name, "kafka") if tree else "",
            grants=grants(cluster), quotas=quotas(cluster), passwords=passwords,
            created=created(cluster),
        )  # fmt: skip
        if cluster.producers:
            listed = {PRODUCERS: self.text("topics", f"topics/{PRODUCERS}")}
            found = replace(found, files={**found.files, **listed})
        if not passwords:
            return found
        own = "passwords.toml"
        text = self.text("topics", f"topics/{own}", passwords=passwords)
        files = {**found.files, own: text}
        return replace(found, files=files, secrets=frozenset({own}))

    def probe(self, machine: Host | Witness) -> FileSet:
        cluster = self.cluster
        rows = settings.broker_settings(cluster, next(iter(cluster.hosts.values())))
        return self.set_of(
            "probe", "standfast-probe", "probe.toml", "standfast-probe.service",
            *(["retention.toml"] if isinstance(machine, Host) else []),
            machine=machine, policy=retention.policy(cluster),
            # The probe cannot see its own restarts: it counts from its first look.
            units=[unit for name, unit in cluster.units(machine.name).items() if name != "probe"],
            kafka_peers=[at for name, at in cluster.brokers.items() if name != machine.name],
            min_isr=_min_isr(rows), created=created(cluster),
            rebalances=cluster.kafka.settings.get("auto.leader.rebalance.enable") != "false",
        )  # fmt: skip

    def alert(self, machine: Machine) -> FileSet:
        user = "standfast-alert"
        found = self.set_of("alert", user, "alert.toml", "standfast-alert.service", machine=machine)
        # A webhook's address may be its only credential.
        to = self.cluster.alert
        secrets = frozenset({"alert.toml"} if to.webhook or to.proxy else ())
        return replace(found, secrets=secrets)

    def metrics(self, machine: Host | Witness | Producer) -> FileSet:
        names = ("web.yml", "standfast-metrics.service")
        return self.set_of("metrics", "standfast-metrics", *names, machine=machine)

    def monitor(self, machine: Monitor) -> list[FileSet]:
        cluster, wall = self.cluster, self.cluster.firewall

        def service(name: str, *files: str, **values: Any) -> FileSet:
            return self.set_of(
                name, "standfast-monitor", *files, f"standfast-{name}.service",
                machine=machine, listens=listens(cluster, machine), **values,
            )  # fmt: skip

        routes, shown = service("alertmanager", "alertmanager.yml"), service("page")
        if machine.alertmanager:  # it has the keys to the site's pagers
            own = {"alertmanager.yml": machine.alertmanager.read_text("utf-8")}
            routes = replace(routes, files={**routes.files, **own}, secrets=frozenset(own))
        scrape = rules.scrape(cluster, f"{layout.IDENTITIES}/{MONITORING}")
        alerts = rules.rules(cluster)
        return [
            self.users(),
            *([self.firewall(of_monitor(cluster, wall, machine))] if wall else []),
            self.alert(machine),
            replace(shown, files={**shown.files, "page.toml": page(cluster, machine)}),
            routes,
            service("prometheus", "prometheus.yml", "rules.yml", rules=alerts, scrape=scrape),
        ]

    def producer(self, machine: Producer) -> list[FileSet]:
        relay = self.set_of(
            RELAY, "standfast-relay", "producer.properties", RELAY_UNIT,
            machine=machine, settings=settings.producer_settings(self.cluster, RELAY),
        )  # fmt: skip
        try:
            if tokens := machine.tokens():
                files = {**relay.files, layout.TOKENS: "".join(f"{one}\n" for one in tokens)}
                relay = replace(relay, files=files, secrets=frozenset({layout.TOKENS}))
        except OSError as error:
            relay = replace(relay, unread=str(error))
        return [self.users(producer=True), self.alert(machine), self.metrics(machine), relay]

    def guardian(self, machine: Host) -> FileSet:
        rows = settings.broker_settings(self.cluster, machine)
        return self.set_of(
            "guardian", "kafka", "guardian.toml", "standfast-guardian.service",
            machine=machine, quorums=self.asked(machine, both=bool(self.cluster.beside)),
            min_isr=_min_isr(rows), flush=_flushes(rows),
            fence_early="broker.session.timeout.ms" not in self.cluster.kafka.settings,
        )  # fmt: skip

    def offsite(self, machine: Host) -> FileSet:
        found = self.set_of(
            OFFSITE, "kafka", "offsite.toml", UNITS[OFFSITE],
            machine=machine, quorums=self.asked(machine, both=bool(self.cluster.beside)),
        )  # fmt: skip
        return replace(found, secrets=frozenset({"offsite.toml"}))

    def consumer(self, machine: Host, consumer: Collector | Script) -> FileSet:
        cluster, name, host = self.cluster, consumer.name, self.artifacts.host.path
        unit = f"consumer-{name}.service"
        own = program.own(consumer) if isinstance(consumer, Program) else program.Own()
        trees = [tree.path] if (tree := self.artifacts.scripts.get(name)) else []
        files = own.files | {VERSION: version.text(cluster, consumer, own, trees)}
        values: dict[str, object] = {"machine": machine, "consumer": consumer}
        if isinstance(consumer, Collector):
            sink = cluster.sinks.get(consumer.sink)
            folders = import_path(consumer, own.names) if isinstance(consumer, Handler) else []
            files["collector.toml"] = self.text(
                name, "consumers/collector.toml", sink=sink,
                imports=[*folders, *(f"{path}/lib" for path in trees)], variables=VARIABLES,
                migrations=own.migrations,
                bootstrap=cluster.bootstrap.split(","), **values,
            )  # fmt: skip
            if sink and (logins := sink.logins()):
                files["pgpass"] = readback.pgpass(logins)
                own.secrets.add("pgpass")
            if isinstance(sink, PostgresqlSink):
                own.unread = own.unread or sink.unverified(cluster.risks)
                files |= {"sink-ca.crt": sink.trusted()} if sink.authority else {}
            running: dict[str, object] = {"command": None, "watchdog": True}
        else:
            words = program.command(consumer, own.names, f"{host}/bin/standfast")
            running = {
                "words": words,
                "command": quoted(words),
                "watchdog": consumer.watchdog,
                "path": ":".join([layout.BIN, *(f"{path}/bin" for path in trees)]),
                "pythonpath": ":".join(f"{path}/lib" for path in (*trees, host)),
            }
        files[unit] = self.text(name, "consumers/consumer.service", **values, **running)
        for kind, rows in (
            ("consumer", settings.consumer_settings(cluster, consumer)),
            ("producer", settings.producer_settings(cluster, name)),
        ):
            template = f"consumers/{kind}.properties"
            files[f"{kind}.properties"] = self.text(name, template, settings=rows, **values)
        return FileSet(
            name, unit, "standfast", files, _unit_link(unit), frozenset(own.secrets),
            own.copies, frozenset(own.executables), own.unread,
        )  # fmt: skip


@cache  # the text is the same for every host
def _agent(server: str) -> str:
    return as_yaml(agent.configuration(server))


def _others(voters: Mapping[str, str], machine: Machine) -> list[str]:
    return [at for name, at in voters.items() if name != machine.name]


def _own_first(voters: Mapping[str, str], machine: Machine) -> list[str]:
    """The voters' addresses, with the machine's own first: the nearest answer is the fastest."""
    return [voters[name] for name in sorted(voters, key=lambda name: name != machine.name)]


def _flushes(rows: Iterable[settings.Setting]) -> bool:
    """Whether a broker flushes each record before it acknowledges it."""
    return any(r.name == "log.flush.interval.messages" and r.value == "1" for r in rows)


def _min_isr(rows: Iterable[settings.Setting]) -> str:
    return next(row.value for row in rows if row.name == "min.insync.replicas")


def _unit_link(*units: str) -> dict[str, str]:
    return {unit: f"{layout.UNITS}/{unit}" for unit in units}
