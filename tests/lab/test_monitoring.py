"""The monitor's dashboards and page, and the support archive."""

from __future__ import annotations

import json
import secrets
import shlex
import tarfile
import time
from pathlib import Path

import pytest

from drills import monitor
from standfast import clients
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.monitoring.agent import exported
from standfastctl.demo import hosts
from standfastctl.demo.fab import fab
from standfastctl.demo.wait import LONG, NotYet, wait_until
from standfastd.page import history
from tests.drills.planted import Secrets
from tests.lab.common import Figure, inventory_with

pytestmark = pytest.mark.lab("deployed", zookeeper="long", on="full")
MEMORY = 30e6  # bytes that node_exporter may take
AGENTS = {"zookeeper": ("kafka", "zookeeper"), "kraft": ("kafka-kraft", "kafka-controller")}
OTHER_BOARD = {"zookeeper": "kraft", "kraft": "ensemble"}


def expressions(cluster: Cluster) -> list[str]:
    """Every one of dashboards/, as Grafana would send it."""
    found = []
    for path in (connect.ROOT / "dashboards").glob("*.json"):
        if path.stem == OTHER_BOARD[cluster.metadata]:
            continue
        text = path.read_text().replace("$cluster", cluster.name)
        board = json.loads(text.replace("$__rate_interval", "2m"))
        asked = [target for panel in board["panels"] for target in panel["targets"]]
        found += [one["expr"] for one in (*asked, *board["annotations"]["list"])]
    assert len(found) > 50
    return found


@pytest.mark.lab("deployed", zookeeper="long", kraft="long", on="full")
def test_every_expression_of_the_dashboards_and_every_bean_has_an_answer(
    cluster: Cluster,
) -> None:
    address = monitor.address(cluster)
    producer = connect.producer(cluster, clients.default_settings("producer"))
    producer.produce("trades", b'{"amount": 1}')  # a topic has no metrics until its first record
    assert producer.flush(LONG) == 0
    left = expressions(cluster) + [
        name for who in AGENTS[cluster.metadata] for name in exported(who)
    ]

    def answered() -> bool:
        left[:] = [one for one in left if not history.ask(address, one)]
        if left:
            raise NotYet(f"empty: {left}")
        return True

    wait_until(answered, LONG, "every expression to have an answer", every=3)


def test_the_monitor_serves_the_page_and_fab_writes_it(
    cluster: Cluster, tmp_path: Path, figure: Figure
) -> None:
    monitor.shows(cluster, "full")
    began, live = time.monotonic(), monitor.page(cluster)
    figure("the live page", time.monotonic() - began, 1)
    done = fab(cluster.path, "page", f"--into={tmp_path}/page.html")
    assert done.code == 0, done.text
    for html in (live, (tmp_path / "page.html").read_text()):
        for words in ("<title>full", "Records per second", "begins a deploy", ">controller<"):
            assert words in html


def test_a_hosts_own_metrics_take_little_memory(cluster: Cluster) -> None:
    host = next(iter(cluster.hosts))
    pid = hosts.unit(cluster, host, "standfast-metrics.service").pid
    peak = 1024 * int(connect.run(cluster, host, f"grep VmHWM /proc/{pid}/status").split()[1])
    print(f"node_exporter: {peak / 1e6:.1f} MB at most")
    assert peak < MEMORY


def test_the_support_archive_has_the_lines_and_not_their_secrets(
    cluster: Cluster, tmp_path: Path
) -> None:
    """A script logs a sink's password and a token, and the timeline has them as well."""
    control, password, token = (secrets.token_hex(8) for _ in range(3))
    (tmp_path / "password").write_text(password)
    other = {"password_file": str(tmp_path / "password")}
    inventory = inventory_with(cluster, tmp_path, sinks__warehouse=other)
    line = f"fault: {control} {password} token={token}"
    logs = "-p SyslogIdentifier=standfast -p SyslogLevel=notice"
    script = shlex.quote(f"echo {line}; sleep 1")  # journald asks who it is while it lives
    connect.run(cluster, "kafka1", f"systemd-run --wait -u consumer-planted {logs} sh -c {script}")
    file = tmp_path / "support.tar.gz"
    done = fab(inventory, "support", "--since=2m", f"--into={file}")
    assert done.code == 0 and "not read" not in done.text, done.text
    assert file.stat().st_mode & 0o777 == 0o600
    with tarfile.open(file) as tar:
        tar.extractall(tmp_path / "support")
    (folder,) = (tmp_path / "support").iterdir()
    for name in ("timeline.txt", "page.html", "kafka1/journal.log"):
        assert control in (folder / name).read_text(), name
    assert "min.insync.replicas=2" in (folder / "kafka2/files.txt").read_text()
    hunted = Secrets(cluster, {"control": control, "password": password, "token": token})
    assert hunted.in_files(folder) == {"control"}
