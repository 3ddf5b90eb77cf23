"""A collector's own rights suffice for its auditor, which runs beside it and ends with it."""

import os
import subprocess
import sys
from pathlib import Path

import psycopg

from standfast.common.servers import proofs
from standfastctl.demo.wait import wait_until
from tests.servers import handler_base
from tests.servers.security.conftest import PATIENCE, sent

books = handler_base.books  # a fixture
CONFIG = """name = "collector"
group = "{group}"
instance = "kafka1"
topics = ["trades"]
dead_letter = "trades.dead-letter"
bootstrap = ["{bootstrap}"]
state = "{state}"
[sink]
kind = "postgresql"
host = "{host}"
port = {port}
database = "{dbname}"
user = "{user}"
"""


def test_a_collector_proves_its_sink_and_refills_it(secured, become, books, tmp_path):
    assert not sent(secured, "trades")
    become("collector")
    books.db.execute("DROP TABLE events")
    group, brokers = secured.groups_of("collector")["kafka1"], [secured.bootstrap]
    text = CONFIG.format(group=group, bootstrap=secured.bootstrap, state=tmp_path, **books.connect)
    (config := tmp_path / "collector.toml").write_text(text)

    def proven():
        proof = proofs.read(group, brokers, 10).get(("trades", 0))
        return proof and proof.offset and proof.last_row

    def rows():
        try:
            return books.db.execute("SELECT count(*) FROM records").fetchone()[0]
        except psycopg.errors.UndefinedTable:
            return 0

    def auditors():
        tasks = Path(f"/proc/{collector.pid}/task").glob("*/children")
        return [int(pid) for task in tasks for pid in task.read_text().split()]

    # Linux shares the processor by session, as by unit on a host. In ours, other tests would leave
    # the auditor less than a hundredth of a core.
    command = [sys.executable, "-m", "standfast", "collect", config]
    with subprocess.Popen(command, start_new_session=True) as collector:
        try:
            wait_until(lambda: isinstance(proven(), int) and rows(), PATIENCE, "a proof")
            (auditor,) = auditors()
            assert os.getpriority(os.PRIO_PROCESS, auditor) == 19
            before = rows()
            books.db.execute(
                'DELETE FROM records WHERE "offset" = (SELECT max("offset") FROM records)'
            )
            os.kill(auditor, 9)
            wait_until(lambda: rows() == before, PATIENCE, "the refill")
            (auditor,) = auditors()
        finally:
            collector.kill()
    state = Path(f"/proc/{auditor}/status")
    wait_until(lambda: not state.exists() or "zombie" in state.read_text(), PATIENCE, "its end")
