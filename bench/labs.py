"""Labs for the benchmarks, each with a network of its own and a changed inventory."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import yaml

from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.system.shell import sh
from standfastctl.connect.inventory import become_operator
from standfastctl.demo import deploys, hosts
from standfastctl.demo.outside import outside
from standfastctl.demo.wait import Overdue
from standfastctl.errors import CommandError
from standfastctl.lab.machine import Lab, LabError, enter

FOLDER = connect.ROOT / "build" / "bench"
LIMIT = 1800  # seconds for one command
BASES = {"zookeeper": "lab-three.yml", "kraft": "lab-kraft.yml"}  # the inventory that is changed
AS_IN_PRODUCTION = sh("rm /etc/systemd/system.conf.d/lab.conf", "systemctl daemon-reexec")


class Site:
    """A lab and its inventory. `checkout` has the Standfast that deploys and runs it."""

    def __init__(
        self,
        number: int,
        brokers: int = 3,
        witnesses: int = 0,
        tls: bool = True,
        metadata: str = "zookeeper",
        **more: Any,
    ) -> None:
        """Nothing runs yet. `number` (0 to 9) tells labs apart; `more` as for `change`."""
        self.folder, self.checkout = FOLDER / f"lab-{number}", connect.ROOT
        self.folder.mkdir(parents=True, exist_ok=True)
        self.limit, self.said = LIMIT, ""
        net = f"198.18.{200 + number}"
        base = BASES[metadata]
        self._tree = yaml.safe_load((connect.ROOT / "inventory" / base).read_text()) | {
            "name": "bench",
            "lab": f"bench{number}",
            "security": {"authority": f"{self.folder}/authority"},
            "firewall": {"controllers": [f"{net}.1"], "clients": [f"{net}.2"], "ssh_ports": [22]},
            "hosts": {
                f"kafka{n}": {"address": f"{net}.{10 + n}", "broker_id": n}
                | ({"voter_id": n} if n <= 3 else {})
                for n in range(1, brokers + 1)
            },
            "witnesses": {
                f"witness{n}": {"address": f"{net}.{90 + n}", "voter_id": 3 + n}
                for n in range(1, witnesses + 1)
            },
        }
        for key in ("hardened", "alert"):
            self._tree.pop(key, None)
        for key in () if tls else ("security", "firewall"):
            del self._tree[key]
        ssh = {"config": f"{self.folder}/ssh_config", "known_hosts": f"{self.folder}/known_hosts"}
        self.change(ssh=ssh, **more)

    def change(self, **sections: Any) -> None:
        """Put keys into sections of the inventory: `kafka={"heap": "1G"}`."""
        for name, keys in sections.items():
            self._tree[name] = self._tree.get(name, {}) | keys
        (path := self.folder / "inventory.yml").write_text(yaml.dump(self._tree, sort_keys=False))
        self.cluster, self.lab = load(path), Lab.load(path)

    def change_a_setting(self) -> None:
        """One of the brokers', which only a restart makes live."""
        old = self.cluster.kafka.settings
        more = int(old.get("queued.max.requests", 500)) + 1
        self.change(kafka={"settings": {**old, "queued.max.requests": more}})

    def use_postgresql(self) -> None:
        """Let the collectors share the partitions, and store them on a database's machine."""
        address = self.cluster.hosts["kafka1"].address.rpartition(".")[0] + ".21"
        sink = {"kind": "postgresql", "host": address, "database": "standfast", "user": "standfast"}
        sink["password_file"] = f"{self.folder}/postgresql.password"
        if (self.checkout / "standfastctl/lab/certificate.py").exists():
            sink["authority"] = f"{self.folder}/postgresql.pem"
        self.change(databases={"db1": {"address": address}}, sinks={"local": sink})

    @contextmanager
    def bare(self, java: bool = False) -> Iterator[Site]:
        """New machines for the block, whose Java has both compilers as in production; with `java`
        it is installed already. Ends the program with a sentence where something inside fails.
        """
        signal.signal(signal.SIGTERM, signal.default_int_handler)
        try:
            try:
                with outside():
                    self.lab.down()
                    self.lab.up(bare=() if java else None)
                self.enter()
                self.everywhere(AS_IN_PRODUCTION)
                yield self
            finally:
                with outside():
                    self.lab.down()
        except (LabError, Overdue, OSError, subprocess.SubprocessError) as error:
            raise CommandError(str(error)) from None

    def enter(self) -> None:
        """Be in its network, and its operator."""
        enter(self.cluster.lab)
        connect.read_ssh_anew()
        become_operator(self.cluster)

    def everywhere(self, command: str) -> None:
        """Run a command on all machines, as root. Raises OSError."""
        hosts.everywhere(self.cluster, self.cluster.nodes, command)

    def make_no_archives(self) -> None:
        """Keep the hosts from making class-data archives in the middle of a measurement."""
        off = "printf '[Service]\\nExecStart=\\nExecStart=sleep infinity\\n' > $to/bench.conf"
        each = f"to=/run/systemd/system/$of-classes.service.d; mkdir -p $to; {off}"
        stop = ("systemctl daemon-reload", "systemctl try-restart '*-classes.service'")
        self.everywhere(sh(f"for of in kafka zookeeper; do {each}; done", *stop))

    def run(self, program: str | Path, *words: str, **variables: str) -> float:
        """Seconds that a program takes, by default one of this Python's; `said` has what it
        printed. Raises OSError where it fails, TimeoutExpired after `limit` seconds.
        """
        path = f"{self.checkout}:{self.checkout / 'consumers'}"
        began = time.monotonic()
        done = subprocess.run(
            [Path(sys.executable).parent / program, *words], cwd=self.checkout, timeout=self.limit,
            env={**os.environ, "INVENTORY": str(self.cluster.path), "PYTHONPATH": path} | variables,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
        )  # fmt: skip
        self.said = done.stdout
        (log := self.folder / "said").write_text(self.said)
        if done.returncode:
            raise OSError(f"{program} {' '.join(words)} ended with {done.returncode}: see {log}")
        return time.monotonic() - began

    def deploy(self) -> float:
        """Seconds that a deploy takes. Raises OSError."""
        return self.run(*deploys.COMMAND)

    def of_commit(self, revision: str) -> None:
        """Be deployed and run by another commit of this repository. Raises SubprocessError."""
        self.checkout = self.folder / "checkout"
        shutil.rmtree(self.checkout, ignore_errors=True)
        shutil.copytree(connect.ROOT / "build/dist", self.checkout / "build/dist")
        (self.checkout / "build/cache").symlink_to(connect.ROOT / "build/cache")
        tar = subprocess.check_output(["git", "archive", revision], cwd=connect.ROOT)
        subprocess.run(["tar", "-xC", self.checkout], input=tar, check=True)
        with outside():
            self.run("python", "-m", "standfastctl.archives")
