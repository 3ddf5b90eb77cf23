"""What the benchmarks of consumers share: a PostgreSQL, and a consumer's run through a backlog."""

from __future__ import annotations

import os
import subprocess
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg

from standfast import clients
from standfastctl.demo.wait import LONG, Ended, wait_until

if TYPE_CHECKING:
    from confluent_kafka import Consumer, TopicPartition

NOBODY = 65534  # PostgreSQL does not run as root
MEMORY = "memory, MiB"


@contextmanager
def postgresql(programs: Path, parent: Path, address: str = "") -> Iterator[str]:
    """The folder of the socket of a server with its own defaults: it flushes each commit. At
    `address` it listens too, and asks for a password.
    """
    user = NOBODY if os.geteuid() == 0 else None
    with tempfile.TemporaryDirectory(prefix="bench-", dir=parent) as folder:
        if user:
            os.chown(folder, user, user)

        def run(program: str, *arguments: str) -> None:
            command = [programs / program, "-D", f"{folder}/data", *arguments]
            subprocess.check_output(command, user=user, cwd=folder, timeout=LONG)

        access = "--auth-local=trust", "--auth-host=scram-sha-256"
        run("initdb", *access, "-U", "bench", "--no-sync", "-E", "UTF8", "--locale=C")
        options = f"-c listen_addresses={address} -k {folder}"
        run("pg_ctl", "-l", f"{folder}/log", "-o", options, "start")
        try:
            yield folder
        finally:
            run("pg_ctl", "-m", "immediate", "stop")


def login(socket: str, database: str) -> dict[str, Any]:
    """libpq's parameters for that server."""
    return {"host": socket, "user": "bench", "dbname": database, "connect_timeout": 10}


def sql(socket: str, *statements: str, database: str = "postgres") -> list[Any]:
    """Run the statements on that server. Returns the rows of the last one."""
    deadline = f"-c statement_timeout={LONG:.0f}s"
    with psycopg.connect(**login(socket, database), options=deadline, autocommit=True) as db:
        *_, last = map(db.execute, statements)
        return last.fetchall() if last.description else []


def tls() -> dict[str, str]:
    """librdkafka's settings with which another program has this one's identity."""
    own, trusted = (f"{clients.identity()}/{name}" for name in (clients.OWN, clients.SERVERS))
    files = {"ssl.ca.location": trusted, "ssl.certificate.location": own, "ssl.key.location": own}
    return {"security.protocol": "ssl", **files}


def consume(
    command: Sequence[str | Path], group: Consumer, places: list[TopicPartition], records: int,
    log: Path, **more: Any,
) -> float:  # fmt: skip
    """Run a consumer until its `group` has committed `records` in `places`. Returns its peak memory
    in MiB. `more` is for Popen. Raises Overdue.
    """
    with log.open("w") as out, subprocess.Popen(command, stderr=out, **more) as consumer:

        def ended() -> str:
            return (
                "" if consumer.poll() is None else f"the consumer ended: {log.read_text()[-300:]}"
            )

        try:
            return await_commits(consumer.pid, ended, group, places, records)
        finally:
            consumer.kill()


def await_commits(
    pid: int, ended: Callable[[], str], group: Consumer, places: list[TopicPartition], records: int
) -> float:
    """As `consume`, for a consumer that runs already. `ended` says why it has ended, if it has."""

    def done() -> bool:
        if why := ended():
            raise Ended(why)
        return sum(p.offset for p in group.committed(places, timeout=LONG)) == records

    wait_until(done, LONG, "the consumer to store all", every=0.5)
    status = Path(f"/proc/{pid}/status").read_text().split()
    return int(status[status.index("VmHWM:") + 1]) / 1024
