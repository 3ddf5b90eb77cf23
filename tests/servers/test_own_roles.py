"""A project's own roles, over SSH to three machines on loopback, which share one file system."""

import json
import os
import subprocess
import sys
from dataclasses import replace
from textwrap import dedent

import pytest

from standfastctl import paths
from standfastctl.cluster.files import program
from standfastctl.cluster.inventory.load import load
from standfastctl.deployer import own_roles
from tests.servers.ssh_hosts import HOSTS, three
from tests.unit.ssh_base import acting_on

HEAD = "from pyinfra import host, inventory\nfrom pyinfra.operations import files, server\n"
SECRET = "hunter2-hunter2"


@pytest.fixture
def project(tmp_path, monkeypatch):
    """`project(code, **keys)` gives the cluster a role `mine`, whose code begins at line 3."""
    for module in (paths, program):
        monkeypatch.setattr(module, "PROJECT", tmp_path)
    (tmp_path / "token").write_text(SECRET)
    section = f"roles: {{mine: {{vars: {{top: {tmp_path}}}, secrets: {{token: token}}}}}}"
    with (
        three(tmp_path, section) as (inventory, _),
        acting_on(cluster := load(inventory, tmp_path)),
    ):

        def project(code, more=(), **keys):
            for name, text in {"deploy.py": HEAD + dedent(code).lstrip(), **dict(more)}.items():
                (file := tmp_path / "roles/mine" / name).parent.mkdir(parents=True, exist_ok=True)
                file.write_text(text)
            return replace(cluster, roles={"mine": replace(cluster.roles["mine"], **keys)})

        project.inventory = inventory
        yield project


def changes(run):
    assert run.failures == {}
    return [(" ".join(one.hosts), one.what, one.place) for one in run.changes]


def test_a_preview_shows_what_the_run_does_and_a_second_run_does_nothing(project, tmp_path):
    code = """
        import helpers
        here = f"{host.data.top}/{host.name}"
        made = files.directory(f"{here}/made", name="Make it")
        helpers.note(here, made)
    """
    helpers = """from pyinfra import host, inventory
from pyinfra.operations import server
def note(here, made):
    words = [host.data.standfast["cluster"], *(one.name for one in inventory.get_group("hosts"))]
    server.shell(f"echo {' '.join(words)} >> {here}/noted", _if=made.did_change)
"""
    cluster = replace(project(code, {"helpers.py": helpers}), without=frozenset({"kafka3"}))
    (tmp_path / "kafka2/made").mkdir()
    expected = [
        ("kafka1", "Make it", "roles/mine/deploy.py:5"),
        ("kafka1", "server.shell", "roles/mine/helpers.py:5"),
    ]
    assert changes(own_roles.run(cluster, HOSTS, dry=True)) == expected
    assert not (tmp_path / "kafka1/made").exists()
    assert changes(own_roles.run(cluster, HOSTS)) == expected
    assert (tmp_path / "kafka1/noted").read_text() == "test kafka1 kafka2 kafka3\n"
    assert changes(own_roles.run(cluster, HOSTS, dry=True)) == []
    assert not (tmp_path / "kafka3/made").exists()


@pytest.mark.parametrize(
    ("code", "dry", "words"),
    [
        ("pass\nif x", True, "SyntaxError"),
        ("pass\nhost.data.unknown", False, "unknown"),
        ("import sys\nsys.exit(0)", False, "SystemExit"),
        ("pass\nserver.shell(f'[ {host.name} != kafka2 ]', name='Try')", False, "Try on kafka2"),
        ("pass\nfiles.template('t.j2', '/nowhere/t')", True, "t.j2 (L2)"),
        ("pass\nfiles.put('missing', '/nowhere/t')", False, "missing"),
    ],
)
def test_a_failure_names_the_file_and_the_line(code, dry, words, project):
    cluster = project(code, {"t.j2": "{{ host.name }}\n{{ nobody }}\n"})
    failure = own_roles.run(cluster, HOSTS, dry).failures["mine"]
    assert failure.startswith("roles/mine/deploy.py:4: ") and words in failure


@pytest.mark.drill
@pytest.mark.parametrize(
    "code",
    ["pass\nwhile True: pass", "import time\ntime.sleep(600)", "pass\nserver.shell('sleep 600')"],
)
def test_an_endless_wait_is_ended_and_names_its_line(code, project):
    failure = own_roles.run(project(code, timeout=5), ["kafka1"]).failures["mine"]
    assert failure.startswith("roles/mine/deploy.py:4: ") and "timeout" in failure


def test_no_secret_is_shown(project, capsys):
    code = """
        print(host.data.token)
        server.shell("true", name=f"Use {host.data.token}")
        server.shell(f"echo {host.data.token} is wrong; false")
    """
    run = own_roles.run(project(code), ["kafka1"], verbose=True)
    said = "".join(capsys.readouterr())
    assert "is wrong" in said and run.changes and run.failures
    assert SECRET not in f"{said}{run}"


def test_neither_a_missing_role_nor_a_dead_machine_stops_the_rest(project, tmp_path):
    cluster = project("files.directory(f'{host.data.top}/{host.name}/made')")
    gone = replace(cluster.roles["mine"], name="gone")
    (tmp_path / "known_hosts").write_text((tmp_path / "known_hosts").read_text().partition("\n")[2])
    run = own_roles.run(replace(cluster, roles={"gone": gone, **cluster.roles}), HOSTS)
    assert "roles/gone/deploy.py" in run.failures["gone"] and "kafka1" in run.failures["mine"]
    assert [one.hosts for one in run.changes] == [("kafka2", "kafka3")]


def test_verify_runs_a_roles_check_on_its_machines_with_its_vars(project, tmp_path):
    """In a process of its own: Standfast's package `roles` must not get in the way."""
    check = f"def test_mine(host, role_vars):\n    assert role_vars['top'] != '{tmp_path}'\n"
    project("", {"test_mine.py": check})
    (tmp_path / "roles/mine").rename(tmp_path / "roles/kafka")
    text = project.inventory.read_text()
    project.inventory.write_text(
        text.replace("  mine:\n", "  gone: {}\n  kafka:\n    machines: [kafka2]\n")
    )
    done = subprocess.run(
        [sys.executable, "-P", "-m", "standfastctl", "verify", "--json", "-k", "test_mine"],
        env=os.environ | {"INVENTORY": str(project.inventory), "STANDFAST_PROJECT": str(tmp_path)},
        cwd=tmp_path, capture_output=True, text=True, timeout=100,
    )  # fmt: skip
    (result,) = json.loads(done.stdout)
    assert (done.returncode, result["machine"], result["outcome"]) == (1, "kafka2", "failed")
    assert "roles/kafka/test_mine.py:2" in result["text"] and "roles/gone" in done.stderr
