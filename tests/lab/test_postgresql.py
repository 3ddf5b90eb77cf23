"""The tests of the PostgreSQL sink, on a server on the lab's database host: a machine that
builds need not have one.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.roll import commands
from tests.servers.test_postgresql import *  # noqa: F403

PORT = 5433
pytestmark = pytest.mark.metadata("zookeeper")


@pytest.fixture(scope="module")
def server(cluster: Cluster, deployed: object) -> Iterator[dict[str, Any]]:
    """One of its own beside the sink's, for as long as these tests last."""
    host, machine = next(iter(cluster.databases.items()))
    folder = connect.run(
        cluster, host, "runuser -u postgres mktemp -- -d /var/tmp/pg-XXXXXX"
    ).strip()

    def run(program: str, *options: str) -> None:
        path = f'"$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)/{program}"'
        command = (
            f"cd {folder} && runuser -u postgres -- {path} -D {folder}/data {' '.join(options)}"
        )
        connect.run(cluster, host, commands.sh(command), 90)

    try:
        run("initdb", "-U", "standfast", "-A", "trust", "--no-sync", "-E", "UTF8", "--locale=C")
        trust = f"echo 'host all all {machine.address}/24 trust' >> {folder}/data/pg_hba.conf"
        connect.run(cluster, host, commands.sh(trust))
        options = f"-p {PORT} -k {folder} -c listen_addresses={machine.address} -c fsync=off"
        run("pg_ctl", "-w", "-t", "60", "-l", f"{folder}/log", "-o", f"'{options}'", "start")
        yield {"host": machine.address, "port": PORT, "user": "standfast"}
        run("pg_ctl", "-m", "immediate", "stop")
    finally:
        connect.run(cluster, host, f"rm -rf {folder}")
