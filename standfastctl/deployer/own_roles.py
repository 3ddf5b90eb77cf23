"""Run the project's own roles, each in a process of its own (role_process.py).

So a role shares no module with Standfast's `roles`, and whatever it does, the command goes on.
"""

from __future__ import annotations

import json
import os
import pickle
import subprocess
import sys
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from standfastctl import connect, paths
from standfastctl.cluster.files.program import GONE, secret_texts
from standfastctl.cluster.model import Cluster, Role
from standfastctl.cluster.plan.fold import folded
from standfastctl.cluster.plan.plan import RoleChange
from standfastctl.connect.sshsettings import Files

# -P: the working directory is the role's, and its files must not shadow a module.
PROGRAM = (sys.executable, "-P", "-m", "standfastctl.deployer.role_process")
GRACE_SECONDS = 60  # for the process to start, and to report its own timeout


@dataclass(frozen=True)
class Job:
    """What a role's process gets on stdin. It runs `script` on `machines`, and knows all `groups`.
    `data` is each machine's `host.data`. Places are named relative to `project`.
    """

    script: Path
    project: Path
    machines: list[str]
    groups: Mapping[str, list[str]]
    data: Mapping[str, dict[str, Any]]
    ssh: Files
    seconds: int
    dry: bool
    verbose: bool
    parent: int


@dataclass
class RolesRun:
    """What the roles changed, or would; and by role, where and why it failed."""

    changes: list[RoleChange] = field(default_factory=list)
    failures: dict[str, str] = field(default_factory=dict)


def run(
    cluster: Cluster, among: Collection[str], dry: bool = False, verbose: bool = False
) -> RolesRun:
    """Run each role on its machines `among` these, or with `dry` ask what it would change. One that
    fails does not stop the next.
    """
    found = RolesRun()
    for name, machines in cluster.roles_on(among).items():
        if not dry:
            print(f"  Role {name}", file=sys.stderr, flush=True)
        try:
            changes, failure = _run(cluster, cluster.roles[name], machines, dry, verbose)
        except OSError as error:
            changes, failure = [], str(error)
        found.changes += changes
        if failure:
            found.failures[name] = failure
    return found


def _run(
    cluster: Cluster, role: Role, machines: list[str], dry: bool, verbose: bool
) -> tuple[list[RoleChange], str]:
    """Return a role's changes and its failure, or "". Raises OSError."""
    script = paths.PROJECT / role.folder / "deploy.py"
    if not script.is_file():
        key = f"roles.{role.name}"
        raise OSError(f"{role.folder}/deploy.py is missing: restore it, or take {key} out")
    values, secrets = {**role.vars, **role.program.secret_values()}, secret_texts(role.program)
    about = {"cluster": cluster.name, "bootstrap": cluster.bootstrap}
    data = {
        name: values | {"standfast": about | {"address": machine.address}}
        for name, machine in cluster.machines.items()
    }
    job = Job(
        script, paths.PROJECT, machines, cluster.groups, data, connect.ssh_files(cluster),
        role.timeout, dry, verbose, os.getpid(),
    )  # fmt: skip
    try:
        done = subprocess.run(
            PROGRAM, input=pickle.dumps(job), capture_output=True, cwd=script.parent,
            timeout=role.timeout + GRACE_SECONDS,
        )  # fmt: skip
    except subprocess.TimeoutExpired:
        return [], f"{role.folder}/deploy.py: did not end within its timeout of {role.timeout} s"
    sys.stderr.write(_hidden(done.stderr.decode(errors="replace"), secrets))
    if done.returncode or not done.stdout:
        return [], f"{role.folder}/deploy.py: its process ended with {done.returncode}"
    result = json.loads(done.stdout)
    changes = [
        RoleChange((host,), role.name, _hidden(what, secrets), place)
        for host, what, place in result["changes"]
    ]
    return folded(changes), _hidden(result["failure"], secrets)


def _hidden(text: str, secrets: Iterable[str]) -> str:
    for secret in sorted(secrets, key=len, reverse=True):
        text = text.replace(secret, GONE)
    return text
