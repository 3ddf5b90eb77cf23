"""What TLS and the access rules cost: the lab's cluster with them and without, in turn.

    python -m bench.tls [--rounds 3]

Each of the two is deployed onto bare hosts, and saved. Each round boots one after the other, lets
Kafka's own producer test write to it, and goes down the ladder. Java compiles as in production.
The lab is made anew for it, and is down afterwards. The figures go to build/bench/tls.json too.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from functools import partial

import yaml
from rich.table import Table

import connect
import tasks
from bench.flush import produce
from cluster.inventory.load import load
from cluster.model import Cluster
from cluster.roll.commands import sh
from connect.inventory import become_operator
from drills import hosts
from drills.deploys import deploy
from drills.outside import outside
from drills.stream import Stream
from drills.wait import LONG, Overdue, wait_until
from lab import saved
from lab.machine import Lab, LabError, enter

FOLDER = connect.ROOT / "build" / "bench"
KINDS = ("plaintext", "tls")
TOPIC, RECORDS = "bench", 200_000  # of 200 bytes, after as many that warm Java up
AS_IN_PRODUCTION = sh("rm /etc/systemd/system.conf.d/lab.conf", "systemctl daemon-reexec")
Figures = dict[str, float]


def main() -> int:
    """Measure and print. Returns 0; ends with 1 where the lab or a deploy fails."""
    parser = argparse.ArgumentParser(prog="python -m bench.tls", description=__doc__.split("\n")[0])
    parser.add_argument("--rounds", type=int, default=3)
    rounds = parser.parse_args().rounds
    if not (connect.cluster().is_lab and connect.cluster().security):
        connect.die("INVENTORY must name a lab with `security`", code=2)
    lab, clusters = Lab.load(connect.cluster().path), {kind: _cluster(kind) for kind in KINDS}
    found: dict[str, dict[str, list[float]]] = defaultdict(lambda: defaultdict(list))
    try:
        for measure in (_deployed, *[_round] * rounds):
            for kind, cluster in clusters.items():
                for what, figure in measure(lab, cluster, f"bench-{kind}").items():
                    print(f"{kind}: {what}: {figure:,.1f}", file=sys.stderr)
                    found[what][kind].append(figure)
    except (LabError, Overdue, OSError) as error:
        connect.die(str(error))
    finally:
        with outside():
            lab.down()
        for kind in KINDS:
            shutil.rmtree(saved.folder(lab.plan, f"bench-{kind}"), ignore_errors=True)
    (FOLDER / "tls.json").write_text(json.dumps(found, indent=1))
    table = Table("median (least to most)", *KINDS, "ratio", caption=f"{os.cpu_count()} cores")
    for what, of in found.items():
        plain, tls = (statistics.median(of[kind]) for kind in KINDS)
        cells = (
            f"{statistics.median(n):,.1f} ({min(n):,.1f} to {max(n):,.1f})" for n in of.values()
        )
        table.add_row(what, *cells, f"{tls / plain:.2f}")
    tasks.console().print(table)
    return 0


def _cluster(kind: str) -> Cluster:
    tree = yaml.safe_load(connect.cluster().path.read_text())
    tree["topics"][TOPIC] = {"partitions": 6}
    for key in ("security", "firewall") if kind == "plaintext" else ():
        tree.pop(key, None)
    FOLDER.mkdir(parents=True, exist_ok=True)
    (path := FOLDER / f"{kind}.yml").write_text(yaml.safe_dump(tree, sort_keys=False))
    return load(path)


def _entered(cluster: Cluster, *steps: Callable[[], None]) -> None:
    """Do something that makes the lab's network anew, and be its cluster's operator then."""
    with outside():
        for step in steps:
            step()
    enter(cluster.lab)
    connect.read_ssh_anew()
    become_operator(cluster)


def _deployed(lab: Lab, cluster: Cluster, name: str) -> Figures:
    _entered(cluster, lab.down, lab.up)
    for node in cluster.nodes:
        connect.run(cluster, node, AS_IN_PRODUCTION)
    done = deploy(cluster.path)
    if done.code:
        raise OSError(f"the deploy failed: {done.last_words}")
    wait_until(lambda: hosts.archived(cluster), LONG, "the class-data archives", every=1)
    with outside():
        lab.save(name)
    return {"deploy onto bare hosts, s": done.seconds}


def _round(lab: Lab, cluster: Cluster, name: str) -> Figures:
    _entered(cluster, partial(lab.restore, name))
    found = {}
    shutil.rmtree(FOLDER / name, ignore_errors=True)
    with Stream(cluster, FOLDER / name, rate=100, name="bench") as stream:
        wait_until(stream.seen.brokers, LONG, "a broker to answer")
        stream.start()
        stream.healthy()
        for _ in range(2):
            found["records/s"] = produce(cluster, next(iter(cluster.hosts)), TOPIC, RECORDS)[0]
        stream.calm()
        with stream.fault("the controller's kill -9"):
            hosts.signal(cluster, stream.seen.brokers().controller, "kafka.service")
            time.sleep(3)  # the others have noticed by then
            stream.healthy()
        controller = stream.seen.brokers().controller
        dying = sorted(cluster.hosts, key=lambda host: host != controller)
        for what, host in zip(("a machine's death", "a second machine's"), dying, strict=False):
            stream.calm()
            with stream.fault(what):
                with outside():
                    lab.kill(host)
                stream.flows()
    return found | {f"{fault.name}, s": fault.acknowledged.worst for fault in stream.faults}


if __name__ == "__main__":
    sys.exit(main())
