"""Kafka: one broker on each host, and its guardian for when it is the only one that lives."""

from __future__ import annotations

from pyinfra import host
from pyinfra.api import deploy
from pyinfra.api.exceptions import DeployError

import roles
from roles.base.facts import kind
from roles.sets.operations import activate
from standfastctl.cluster.files.layout import KAFKA, PROBE
from standfastctl.cluster.sizes import show_size
from standfastctl.connect import cluster

WAIT = f"wait {PROBE} kafka --deadline 120"


def hold_disk_against_inventory() -> None:
    """Stop before anything is changed where the disk is smaller than the inventory declares."""
    size, declared = kind().disk, cluster().disk_of(cluster().hosts[host.name])
    if size < declared:
        raise DeployError(
            f"{host.name}: the file system for {KAFKA} has {show_size(size)}, the inventory "
            f"declares {show_size(declared)}: mount its disk, or declare what is there "
            f"(promise.disk, hosts.{host.name}.disk)"
        )


@deploy("Start Kafka")
def start() -> None:
    every = "" if cluster().without else " --all-brokers"
    activate(
        name="Start Kafka, and wait until every broker is registered",
        sets=[roles.rendered()["kafka"]],
        waits={"kafka": f"{roles.program()} {WAIT}{every}"},
    )
    guardian = [roles.rendered()["guardian"]]
    activate(name="Start the guardian", sets=guardian, waits=roles.ready(guardian))
