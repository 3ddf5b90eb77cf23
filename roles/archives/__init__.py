"""The archives: Kafka, ZooKeeper and the hosts' Python, each unpacked in a folder named after
its contents.
"""

from __future__ import annotations

from functools import cache
from pathlib import Path

from pyinfra import host
from pyinfra.api import deploy

import roles
from roles.archives.operations import begin_upload, unpack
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


@deploy("Upload the archives")
def upload() -> None:
    """Begin the upload, so that it goes on while apt installs the packages."""
    begin_upload(name="Begin to upload the archives", wanted=_wanted(host.name), python=_python())


@deploy("Install the archives")
def install() -> None:
    unpack(name="Unpack the archives", wanted=_wanted(host.name), python=_python())


def _python() -> str:
    return dotted(system().programs["python3"].version[:2])


@cache
@roles.or_stop
def _wanted(name: str) -> dict[Artifact, Path]:
    artifacts, python, machine = roles.artifacts(), _python(), system().processor
    wanted = {artifacts.host: host_archive(python, machine)}
    if name in cluster().nodes and cluster().metrics.jmx:
        wanted[artifacts.agent] = agent_archive()
    if cluster().native_crypto(name):
        wanted[artifacts.crypto] = crypto_archive(machine)
    for service in cluster().quorums if name in cluster().voters else ():
        own = cluster().zookeeper if service == "zookeeper" else None
        wanted[artifacts.of(service)] = (own or cluster().kafka).archive
    if isinstance(roles.machine(), Host):
        wanted[artifacts.kafka] = cluster().kafka.archive
        for program in with_libraries(cluster()):
            libraries = script_archive(program, python, machine, system().glibc[1])
            wanted[artifacts.scripts[program.name]] = libraries
    return wanted
