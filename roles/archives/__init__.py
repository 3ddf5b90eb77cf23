"""The archives: Kafka, ZooKeeper and the hosts' Python, each unpacked in a folder named after
its contents.
"""

from __future__ import annotations

from pathlib import Path

from pyinfra import host
from pyinfra.api import deploy

import roles
from roles.archives.operations import unpack
from roles.base.facts import system
from standfastctl.archives.artifacts import (
    agent_archive,
    crypto_archive,
    host_archive,
    script_archive,
    with_libraries,
)
from standfastctl.cluster.files.render import Artifact
from standfastctl.cluster.model import Host
from standfastctl.cluster.system.system import dotted
from standfastctl.connect import cluster


@deploy("Install the archives")
def install() -> None:
    python = dotted(system().programs["python3"].version[:2])
    unpack(name="Unpack the archives", wanted=_wanted(python, system().processor), python=python)


@roles.or_stop
def _wanted(python: str, machine: str) -> dict[Artifact, Path]:
    artifacts = roles.artifacts()
    wanted = {artifacts.host: host_archive(python, machine)}
    if host.name in cluster().nodes and cluster().metrics.jmx:
        wanted[artifacts.agent] = agent_archive()
    if cluster().native_crypto(host.name):
        wanted[artifacts.crypto] = crypto_archive(machine)
    for service in cluster().quorums if host.name in cluster().voters else ():
        own = cluster().zookeeper if service == "zookeeper" else None
        wanted[artifacts.of(service)] = (own or cluster().kafka).archive
    if isinstance(roles.machine(), Host):
        wanted[artifacts.kafka] = cluster().kafka.archive
        for program in with_libraries(cluster()):
            libraries = script_archive(program, python, machine, system().glibc[1])
            wanted[artifacts.scripts[program.name]] = libraries
    return wanted
