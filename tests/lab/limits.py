"""What keeps it fast, as counts that a machine's mood does not change; each with its limit."""

from __future__ import annotations

import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.roll.commands import sh
from tests.lab.conftest import everywhere

# Of the machine that has the most. Each command is two round trips. The tests that count these
# also see that no process is restarted.
NO_CHANGE = {"commands": 6, "files": 0, "KB sent": 60}
ONE_CHANGE = {"commands": 7, "files": 1, "KB sent": 180}
# The CPU of a server's main thread until it serves: with its class-data archive, against without.
START = 0.9


@contextmanager
def within(cluster: Cluster, limits: dict[str, int]) -> Iterator[None]:
    """What this controller does in the block, over SSH, stays within the limits."""
    ways = [connect.way(cluster, name)[:2] for name in cluster.nodes]
    rules = "".join(f"ip daddr {address} tcp dport {port} counter; " for address, port in ways)
    table, began = "table inet counted", time.time()
    chain = f"chain sent {{ type filter hook output priority 0; {rules}}}"
    subprocess.run(["nft", f"{table} {{ {chain}; }}"], check=True)
    try:
        yield
        counted = subprocess.check_output(["nft", f"list {table}"], text=True)
    finally:
        subprocess.run(["nft", f"delete {table}"], check=True)
    span = f"--since @{began:.3f} --until @{time.time():.3f}"
    log = sh("journalctl --sync", f"journalctl -q -o cat -t sudo {span}")
    logs = everywhere(cluster.nodes, lambda host: connect.run(cluster, host, log)).values()
    found = {
        "commands": max(said.count("COMMAND=/") for said in logs),
        "files": max(len(re.findall(r"base64 -d|cp /tmp/", said)) for said in logs),
        "KB sent": max(map(int, re.findall(r"bytes (\d+)", counted))) // 1000,
    }
    print(f"counted: {found}")
    assert found["commands"] and found["KB sent"], "nothing is counted"
    assert all(found[what] <= most for what, most in limits.items()), f"{found}, not {limits}"


@contextmanager
def starts_cheaper(cluster: Cluster, host: str, server: str) -> Iterator[None]:
    """A server that starts again in the block uses the class-data archive that it has by now."""

    def look() -> tuple[bool, bool, int]:
        """Whether there is an archive, whether it is in use, and the main thread's CPU in ticks."""
        there, used, ticks = connect.run(cluster, host, sh(
            f"cd /proc/$(systemctl show --value -p MainPID {server})",
            f"ls /var/lib/{server} | grep -c classes.jsa; grep -c {server}/classes.jsa maps;"
            """ cat task/*/stat | awk '$2 == "(java)" {sum += $14 + $15} END {print sum}'""",
        )).split()  # fmt: skip
        return there != "0", used != "0", int(ticks)

    there, used, before = look()
    yield
    _, uses, after = look()
    print(f"counted: {server}'s start takes {after / before:.2f} of the one before")
    assert uses or not there, "Java does not take the archive"
    assert used or not uses or after <= START * before
