"""Your own checks: testinfra's tests in `checks/` beside the inventory, and in the roles' folders.

A pytest plugin. It gives them `host`, and tells an assertion that failed as a finding.
"""

from __future__ import annotations

import ast
import os
import re
import shlex
import traceback
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest
from testinfra.backend.base import BaseBackend, CommandResult
from testinfra.host import Host

from standfastctl import connect, paths
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Role
from standfastctl.verify.outcome import UNASKED, told


def folders() -> list[Path]:
    """Where they lie."""
    cluster = connect.cluster()
    roles = [paths.PROJECT / role.folder for role in cluster.roles.values()]
    return [cluster.path.parent / "checks", *roles]


def missing() -> list[str]:
    """Return a sentence for each role whose checks cannot be looked for."""
    folders = [role.folder for role in connect.cluster().roles.values()]
    return [
        f"{one}: the role's folder is missing"
        for one in folders
        if not (paths.PROJECT / one).is_dir()
    ]


def _is_own(file: Path) -> bool:
    return any(folder in file.parents for folder in folders())


def _roles_of(file: Path) -> list[Role]:
    """Return the roles in whose folder a file lies; one folder may serve several."""
    roles = connect.cluster().roles.values()
    return [role for role in roles if paths.PROJECT / role.folder in file.parents]


class Connected(BaseBackend):
    """Runs testinfra's commands as root, over the controller's open connection to a machine. What
    cannot be asked ends the check: an answer that never came would be a "no".
    """

    NAME = "ssh"

    def run(self, command: str, *args: str, **_: Any) -> CommandResult:
        command = self.get_command(command, *args)
        try:
            done = connect.ended(connect.cluster(), self.hostname, f"sh -c {shlex.quote(command)}")
        except OSError as error:
            pytest.fail(f"{UNASKED}{error}", pytrace=False)
        return self.result(done.exited, command.encode(), done.stdout, done.stderr)


@pytest.fixture(scope="module")
def host(request: pytest.FixtureRequest) -> Host:
    """A machine, as testinfra has it."""
    found = Host(Connected(request.param))
    found.backend.set_host(found)
    found.run("true")  # a machine that is dead is waited for once, not in each check
    return found


@pytest.fixture
def role_vars(request: pytest.FixtureRequest, host: Host) -> dict[str, Any]:
    """The inventory's `vars` for the role whose folder holds the check."""
    cluster, machine = connect.cluster(), host.backend.hostname
    roles = [role for role in _roles_of(request.path) if machine in cluster.named(role.machines)]
    return {name: value for role in roles for name, value in role.vars.items()}


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """A check that names `host` is made on each machine that `testinfra_hosts` has in its file,
    or else its role.
    """
    if "host" not in metafunc.fixturenames:
        return
    cluster = connect.cluster()
    default = [word for role in _roles_of(metafunc.definition.path) for word in role.machines]
    wanted = getattr(metafunc.module, "testinfra_hosts", default or ["hosts"])
    names = dict.fromkeys(cluster.named([wanted] if isinstance(wanted, str) else wanted))
    if unknown := names.keys() - cluster.machines.keys():
        known = ", ".join([*cluster.groups, *cluster.machines])
        sentence = f"testinfra_hosts: there is no {min(unknown)!r}; there are {known}"
        raise pytest.Collector.CollectError(sentence)
    metafunc.parametrize("host", list(cluster.there(names)), indirect=True, scope="module")


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> Generator[None, object, object]:
    """Tell what an own check raises as the others tell theirs."""
    try:
        return (yield)
    except Exception as error:
        if not _is_own(pyfuncitem.path):
            raise
        pytest.fail(told([_finding(error, pyfuncitem)]), pytrace=False)


def _finding(error: Exception, check: pytest.Function) -> Finding:
    """An error in the words of the assertion, of pytest and of testinfra."""
    frames = traceback.extract_tb(error.__traceback__)
    frame = ([f for f in frames if _is_own(Path(f.filename))] or frames)[-1]
    text = Path(frame.filename).read_text("utf-8")
    asserted = next(
        (
            ast.get_source_segment(text, node.test)
            for node in ast.walk(ast.parse(text))
            if isinstance(node, ast.Assert) and node.lineno <= frame.lineno <= node.end_lineno
        ),
        "a check that runs to its end",
    )
    said = re.sub(r"backend=<[^>]*>, ", "", str(error))
    # pytest: "the user's words\nassert False\n +  where False = <service myapp>.is_running"
    words = frame is frames[-1] and re.fullmatch(
        r"(.*?)\n?^assert ([^\n]*)(?:\n \+ +where \S+ = <([^\n<>]+)>\.)?.*", said, re.M | re.S
    )
    message, found, thing = words.groups() if words else ("", said.partition("\nassert ")[0], "")
    return Finding(
        message or thing or check.originalname,
        " ".join(asserted.split()),
        " ".join(found.split()) or type(error).__name__,
        f"{os.path.relpath(frame.filename)}:{frame.lineno}",
    )
