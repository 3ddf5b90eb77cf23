"""A site without a network: hosts that have their packages, and a control node with a bundle."""

from __future__ import annotations

import shlex
import subprocess
import sys
import time
from pathlib import Path

from bench.labs import LIMIT, Site
from standfastctl.cluster.system import needs, shell
from standfastctl.cluster.system.shell import sh
from standfastctl.cluster.system.system import parse
from standfastctl.demo.outside import outside
from standfastctl.lab import uplink

# As Standfast's own deploy does: Debian would start its node_exporter, open to everybody.
MASK = "systemctl mask --quiet prometheus-node-exporter"


def make_bundle(folder: Path, *options: str) -> Path:
    """Write a bundle into `folder`, with this machine's network. Raises SubprocessError."""
    command = [sys.executable, "-m", "standfastctl", "bundle", f"--to={folder}/standfast.run"]
    with outside():
        subprocess.run([*command, *options], check=True, timeout=LIMIT)
    return folder / "standfast.run"


class Offline:
    """A control node in a running lab's network, whose user has the empty folder `home`."""

    def __init__(self, site: Site, home: Path) -> None:
        self.site, self.home, self.said = site, home, ""

    def cut_off(self) -> None:
        """Give the hosts their packages, then remove the lab's uplink. Raises OSError."""
        cluster, jobs = self.site.cluster, []
        for name in cluster.hosts:
            ssh = f"ssh -F {cluster.ssh.config} {name} sudo"
            self.run(f"{ssh} {shlex.quote(sh(shell.probe()))}")
            missing = needs.packages(needs.lacks(parse(self.said), needs.needs(cluster, name)))
            jobs.append(f"{ssh} {shlex.quote(sh(MASK, needs.install(missing)))} & {name}=$!")
        self.run("\n".join([*jobs, *(f"wait ${name}" for name in cluster.hosts)]))
        with outside():
            uplink.remove(self.site.lab.plan)
        if routes := set(self.routes()) - {str(self.site.lab.plan.network)}:
            raise OSError(f"the lab still has a way out: {', '.join(routes)}")

    def routes(self) -> list[str]:
        """Return where the control node can send to. It is also the hosts' only gateway."""
        self.run("ip -4 route; ip -6 route show default")
        return [line.split()[0] for line in self.said.splitlines()]

    def run(self, script: str) -> float:
        """Run shell commands as that user, and return their seconds; `said` has their output.
        Raises OSError if one fails.
        """
        path = f"{self.home}/.local/bin:/usr/bin:/bin:/usr/sbin:/sbin:{sys.base_prefix}/bin"
        began = time.monotonic()
        done = subprocess.run(
            self.site.lab.command("sh", "-ec", script),
            cwd=self.home, env={"HOME": str(self.home), "PATH": path, "LANG": "C.UTF-8"},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, timeout=LIMIT,
        )  # fmt: skip
        self.said = done.stdout
        if done.returncode:
            raise OSError(f"{script} ended with {done.returncode}:\n{self.said}")
        return time.monotonic() - began
