"""A Kafka on the lab's hosts as people install it by hand, with settings like its samples'."""

from __future__ import annotations

import io
import sys
import tarfile
import time
from dataclasses import dataclass
from pathlib import Path

from confluent_kafka.admin import NewTopic

from standfast.common.servers import questions
from standfastctl import connect, tasks
from standfastctl.archives import jars, servers
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh
from standfastctl.demo.outside import outside
from standfastctl.demo.wait import LONG, wait_until
from tests.lab.common import everywhere

PINS, HOME = Path(__file__).with_name("by_hand"), "/opt/kafka"
HISTORY, AGE_MS = 200, 100 * 86_400_000
SERVER = """\
broker.id={id}
num.network.threads=3
num.io.threads=8
socket.send.buffer.bytes=102400
socket.request.max.bytes=104857600
log.dirs={log}
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
log.retention.hours=168
log.retention.check.interval.ms=300000
zookeeper.connect=localhost:2181
zookeeper.connection.timeout.ms=18000
group.initial.rebalance.delay.ms=0
# Changed by hand
log.cleanup.policy = compact
log.cleaner.dedupe.buffer.size=16777216
{more}
"""
VOTER = """\
dataDir={data}
clientPort=2181
maxClientCnxns=0
admin.enableServer=false
initLimit=10
syncLimit=5
server.1=kafka1:2888:3888
server.2=kafka2:2888:3888
server.3=kafka3:2888:3888
"""
LOG4J = """\
log4j.rootLogger=INFO, out
log4j.appender.out=org.apache.log4j.ConsoleAppender
log4j.appender.out.layout=org.apache.log4j.PatternLayout
log4j.appender.out.layout.ConversionPattern=[%d] %p %m%n
"""
JAVA = "exec java -XX:TieredStopAtLevel=1 -Dlog4j.configuration=file:config/log4j.properties"
STARTS = {
    "zookeeper": "-Xmx96M -cp 'libs/*' org.apache.zookeeper.server.quorum.QuorumPeerMain",
    "kafka": "-Xmx384M -cp 'libs/*' kafka.Kafka",
}
CONFIGS = {"zookeeper": "config/zookeeper.properties", "kafka": "config/server.properties"}
UNIT = """\
[Unit]
{needs}
[Service]
User=kafka
WorkingDirectory=/opt/kafka
ExecStart=/bin/sh -c 'bin/{kind}.sh {config} >> {kind}.out 2>&1'
Restart=on-abnormal
[Install]
WantedBy=multi-user.target
"""


@dataclass
class OldCluster:
    """`logs` and `voters` are each host's folders. With `units` systemd runs the servers, and the
    brokers advertise their addresses; without, nohup does, and they advertise the hosts' names.
    """

    lab: Cluster
    pom: str
    units: bool
    logs: tuple[str, str, str]
    voters: tuple[str, str, str]

    @property
    def names(self) -> str:
        """The lines of a hosts file."""
        return "".join(f"{host.address} {name}\n" for name, host in self.lab.hosts.items())

    def run(self, name: str, *commands: str) -> str:
        return connect.run(self.lab, name, sh(*commands), LONG)

    def install(self) -> None:
        with outside():
            libs = jars.fetch(self.pom, jars.read_lock(PINS / jars.LOCK), servers.cache_of(PINS))
        everywhere(self.lab.hosts, lambda name: self._install(name, libs))
        for kind, question, addresses in (
            ("zookeeper", questions.zookeeper_mode, self.lab.voter_addresses),
            ("kafka", questions.kafka_metadata, self.lab.brokers),
        ):
            everywhere(self.lab.hosts, lambda name, kind=kind: self.start(name, kind))
            serve = lambda: sum(map(bool, questions.each(question, addresses, 3).values())) > 2  # noqa: B023, E731
            wait_until(serve, LONG, f"the old {kind} to serve")

    def _install(self, name: str, libs: Path) -> None:
        index = list(self.lab.hosts).index(name)
        log, data, address = self.logs[index], self.voters[index], self.lab.hosts[name].address
        more = f"advertised.listeners=PLAINTEXT://{address}:9092" * self.units
        files = {
            CONFIGS["kafka"]: SERVER.format(id=index, log=log, more=more),
            CONFIGS["zookeeper"]: VOTER.format(data=data),
            "config/log4j.properties": LOG4J,
            "hosts": f"127.0.0.1 localhost\n{self.names}",
        }
        for kind, start in STARTS.items():
            files[f"bin/{kind}.sh"] = f'#!/bin/sh\n{JAVA} {start} "$@"\n'
            needs = "Requires=zookeeper.service\nAfter=zookeeper.service" * (kind == "kafka")
            files[f"{kind}.service"] = UNIT.format(kind=kind, config=CONFIGS[kind], needs=needs)
        with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as tar:
            tar.add(libs, "libs")
            for path, text in files.items():
                member = tarfile.TarInfo(path)
                member.size, member.mode = len(text), 0o755
                tar.addfile(member, io.BytesIO(text.encode()))
        tasks.feed(self.lab, name, sh(f"mkdir {HOME}", f"tar -xC {HOME}"), packed.getvalue(), LONG)
        folders = f"{log.replace(',', ' ')} {data}"
        units = ["cp *.service /etc/systemd/system", "systemctl -q enable kafka zookeeper"]
        self.run(
            name, f"cd {HOME}", "cat hosts > /etc/hosts", "useradd --system kafka",
            f"mkdir -p {folders}", f"echo {index + 1} > {data}/myid",
            f"chown -R kafka: {HOME} {folders}", *units * self.units, "sync",
        )  # fmt: skip

    def start(self, name: str, kind: str, config: str = "") -> None:
        """Start a server as its owner does."""
        line = (
            f"setsid nohup bin/{kind}.sh {config or CONFIGS[kind]} >> {kind}.out 2>&1 < /dev/null"
        )
        if self.units and not config:
            self.run(name, f"systemctl start {kind}")
        else:
            self.run(name, f"cd {HOME}", f"runuser -u kafka -- sh -c '{line} &'")

    def running(self) -> dict[str, int]:
        """How many old servers run on each host."""
        count = "{ pgrep -cf '^[^ ]*java .*config/log4j' || true; }"
        return everywhere(self.lab.hosts, lambda name: int(self.run(name, count)))


def fill(lab: Cluster) -> None:
    """Create a topic with one replica, one that the brokers' default compacts, and an old one."""
    admin, delete = connect.admin(lab), {"cleanup.policy": "delete"}
    topics = [
        NewTopic("orders", 3, 1, config=delete),
        NewTopic("prices", 2, 2),
        NewTopic("history", 1, 3, config=delete | {"retention.ms": str(4 * AGE_MS)}),
    ]
    wait_until(lambda: len(admin.list_topics(timeout=LONG).brokers) > 2, LONG, "three brokers")
    for created in admin.create_topics(topics).values():
        created.result(LONG)
    producer, then = connect.producer(lab, {}), int(time.time() * 1000) - AGE_MS
    for number in range(HISTORY):
        producer.produce("history", b"%d" % number, timestamp=then + number)
        producer.produce("prices", b"%d" % number, b"%d" % (number % 10))
    assert not producer.flush(LONG)


if __name__ == "__main__":  # in a process that can resolve the hosts' names
    fill(load(Path(sys.argv[1])))
