"""Real ZooKeeper voters and brokers on this machine, each host at a loopback address of its own,
with the settings that Standfast renders for them.
"""

from __future__ import annotations

import os
import platform
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

from standfastctl.archives import providers
from standfastctl.archives.artifacts import crypto_place
from standfastctl.cluster.files.layout import DATA, IDENTITIES, SNAPSHOTS, TRANSACTIONS
from standfastctl.cluster.files.render import Artifact
from standfastctl.cluster.files.templating import environment
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import VoterSeen
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.security import identities
from standfastctl.cluster.settings.values import broker_settings, zookeeper_settings
from standfastctl.connect import ROOT, authority
from standfastctl.queries import ask
from standfastd.servers.ask import servers

ARCHIVE = ROOT / "build/dist/zookeeper-3.9.7.tar"
KAFKA = ARCHIVE.with_name("kafka-3.9.2.tar")
QUICK = (
    "-Xmx64M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto",
    "-XX:+UnlockDiagnosticVMOptions", "-XX:-BytecodeVerificationRemote",  # the jars are pinned
)  # fmt: skip
LOG4J = f"-Dlog4j.configuration=file:{ROOT}/templates/kafka/log4j.properties.j2"  # Kafka 3.9's
MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
PATIENCE = 60.0  # seconds, on a machine with much else to do


def local(cluster: Cluster, number: int = 0) -> Cluster:
    """`cluster` with addresses that no other test of this machine has, nor another `number`."""
    network = f"127.{os.getpid() // 250 % 250 + 1}.{os.getpid() % 250}"

    def moved(address: str) -> str:
        return f"{network}.{int(address.rpartition('.')[2]) + 20 * number}"

    return replace(
        cluster,
        hosts={n: replace(h, address=moved(h.address)) for n, h in cluster.hosts.items()},
        witnesses={n: replace(w, address=moved(w.address)) for n, w in cluster.witnesses.items()},
    )


class Processes:
    """The servers that run in a folder, by name."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.running: dict[str, subprocess.Popen[bytes]] = {}

    def stop(self, name: str, how: signal.Signals = signal.SIGKILL) -> None:
        """End a voter or a broker, if it runs."""
        if process := self.running.get(name):
            process.send_signal(how)
            process.wait(PATIENCE)
            del self.running[name]

    def _identified(self, cluster: Cluster, name: str, text: str) -> str:
        """The text of a server's settings with the identities that a host has, where it has any."""
        folder = self.folder / "identity" / name
        held = identities.of_machine(cluster, cluster.nodes[name]) if cluster.security else []
        for identity in held:
            if not (folder / identity.name).exists():
                authority.write(folder / identity.name, authority.of(cluster).files(identity))
        return text.replace(IDENTITIES, str(folder))


class Ensemble(Processes):
    """The voters that run, by their machines' names."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        shutil.unpack_archive(ARCHIVE, folder / "zookeeper")

    def start(self, cluster: Cluster, name: str, first: bool = False) -> None:
        """Start a voter anew, with the voters of `cluster`; `first`: it may begin empty."""
        self.stop(name)
        home, voter = self.folder / name, cluster.voters[name]
        text = "".join(f"{row.name}={row.value}\n" for row in zookeeper_settings(cluster, voter))
        for place in (SNAPSHOTS, TRANSACTIONS):
            own = home / Path(place).name
            own.mkdir(parents=True, exist_ok=True)
            text = text.replace(place, str(own))
        (home / "zookeeper.properties").write_text(self._identified(cluster, name, text))
        (home / "data/myid").write_text(str(voter.voter_id))
        if first:
            (home / "log/initialize").touch()
        command = ["java", *QUICK, *self._jars(cluster, name, "zookeeper"), MAIN]
        with (home / "out").open("ab") as out:
            self.running[name] = subprocess.Popen(
                [*command, str(home / "zookeeper.properties")], stdout=out, stderr=out, cwd=home
            )

    def provider(self, cluster: Cluster) -> list[str]:
        """The options with which Java takes the native crypto provider, as a host's unit has them.
        Its jar is in crypto/libs of the folder from then on.
        """
        home = self.folder / "crypto"
        given = {"cluster": cluster, "etc": home, "artifacts": {"crypto": Artifact(str(home))}}
        macros: Any = environment().get_template("crypto.j2").make_module(given)
        if not home.exists():
            shutil.unpack_archive(crypto_place(platform.machine()), home)
            (home / "current").mkdir()
            (home / "current/java.security").write_text(macros.providers())
        return macros.options().replace("\\", "").split()

    def _jars(self, cluster: Cluster, name: str, server: str) -> list[str]:
        """A server's class path, and the crypto provider where it has one on that machine."""
        jars = f"{self.folder}/{server}/libs/*"
        if server not in cluster.native_crypto(name):
            return ["-cp", jars]
        return [*self.provider(cluster), "-cp", f"{jars}:{self.folder}/crypto/libs/*"]


class Servers(Ensemble):
    """Voters, and brokers; a broker's name here is its host's with "broker-"."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        shutil.unpack_archive(KAFKA, folder / "kafka")
        providers.remove(folder / "kafka/libs")

    def data(self, host: str) -> Path:
        """A broker's log."""
        return self.folder / f"broker-{host}" / "data"

    def broker(
        self,
        cluster: Cluster,
        host: str,
        java: Sequence[str] = (*QUICK, "-Xmx256M"),
        only: Collection[str] = (),
    ) -> None:
        """Start a broker with these options of Java; `only`: all other settings are Kafka's own."""
        home = self.data(host).parent
        home.mkdir(exist_ok=True)
        rows = broker_settings(cluster, cluster.hosts[host])
        text = "".join(f"{row.name}={row.value}\n" for row in rows if not only or row.name in only)
        text = self._identified(cluster, host, text.replace(DATA, str(self.data(host))))
        (home / "server.properties").write_text(text)
        command = ["java", *java, LOG4J, *self._jars(cluster, host, "kafka")]
        with (home / "out").open("ab") as out:
            self.running[home.name] = subprocess.Popen(
                [*command, "kafka.Kafka", str(home / "server.properties")],
                stdout=out, stderr=out, cwd=home,
            )  # fmt: skip


def voters(cluster: Cluster) -> dict[str, VoterSeen]:
    """What the voters of `cluster` say."""
    request = ask.request(cluster, ["voters"])
    return dict(snapshot(servers(request, PATIENCE)).voters)


def until(there: Callable[[], object]) -> None:
    """Wait until `there` has nothing to say any more."""
    end = time.monotonic() + PATIENCE
    while said := there():
        assert time.monotonic() < end, said
        time.sleep(0.1)


def eventually[T](ask: Callable[[], T]) -> T:
    """The first answer that is neither empty nor an OSError."""
    end = time.monotonic() + PATIENCE
    while time.monotonic() < end:
        with suppress(OSError):
            if answer := ask():
                return answer
        time.sleep(0.1)
    return ask()
