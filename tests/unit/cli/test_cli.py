"""The command line: help, completion, and which inventory and project a command gets."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from click.shell_completion import ShellComplete

from standfastctl import __version__, cli, paths, project
from standfastctl.cli.frame import COMMANDS, Group
from standfastctl.connect import allow, inventory
from standfastctl.reference import commands_page
from standfastctl.tasks.plan import plan
from standfastctl.tasks.status import status

PLAN = plan.main
VARIABLES = ("INVENTORY", "STANDFAST_PROJECT", "WITHOUT", "ALLOW")


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """Run a command line as installed, in an empty folder. Returns the exit code and the output.
    `plan` and `status` only print what they were given.
    """

    def given(**_):
        print(*(os.environ.get(name, "-") for name in VARIABLES[:3]), paths.PROJECT)
        return 0

    def run(line):
        monkeypatch.setattr(sys, "argv", ["standfastctl", *line.split()])
        code = 0
        try:
            cli.main()
        except SystemExit as end:
            code = end.code
        return code, "".join(capsys.readouterr())

    monkeypatch.setattr(os, "environ", {k: v for k, v in os.environ.items() if k not in VARIABLES})
    monkeypatch.setattr(paths, "INSTALLED", True)
    monkeypatch.setattr(paths, "PROJECT", paths.PROJECT)
    monkeypatch.setattr(plan, "main", given)
    monkeypatch.setattr(status, "main", given)
    monkeypatch.chdir(tmp_path)
    return run


def touch(folder, *names):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()


def test_the_only_inventory_is_found_from_a_subfolder(run, tmp_path, monkeypatch):
    touch(tmp_path, "inventory/a.yml", "inventory/a.example.yml", "inventory/checks/x.py")
    monkeypatch.chdir(tmp_path / "inventory/checks")
    assert run("plan") == (0, f"{tmp_path}/inventory/a.yml {tmp_path} - {tmp_path}\n")


@pytest.mark.parametrize("line", ["--inventory x/inventory/y/../b.yml plan", "plan --inventory={}"])
def test_the_option_wins_over_the_variable_and_names_the_project(line, run, tmp_path):
    os.environ["INVENTORY"] = "other.yml"
    named, folder = tmp_path / "x/inventory/b.yml", tmp_path / "x"
    code, said = run(line.format(named))
    given, reminder = said.splitlines()
    assert (code, given) == (0, f"{named} {folder} - {folder}")
    assert reminder.startswith("standfast: add --inventory="), "a pasted hint would hit other.yml"


def test_an_inventory_elsewhere_has_its_own_folder_as_the_project(run, tmp_path):
    os.environ["INVENTORY"] = "x/b.yml"
    assert run("plan")[1].split()[:2] == [f"{tmp_path}/x/b.yml", f"{tmp_path}/x"]


def test_no_inventory_and_several_are_wrong_usage(run, tmp_path):
    assert run("plan")[0] == 1, "2 would say that there are changes"
    code, said = run("status")
    assert code == 2 and "standfastctl init DIR" in said
    touch(tmp_path, "inventory/lab.yml", "inventory/b.yaml")
    code, said = run("status")
    assert code == 2 and "--inventory lab\n" in said and "--inventory b\n" in said
    touch(tmp_path, "deploy.py")  # a checkout
    assert run("plan")[1].startswith(f"{tmp_path}/inventory/lab.yml ")


def test_an_environment_has_a_short_name_and_a_shared_file_is_none(run, tmp_path, monkeypatch):
    folder = tmp_path / "inventory"
    touch(tmp_path, "inventory/checks/x.py", "inventory/checks/staging/x")
    (folder / "shared.yml").write_text("topics: {name: {partitions: 1}}")
    (folder / "staging.yml").write_text("{extends: shared.yml, name: staging}")
    monkeypatch.chdir(folder / "checks")
    assert run("plan")[1].startswith(f"{folder}/staging.yml {tmp_path} "), "the only one"
    del os.environ["INVENTORY"]
    (folder / "production.yaml").write_text("extends: shared.yml\n")  # its name was forgotten
    for line in ("", "--inventory shared", "--inventory ../shared.yml", "--inventory stagign"):
        code, said = run(f"status {line}")
        assert code == 2 and said.split()[-4:] == [
            "production",
            "standfast:",
            "--inventory",
            "staging",
        ]
    assert run("plan --inventory staging")[1].startswith(f"{folder}/staging.yml {tmp_path} ")
    os.environ["INVENTORY"] = "production"
    assert run("plan")[1].startswith(f"{folder}/production.yaml {tmp_path} ")


@pytest.mark.parametrize("text", ["name: production", "name: [", '{"name": "production"}'])
def test_an_environment_that_is_extended_still_counts(text, run, tmp_path):
    touch(tmp_path, "inventory/production.yml")
    (tmp_path / "inventory/production.yml").write_text(text)
    (tmp_path / "inventory/staging.yml").write_text("extends: production.yml\nname: staging")
    assert run("status")[0] == 2


def test_without_reaches_only_the_commands_that_have_it(run):
    assert run("plan --inventory=a.yml --without=kafka2")[1].split()[2] == "kafka2"
    assert run("status")[1].split()[2] == "-"


def test_a_hint_names_the_inventory_only_if_it_is_not_the_default(run, tmp_path):
    touch(tmp_path, "inventory/a.yml")
    run("plan --without=kafka2")
    assert allow.command(["peer:x"]) == "standfastctl deploy --without=kafka2 --allow=peer:x"
    touch(tmp_path, "inventory/b.yml")
    assert project.command("roll").startswith("standfastctl roll --inventory=a ")
    assert allow.command(["peer:x"], "standfastctl add k").startswith("INVENTORY=a ")


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("plan --inventory", "requires an argument"),
        ("--inventory --json plan", "Give --inventory once"),
        ("--inventory=a plan --inventory=b", "Give --inventory once"),
        ("-H kafka1 roll", "No such option"),
        ("roll -yd", "No such option"),
        ("roll -- --only=kafka1", "extra argument"),
        ("plan status", "extra argument"),
        ("help staus", "Did you mean 'status'?"),
        ("completion csh", "'bash', 'zsh', 'fish'"),
        ("roll --wait=0", "--wait"),
        ("refill --rate=nan", "--rate"),
        ("roll --only --yes", "--yes is an option"),
        ("roll --only=, --yes", "'--only': it is empty"),
        ("renew --identity=", "'--identity': it is empty"),
        ("backup --recipient=", "'--recipient': it is empty"),
        ("replace ,", "'HOST': it is empty"),
    ],
)
def test_wrong_usage_gets_one_line_and_the_next_step(line, says, run):
    code, said = run(line)
    assert (code, said.count("\n")) == (2, 2) and says in said and said.endswith(" --help\n")


def test_the_overview_has_each_command_under_its_group(run):
    code, said = run("")
    assert code == 0 and run("--help") == run("help") == run("-h") == (0, said)
    for group in Group:
        lines = said.partition(f"\n{group}:\n")[2].partition("\n\n")[0].splitlines()
        assert [line.split()[0] for line in lines if line[2] != " "] == [
            name for name, command in COMMANDS.items() if command.group is group
        ]
    assert run("--version") == (0, f"standfastctl {__version__}\n")


@pytest.mark.parametrize("line", ["help reboot", "reboot --help", "reboot -h", "reboot all --help"])
def test_help_is_never_taken_for_a_host(line, run):
    code, said = run(line)
    assert code == 0 and said.startswith("Usage: standfastctl reboot [OPTIONS] HOST")
    assert "  --wait SECONDS" in said and "Exit codes:" in said


def test_the_help_shows_only_letters_that_were_chosen():
    assert set(re.findall(r"`(-\w\b[^`]*)`", commands_page.text())) == {
        "-y, --yes",
        "-v, --verbose",
        "-k WORDS",
    }


def test_the_command_line_loads_nothing_that_binds_the_project_or_is_slow():
    program = "import sys, standfastctl.cli; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    binding = [
        name
        for name in loaded
        if name.startswith("standfastctl.")
        and getattr(sys.modules.get(name), "PROJECT", None) is paths.PROJECT
    ]
    assert binding == ["standfastctl.paths"]
    assert not {"paramiko", "pydantic", "jinja2", "pyinfra", "rich", "confluent_kafka"} & set(
        loaded
    )


@pytest.mark.parametrize(
    ("typed", "offered"),
    [("--inventory a.yml rol", "roll"), ("refill --de", "--dead-letters"), ("completion z", "zsh"),
     ("plan --inventory ./", "file"), ("plan --inventory lab-t", "lab-three"),
     ("restore ", "file"), ("backup --to ", "file")],
)  # fmt: skip
def test_completion_offers_commands_options_and_files(typed, offered):
    *words, last = typed.split(" ")
    (item,) = ShellComplete(cli.root, {}, "standfastctl", "").get_completions(words, last)
    assert offered in (item.value, item.type)


@pytest.mark.skipif(not shutil.which("bash"), reason="needs bash")
def test_bash_completes_an_option():
    script = """source <(standfastctl completion bash); COMP_WORDS=(standfastctl roll --on)
    COMP_CWORD=2; _standfastctl_completion standfastctl; echo "${COMPREPLY[@]}" """
    path = {"PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    assert subprocess.check_output(["bash", "-c", script], env=os.environ | path) == b"--only\n"


@pytest.mark.parametrize("text", ["", "name: [", "name: a\nhosts: 3\n", None])
def test_plan_never_calls_an_invalid_inventory_a_change(text, run, tmp_path, monkeypatch):
    monkeypatch.setattr(plan, "main", PLAN)
    for name in ("cluster", "begin"):
        monkeypatch.setattr(inventory, name, getattr(inventory, name).__wrapped__)
    monkeypatch.setattr("standfastctl.connect.begin", inventory.begin)
    monkeypatch.setattr(inventory.quick, "start", lambda: None)
    if text is not None:
        (tmp_path / "a.yml").write_text(text)
    code, said = run("plan --inventory=a.yml")
    assert (code, "a.yml" in said) == (1, True)
