"""Your own checks: the tests in `checks/` beside the inventory, written as testinfra has them.

A pytest plugin. It gives them `host`, and tells an assertion that failed as a finding.
"""

from __future__ import annotations

import ast
import os
import re
import shlex
import traceback
from collections.abc import Generator, Iterable
from pathlib import Path
from typing import Any

import pytest
from testinfra.backend.base import BaseBackend, CommandResult
from testinfra.host import Host

from standfastctl import connect
from standfastctl.cluster.health.finding import Finding
from standfastctl.verify.outcome import UNASKED, told


def folder() -> Path:
    """Where they lie."""
    return connect.cluster().path.parent / "checks"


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


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """A check that names `host` is made on each machine that `testinfra_hosts` has in its file."""
    if "host" not in metafunc.fixturenames:
        return
    cluster = connect.cluster()
    groups: dict[str, Iterable[str]] = {
        "hosts": cluster.hosts,
        "witnesses": cluster.witnesses,
        "databases": cluster.databases,
        "producers": cluster.producers,
        "all": cluster.machines,
    }
    wanted = getattr(metafunc.module, "testinfra_hosts", ["hosts"])
    wanted = [wanted] if isinstance(wanted, str) else wanted
    names = dict.fromkeys(name for said in wanted for name in groups.get(said, [said]))
    if unknown := names.keys() - cluster.machines.keys():
        known = ", ".join([*groups, *cluster.machines])
        sentence = f"testinfra_hosts: there is no {min(unknown)!r}; there are {known}"
        raise pytest.Collector.CollectError(sentence)
    metafunc.parametrize("host", list(cluster.there(names)), indirect=True, scope="module")


@pytest.hookimpl(wrapper=True)
def pytest_pyfunc_call(pyfuncitem: pytest.Function) -> Generator[None, object, object]:
    """Tell what an own check raises as the others tell theirs."""
    try:
        return (yield)
    except Exception as error:
        if folder() not in pyfuncitem.path.parents:
            raise
        pytest.fail(told([_finding(error, pyfuncitem)]), pytrace=False)


def _finding(error: Exception, check: pytest.Function) -> Finding:
    """An error in the words of the assertion, of pytest and of testinfra."""
    frames = traceback.extract_tb(error.__traceback__)
    frame = ([f for f in frames if folder() in Path(f.filename).parents] or frames)[-1]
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
