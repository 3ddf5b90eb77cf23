"""What the drills share that move a cluster from ZooKeeper to Kafka 4."""

import shutil
from pathlib import Path

import yaml

from drills.way_back import Operator
from standfastctl import connect
from standfastctl.demo.fab import fab
from standfastctl.demo.outside import outside
from standfastctl.demo.stream import Stream
from standfastctl.lab.machine import Lab
from tests.drills.common import LONGEST, went_well


def lean_tree(inventory: Path, tmp_path: Path) -> dict:
    """Hosts and witnesses with one collector: two cores carry no more beside 13 Java servers."""
    tree = yaml.safe_load(inventory.read_text())
    for key in ("databases", "monitors", "producers"):
        tree.pop(key, None)
    tree["sinks"] = {"local": tree["sinks"]["local"]}
    tree["consumers"] = {"collector": tree["consumers"]["collector"]}
    (secret := tmp_path / "password").write_text("correct-horse")
    tree["applications"] = {"old": {"reads": ["trades"], "password_file": str(secret)}}
    return tree


def without_backups(cluster, tmp_path: Path) -> None:
    for backup in connect.ROOT.glob(f"backup-{cluster.name}-*.tar.gz"):
        shutil.move(backup, tmp_path)


def on_kafka4(both: Path) -> Path:
    tree = yaml.safe_load(both.read_text())
    del tree["zookeeper"], tree["ports"]
    tree["kafka"]["archive"] = "build/dist/kafka-4.4.0.tar"
    copy = both.with_name("kafka4.yml")
    copy.write_text(yaml.safe_dump(tree | {"controller": {}}, sort_keys=False))
    return copy


def run(inventory: Path, *words: str) -> str:
    done = went_well(fab(inventory, *words, seconds=LONGEST))
    print(done.text, flush=True)
    return done.text


def destroy(cluster, stream: Stream, names: list[str]) -> None:
    """Writes go on without these hosts, and the advice of `status` replaces them."""
    lab = Lab.load(cluster.path)
    with outside():
        lab.kill(*names)
    stream.flows()
    operator = Operator(cluster, lab, names, print)
    operator.restore()
    assert operator.steps[-1] == f"standfastctl replace {','.join(names)}"
