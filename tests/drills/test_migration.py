"""To KRaft, back, and there again, under load and faults."""

from __future__ import annotations

import shlex
import time
from pathlib import Path

import pytest
import yaml

from drills.faults import blackouts, older
from drills.ground import Entry, Ground
from drills.plan import Planned
from standfastctl import connect
from standfastctl.cluster.files.layout import KAFKA
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.migration import mute
from standfastctl.cluster.system.shell import sh, tool
from standfastctl.connect.inventory import MIGRATION
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import Running, fab
from standfastctl.lab.machine import Lab
from tests.drills.common import LITTLE, LONGEST, flowing, staged, wait_for_the_lock
from tests.drills.migrations import destroy, lean_tree, run, without_backups
from tests.lab.common import inventory_with, until
from tests.lab.states import anew

PAUSE = 3.0  # seconds: the target
WAIT = 60  # seconds for a process to be healthy, where a dead host keeps it from that
DROP_INS = "/run/systemd/system/kafka.service.d"
pytestmark = [pytest.mark.lab("own", zookeeper="long"), pytest.mark.timeout(4 * LONGEST)]


@pytest.fixture
def lean(cluster, tmp_path):
    """Without witnesses, so that both quorums lose power with the hosts."""
    tree = lean_tree(cluster.path, tmp_path)
    del tree["witnesses"]
    (inventory := tmp_path / "lean.yml").write_text(yaml.safe_dump(tree, sort_keys=False))
    anew(cluster, inventory, bare=[])
    staged(inventory)
    yield load(inventory)
    without_backups(cluster, tmp_path)


@pytest.fixture
def both(lean, tmp_path):
    """Its inventory, asking for the migration."""
    (folder := tmp_path / "both").mkdir()
    return inventory_with(lean, folder, metadata="kraft")


def kill_the_command_and_then_a_host(it: Ground, both: Path, stage: int) -> None:
    """The host dies while the resumed command restarts a process."""
    with Running(both, "migrate") as killed:
        killed.says(f"^stage {stage}: ", LONGEST)
        killed.says("healthy after", LONGEST)
    print(killed.text, flush=True)
    wait_for_the_lock(it.cluster)
    (it.cluster.security.authority / MIGRATION).unlink()  # as on another control node
    dead = list(it.cluster.hosts)[1]
    with Running(both, "migrate", f"--wait={WAIT}") as running:
        running.says(f"^stage {stage}: ", LONGEST)
        running.says(r"\d of \d+$", LONGEST)
        it.kill(dead)
        stopped = running.end(LONGEST)
    print(f"{dead} died:\n{stopped.text}", flush=True)
    assert (stopped.code, "Traceback" in stopped.text) == (1, False)
    it.flows()
    it.boot([dead])
    it.in_sync()


def cut_the_power(it: Ground, both: Path, stage: int, *words: str) -> None:
    """On all hosts, while only some of their servers are in that stage."""
    with Running(both, "migrate", *words) as running:
        running.says(f"^stage {stage}: ", LONGEST)
        running.says("healthy after", LONGEST)
        it.cut(*it.cluster.hosts)
    print(running.text, flush=True)
    it.boot(it.cluster.hosts)
    it.flows()
    it.in_sync()


def taken_for_older(cluster) -> list[int]:
    """How often each host has called its disk older, or the quorum."""
    wrong = "on it may become leader|alarm (older|rollback)"
    said = f"journalctl -u kafka -u standfast-probe | grep -cE '{wrong}'"
    return [int(connect.run(cluster, name, sh(f"{said} || true"))) for name in cluster.hosts]


def revert_a_disk_in_stage_2(it: Ground, both: Path) -> None:
    """The stamps have moved from ZooKeeper to the controllers."""
    host, *_ = it.cluster.hosts
    with Running(both, "migrate") as killed:
        killed.says("^stage 3: ", LONGEST)
    older.revert(it, [host], older.Age(folders=(KAFKA,)), True, Entry("older", "data", [host]))
    it.flows()
    it.in_sync()
    assert taken_for_older(it.cluster) == [1, 0, 0]


def rest_in_stage_3(it: Ground, before: Path) -> None:
    """A cluster may stay here for days. After a power cut on all, Kafka would elect the last broker
    in sync and no other: it stays dead, or returns empty.
    """
    both, hosts = it.cluster.path, tuple(it.cluster.hosts)
    refused = deploy(before)
    assert (refused.code, "stage 3 of 5" in refused.text) == (1, True), refused.text
    until(it.cluster, "full")
    assert "stage 3 of 5" in run(both, "status")
    run(both, "verify")
    destroy(it.cluster, it.stream, [hosts[0]])
    run(both, "renew")
    for fault in (blackouts.stays_dead, blackouts.emptied):
        fault(it, Planned(fault.__name__, hosts[:1], aim=blackouts.LAST))


def leak(cluster, name: str) -> None:
    """The broker's next start loads java/Leak.java. A JRE has the JDK's tools as modules."""
    source = shlex.quote((Path(__file__).parent / "java/Leak.java").read_text())
    option = f"JDK_JAVA_OPTIONS=-javaagent:{DROP_INS}/leak.jar={cluster.hosts[name].broker_id}"
    steps = [
        f"mkdir -p {DROP_INS} && cd {DROP_INS} && printf %s {source} > Leak.java",
        "libs=$(dirname $(command -v kafka-topics.sh))/../libs",
        "java -m jdk.compiler/com.sun.tools.javac.Main -cp $libs/kafka-clients-*.jar Leak.java",
        "echo Premain-Class: Leak > manifest",
        "java -m jdk.jartool/sun.tools.jar.Main cfm leak.jar manifest Leak.class",
        f"printf '[Service]\\nEnvironment={option}\\n' > leak.conf && systemctl daemon-reload",
    ]
    connect.run(cluster, name, tool(" && ".join(steps)), 180)


def go_back_with_a_broker_that_loses_a_thread(cluster, both: Path) -> None:
    """It is one that a roll would not begin with. The stamps return to ZooKeeper meanwhile."""
    *_, ill = cluster.hosts
    leak(cluster, ill)
    since, before = int(time.time()), taken_for_older(cluster)
    run(both, "migrate", "--back")
    logged = f"journalctl -q -o cat --since @{since} | grep -E '^roll: |A metric named'"
    said = connect.run(cluster, ill, sh(logged))
    assert "alter-partition-metrics" in said and mute.WHY in said, said
    assert taken_for_older(cluster) == before
    connect.run(cluster, ill, sh(f"rm {DROP_INS}/leak.conf", "systemctl daemon-reload"))
    assert deploy(cluster.path).changes == 0
    run(cluster.path, "verify")
    run(cluster.path, "salvage")


def test_there_back_and_there_again(lean, both, tmp_path, figure):
    """One cluster gets all the faults, since each way takes minutes."""
    assert "next: standfastctl migrate" in run(both, "migrate", "--dry")
    with flowing(lean, "migration", LITTLE) as stream:
        lab, journal = Lab.load(lean.path), tmp_path / "faults.jsonl"
        it = Ground(lean, lab, stream, journal, print)
        kill_the_command_and_then_a_host(it, both, 1)
        cut_the_power(it, both, 2)
        revert_a_disk_in_stage_2(it, both)
        cut_the_power(it, both, 3)
        run(both, "migrate")
        rest_in_stage_3(Ground(load(both), lab, stream, journal, print), lean.path)
        go_back_with_a_broker_that_loses_a_thread(lean, both)

        with stream.fault("migrate"):
            assert "as before the copy" in run(both, "migrate")
        figure("migrate: acknowledgements paused", stream.faults[-1].acknowledged.worst, PAUSE)
        cut_the_power(it, both, 4, "--finalize")
        run(both, "migrate", "--finalize")
        assert fab(both, "migrate", "--back").code == 1
    assert "at kraft" in run(both, "status")
    for name in lean.voters:
        assert "zookeeper" not in connect.run(lean, name, "ps -eo user:20; ls /etc/standfast")
