"""Leave one of the two quorums: the controllers on the way back, ZooKeeper at the end."""

from __future__ import annotations

import json
import time
from collections.abc import Callable, Mapping
from typing import Any

lazy from kazoo.client import KazooClient

from standfast.common.formats import few, place_of
from standfastctl import connect, tasks
from standfastctl.cluster.files import layout
from standfastctl.cluster.migration import facts
from standfastctl.cluster.model import CONTROLLER, UNITS, Cluster
from standfastctl.cluster.settings.migration import IDENTITY
from standfastctl.cluster.system.shell import sh, tool
from standfastctl.cluster.voters import commands
from standfastctl.errors import RefusedError
from standfastctl.tasks.backup import tree
from standfastd.on_disk.aside import STAMP
from standfastd.quorum.migrating import CONTROLLER as CLAIM
from standfastd.quorum.migrating import MIGRATION, ruler
from standfastd.quorum.registry import EPOCH
from standfastd.servers import registered

UNIT, BLOCK = UNITS[CONTROLLER], "/latest_producer_id_block"
# While the controllers are stopped and still hold ZooKeeper's claim, no dead leader is replaced. So
# a timer starts them again if this command dies.
TIMER, PAUSE, MARGIN = "standfast-controller-again", 120, 30
DISARM = f"{{ systemctl stop {TIMER}.timer 2>/dev/null || true; }}"
ARM = f"systemd-run -qG -u {TIMER} --on-active={PAUSE} systemctl start {UNIT}"
STOP = sh(DISARM, commands.known(UNIT, f"{ARM} && systemctl stop {UNIT}"))
START = sh(DISARM, commands.known(UNIT, f"systemctl start --no-block {UNIT}"))
STATES = tool(f"standfast seed states --data {layout.METADATA}")
AGAIN = "standfastctl status; once that says full, standfastctl migrate --back"


def hand_back(cluster: Cluster) -> None:
    """Stop the controllers, and let a broker be the controller again. If ZooKeeper lacks something
    that they know, start them again instead. Raises OSError.
    """
    with tree.session(cluster.zookeeper_connect.split(",")) as client:
        until = time.monotonic() + PAUSE - MARGIN
        try:
            tasks.all_of(tasks.run_on(cluster, cluster.voters, STOP, PAUSE - MARGIN))
            release(client, lambda: _newest(cluster), until)
        except BaseException:
            tasks.run_on(cluster, cluster.voters, START)
            raise
    tasks.all_of(tasks.run_on(cluster, cluster.voters, sh(DISARM, commands.stop_for_good(UNIT))))


def release(client: KazooClient, log: Callable[[], Mapping[str, Any]], until: float) -> None:
    """Delete the stopped controllers' nodes in one transaction, before the time `until`. `log`
    returns their newest log. Raises RefusedError, and registered.errors().
    """
    now = ruler(client, tree.ANSWER)
    content, stat = client.get_async(EPOCH).get(timeout=tree.ANSWER)
    epoch = int(content)
    if now == "kraft":
        _catch_up(client, newest := log())
        # KRaft signs each state with its Raft epoch. A broker that is controller with a lower one
        # takes that for a successor's work, and elects no leader.
        epoch = max(epoch, newest["end"][0])
    transaction = client.transaction()
    if now != "zookeeper":
        transaction.set_data(EPOCH, str(epoch).encode(), stat.version)  # unless claimed anew
        transaction.delete(CLAIM)
    if client.exists_async(MIGRATION).get(timeout=tree.ANSWER):
        transaction.delete(MIGRATION)
    if time.monotonic() > until:
        raise RefusedError("the controllers took too long to stop, and run again", then=AGAIN)
    for result in transaction.commit_async().get(timeout=tree.ANSWER):
        if isinstance(result, Exception):
            raise result


def _newest(cluster: Cluster) -> Mapping[str, Any]:
    """The newest log of a majority has all that was committed."""
    asked = connect.each(cluster.voters, lambda name: tasks.read_from(cluster, name, STATES, dict))
    logs, unread = tasks.split(asked)
    if 2 * len(logs) <= len(cluster.voters):
        what = f"too few of the controllers' logs can be read: {'; '.join(unread.values())}"
        raise RefusedError(what, then=AGAIN)
    return max(logs.values(), key=lambda log: log["end"])


def _catch_up(client: KazooClient, log: Mapping[str, Any]) -> None:
    """Make sure that ZooKeeper has every partition's state, under a version that is high enough."""
    every = registered.states(client, tree.ANSWER).items()
    states = {f"{topic}-{number}": state for topic, of in every for number, state in of.items()}
    block = client.get_async(BLOCK).get(timeout=tree.ANSWER)[0]
    next_id = int(json.loads(block)["block_end"]) + 1 if block else 0
    there = {name: (state.leader, sorted(state.isr)) for name, state in states.items()}
    if lacks := facts.not_written(log, there, next_id):
        what = f"ZooKeeper lacks {few(lacks, 3)}; the controllers run again"
        raise RefusedError(what, then=AGAIN)
    # A node's version is its partition epoch. KRaft writes several changes as one, and a broker
    # ignores a state whose epoch is lower than its own.
    for name, (*_, epoch) in log["partitions"].items():
        if (version := states[name].version) < epoch:
            path = "/brokers/topics/{}/partitions/{}/state".format(*place_of(name))
            content = client.get_async(path).get(timeout=tree.ANSWER)[0]
            for written in [client.set_async(path, content, n) for n in range(version, epoch)]:
                written.get(timeout=tree.ANSWER)


def retire(cluster: Cluster, service: str) -> None:
    """Stop the voters of one kind for good, and put their data aside. Raises OSError."""
    own = {
        "zookeeper": (layout.ZOOKEEPER, "kraft", (layout.SNAPSHOTS, layout.TRANSACTIONS)),
        CONTROLLER: (layout.CONTROLLER, "zookeeper", (layout.METADATA,)),
    }
    home, other, folders = own[service]
    aside = f"{home}/before-{other}-{time.strftime(STAMP)}"
    moves = [
        f"{{ [ ! -d {at} ] || find {at} -mindepth 1 -maxdepth 1 ! -name lost+found "
        f"""-exec sh -c 'mkdir -p $0 && mv "$@" $0' {aside}/{at.rpartition("/")[2]} {{}} +; }}"""
        for at in folders
    ]
    gone = [f"{layout.IDENTITIES}/{IDENTITY}", f"{home}/*.formatted", f"{home}/held-*"]
    if service == CONTROLLER:  # a second attempt has the same cluster id, and another log
        gone.append(f"{layout.STATE}/guardian/metadata.json")
    steps = [commands.stop_for_good(UNITS[service]), *moves, f"rm -rf {' '.join(gone)}"]
    tasks.all_of(tasks.run_on(cluster, cluster.nodes, sh(DISARM, *steps), PAUSE))
    tasks.all_of(tasks.run_on(cluster, cluster.voters, commands.retire({service: UNITS[service]})))
