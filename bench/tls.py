"""What TLS and the access rules cost a deploy and the pauses: the lab with them and without.

    python -m bench.tls [--rounds 3]

Each of the two is deployed onto bare hosts, and saved. Each round boots one after the other, and
goes down the ladder. Java compiles as in production. The lab is made anew for it, and is down
afterwards. What they cost in throughput, bench.intake measures.
"""

from __future__ import annotations

import shutil
import sys
import time
from collections.abc import Callable
from functools import partial

import yaml

import connect
from bench import contest
from bench.contest import Figures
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
AS_IN_PRODUCTION = sh("rm /etc/systemd/system.conf.d/lab.conf", "systemctl daemon-reexec")


def main() -> int:
    """Measure and print. Returns 0; ends with 1 where the lab or a deploy fails."""
    rounds = contest.parser("tls", __doc__, rounds=3).parse_args().rounds
    if not (connect.cluster().is_lab and connect.cluster().security):
        connect.die("INVENTORY must name a lab with `security`", code=2)
    lab, clusters = Lab.load(connect.cluster().path), {kind: _cluster(kind) for kind in KINDS}
    try:
        for name, measure, times in ("tls-deploy", _deployed, 1), ("tls-pauses", _round, rounds):
            both = {kind: partial(measure, lab, clusters[kind], f"bench-{kind}") for kind in KINDS}
            contest.publish(name, contest.hold(both, times), against="plaintext")
    except (LabError, Overdue, OSError) as error:
        connect.die(str(error))
    finally:
        with outside():
            lab.down()
        for kind in KINDS:
            shutil.rmtree(saved.folder(lab.plan, f"bench-{kind}"), ignore_errors=True)
    return 0


def _cluster(kind: str) -> Cluster:
    tree = yaml.safe_load(connect.cluster().path.read_text())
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
    shutil.rmtree(FOLDER / name, ignore_errors=True)
    with Stream(cluster, FOLDER / name, rate=100, name="bench") as stream:
        wait_until(stream.seen.brokers, LONG, "a broker to answer")
        stream.start()
        stream.healthy()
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
    return {f"{fault.name}, s": fault.acknowledged.worst for fault in stream.faults}


if __name__ == "__main__":
    sys.exit(main())
