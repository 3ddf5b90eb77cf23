"""`standfastctl deploy` around a small deploy.py, over SSH to three machines on loopback."""

import contextlib
import os
import pty
import signal
import subprocess
import sys

import pytest

from standfastctl.cluster.inventory.load import load
from standfastctl.request import Request, sent
from standfastctl.tasks import journal, lock
from tests.servers.ssh_hosts import BASH, HOSTS, three

START = """
import pyinfra_cli, sys
from standfastctl.deployer import run
run.DEPLOY, run._build_archives = sys.argv.pop(1), lambda: None
run.main()
"""
DEPLOY = """
import os
from pyinfra import host, logger
from pyinfra.api import deploy, operation
from roles import before
from standfastctl.cluster.plan.steps import Step

@operation()
def mark():
    if not os.path.exists(f"{host.name}/mark"):
        yield os.environ.get(host.name, "touch $HOME/mark")

before.lock_others_out()
if host.name == "kafka1":
    logger.warning("mind this")
    if "STALE" in os.environ:
        before.stale.append(Step(("kafka1",), "kafka", "kafka.service", "restart", False, True, ()))
deploy("Marks")(lambda: mark(name="Leave a mark"))()
"""


@pytest.fixture
def start(tmp_path):
    """Start the deploy. Keyword arguments are its request; `answer` gives it a terminal."""
    with three(tmp_path, bash=BASH) as (inventory, _), contextlib.ExitStack() as stack:
        (tmp_path / "small.py").write_text(DEPLOY)
        own = {"INVENTORY": str(inventory), "STANDFAST_PROJECT": str(tmp_path)}

        def start(answer=None, variables=None, **asked):
            descriptor = stack.enter_context(sent(Request(**asked)))
            stdin = subprocess.DEVNULL
            if answer is not None:
                keyboard, stdin = pty.openpty()
                stack.callback(os.close, keyboard)
                stack.callback(os.close, stdin)
                os.write(keyboard, f"{answer}\n".encode())
            process = subprocess.Popen(
                [sys.executable, "-c", START, tmp_path / "small.py", str(descriptor)],
                cwd=tmp_path, env=os.environ | own | (variables or {}), text=True,
                pass_fds=[descriptor],
                stdin=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            )  # fmt: skip
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        start.inventory = inventory
        yield start


def ended(process):
    said = process.communicate(timeout=100)[0]
    assert "Traceback" not in said, said
    return process.returncode, said


def marked(folder):
    return [path.parent.name for path in sorted(folder.glob("*/mark"))]


def events(folder):
    entries = journal.read(folder / "journal/test.jsonl")
    return [entry["event"].removeprefix("command ") for entry in entries]


def test_nothing_is_changed_without_a_yes(start, tmp_path):
    code, said = ended(start())
    assert code == 2 and "--yes" in said
    code, said = ended(start(answer=""))
    assert code == 1 and "would change:\n  kafka1 kafka2 kafka3: Marks\n" in said
    code, said = ended(start(dry=True, yes=True))
    assert code == 0 and said.endswith("would change:\n  kafka1 kafka2 kafka3: Marks\n")
    assert marked(tmp_path) == events(tmp_path) == []


def test_it_ends_with_what_changed_and_asks_only_if_something_would(start, tmp_path):
    (tmp_path / "kafka2/mark").touch()
    code, said = ended(start(answer="y", variables={"STALE": "1"}))
    assert code == 0 and marked(tmp_path) == list(HOSTS)
    assert "warning: mind this" in said and "Starting operation" not in said
    assert said.partition("Changed:\n")[2].startswith(
        "  kafka1 kafka3: Marks\nStaged, not live yet:\n  kafka1: kafka.service needs a restart\n"
        "next: standfastctl roll --inventory="
    )
    code, said = ended(start(answer="n"))
    assert code == 0 and "[y/N]" not in said and "Nothing to change on test" in said
    assert events(tmp_path) == ["began", "ended"]


def test_a_failure_names_the_host_the_operation_and_the_error(start, tmp_path):
    code, said = ended(start(yes=True, variables={"kafka2": "echo disk full >&2; exit 1"}))
    assert code == 1 and "[kafka2] disk full" in said and "failed on kafka2: Leave a mark" in said
    assert events(tmp_path) == ["began", "stopped"]


@pytest.mark.drill
def test_ctrl_c_ends_it_with_130(start, tmp_path):
    deploy = start(yes=True, verbose=True, variables={"kafka1": "sleep 5"})
    assert any("Starting operation: Marks" in line for line in deploy.stdout)
    deploy.send_signal(signal.SIGINT)
    code, said = ended(deploy)
    assert code == 130 and "deploy: interrupted" in said
    assert events(tmp_path) == ["began", "stopped"]


@pytest.mark.drill
def test_a_step_of_a_command_that_has_died_changes_nothing(start, tmp_path):
    assert ended(start(yes=True, parent=os.getppid()))[0] == 1
    assert marked(tmp_path) == []
    assert ended(start(yes=True, parent=os.getpid(), only=("kafka3",)))[0] == 0
    assert marked(tmp_path) == ["kafka3"]


def test_a_step_deploys_the_cluster_that_it_is_given_and_not_the_file(start, tmp_path):
    cluster = load(start.inventory)
    start.inventory.write_text("edited: meanwhile")
    assert ended(start(cluster=cluster, yes=True, parent=os.getpid()))[0] == 0
    assert marked(tmp_path) == list(HOSTS) and events(tmp_path) == []


def with_role(start, folder, code):
    (folder / "roles/kafka").mkdir(parents=True)  # as one of Standfast's own is named
    head = "from pyinfra import host\nfrom pyinfra.operations import files\n"
    (folder / "roles/kafka/deploy.py").write_text(head + code)
    start.inventory.write_text(f"{start.inventory.read_text()}roles: {{kafka: {{}}}}\n")


def test_a_role_is_previewed_asked_for_and_run(start, tmp_path):
    with_role(start, tmp_path, f"files.directory(f'{tmp_path}/{{host.name}}/made', name='Make')")
    for name in HOSTS:
        (tmp_path / name / "mark").touch()
    line = "\n  kafka1 kafka2 kafka3: role kafka: Make\n"
    code, said = ended(start(answer="n"))
    assert code == 1 and f"would change:{line}" in said and not list(tmp_path.glob("*/made"))
    code, said = ended(start(answer="y"))
    assert code == 0 and f"Changed:{line}" in said and len(list(tmp_path.glob("*/made"))) == 3


def test_a_broken_role_fails_the_deploy_after_all_else_and_no_step_of_a_command(start, tmp_path):
    with_role(start, tmp_path, "1 / 0")
    code, said = ended(start(dry=True))
    assert code == 1 and "roles/kafka/deploy.py:3" in said and marked(tmp_path) == []
    assert ended(start(yes=True, parent=os.getpid(), only=("kafka3",)))[0] == 0
    code, said = ended(start(answer="y"))
    assert code == 1 and "deploy: roles/kafka/deploy.py:3" in said
    assert marked(tmp_path) == list(HOSTS) and events(tmp_path) == ["began", "stopped"]


def test_without_roles_nothing_of_theirs_is_imported(start):
    code, said = ended(start(yes=True, variables={"PYTHONVERBOSE": "1"}))
    assert code == 0 and "deployer.report" in said
    assert "deployer.own_roles" not in said and "roll.hooks" not in said


@pytest.mark.drill
def test_the_lock_is_kept_while_a_role_runs(start, tmp_path):
    """The machines release it after SILENCE seconds without a heartbeat."""
    code = f"server.shell('sleep {lock.SILENCE + 5}; ! flock -n $HOME/run/*.lock true')"
    with_role(start, tmp_path, f"from pyinfra.operations import server\n{code}")
    code, said = ended(start(yes=True))
    assert code == 0, said
