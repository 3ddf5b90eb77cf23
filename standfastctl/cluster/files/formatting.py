"""The command that formats a KRaft server's disk. No start of a service runs it."""

from __future__ import annotations

import shlex

from standfastctl.cluster.files.layout import CONTROLLER, DATA, KAFKA, METADATA
from standfastctl.cluster.files.render import Artifacts, FileSet

# By service: its properties, its home, and its log directory.
SERVERS = {
    "kafka": ("server.properties", KAFKA, DATA),
    "kafka-controller": ("controller.properties", CONTROLLER, METADATA),
}


def command(server: FileSet, artifacts: Artifacts, cluster_id: str, first: bool = False) -> str:
    """Return root's shell command that formats the disk for a staged set of a broker or a
    controller. `first` says that no controller has a log yet, so none need be asked.
    """
    file, *folders = SERVERS[server.service]
    owned = ["install", "-d", "-o", server.user, "-g", server.user, "-m", "750", *folders]
    formats = [
        "runuser", "-u", server.user, "--", f"{artifacts.host.path}/bin/standfast", "format",
        f"{server.path}/{file}", f"--cluster-id={cluster_id}", "--kafka", artifacts.kafka.path,
        *(["--first"] if first else []),
    ]  # fmt: skip
    return f"{shlex.join(owned)} && cd / && {shlex.join(formats)}"  # the user may not enter ours
