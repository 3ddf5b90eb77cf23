"""New rules go again by themselves: by the very commands, in a real kernel; systemd is made up."""

from __future__ import annotations

import subprocess
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest
from pyinfra.api.exceptions import DeployError

import roles
from roles import firewall
from roles.firewall import operations
from roles.firewall.facts import CameFrom
from roles.firewall.operations import is_kept, keeping, loading
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import Firewall
from standfastctl.cluster.observed.seen import FirewallSeen
from tests.unit.network_base import alone
from tests.unit.verify_base import lab, machine, set_seen

WANTED = FileSet("firewall", None, "root", {"firewall.nft": "x"})
TABLE = "table inet standfast"
LIST = f"nft list {TABLE} 2>/dev/null | grep -o 'dport [0-9]*' || echo none"


@pytest.fixture
def shell(tmp_path: Path) -> SimpleNamespace:
    """`load(port)`: the commands that load rules which let in that port; `back`: what the timer
    does; `keep`: what keeps them. `printed(lines)`: what they print, run in an empty network.
    """
    tools = tmp_path / "bin"
    tools.mkdir()
    # Of systemd-run's arguments the last is what the timer is for.
    made_up = {
        "systemctl": "",
        "systemd-run": f'for last; do :; done; echo "$last" > {tmp_path}/back',
    }
    for name, does in made_up.items():
        (tools / name).write_text(f"#!/bin/sh\n{does}\n")
        (tools / name).chmod(0o755)

    def moved(text: str) -> str:
        return text.replace("/run/standfast", f"{tmp_path}/run").replace(
            "/etc/", f"{tmp_path}/etc/"
        )

    def load(port: int) -> str:
        path = tmp_path / f"{port}.nft"
        chain = f"chain input {{ type filter hook input priority 0; tcp dport {port} accept; }}"
        path.write_text(f"{TABLE}\ndelete {TABLE}\n{TABLE} {{ {chain}; }}\n")
        return moved("\n".join(loading(str(path))))

    def printed(*lines: str) -> list[str]:
        script = "\n".join(("set -e", f"PATH={tools}:$PATH", *lines))
        return alone("sh", "-c", script).split("\n")[:-1]

    (tmp_path / "etc/standfast/firewall").mkdir(parents=True)
    return SimpleNamespace(
        load=load, printed=printed, back=f"sh {tmp_path}/back", keep=moved(keeping(WANTED, None))
    )


def test_the_old_rules_come_back_where_nobody_keeps_the_new_ones(shell: SimpleNamespace) -> None:
    old = f"nft '{TABLE} {{ chain input {{ tcp dport 1 accept; }}; }}'"
    assert shell.printed(old, shell.load(2), LIST, shell.back, LIST) == ["dport 2", "dport 1"]


def test_where_there_were_none_none_are_left(shell: SimpleNamespace) -> None:
    assert shell.printed(shell.load(2), LIST, shell.back, LIST) == ["dport 2", "none"]


def test_a_deploy_that_was_cut_short_leaves_no_rules_to_come_back_to(
    shell: SimpleNamespace,
) -> None:
    found = shell.printed(shell.load(2), shell.load(3), LIST, shell.back, LIST)
    assert found == ["dport 3", "none"]


def test_what_was_kept_does_not_go_again(shell: SimpleNamespace) -> None:
    found = shell.printed(shell.load(2), shell.keep, f"{shell.back} 2>/dev/null || true", LIST)
    assert found == ["dport 2"]


def test_what_is_gone_already_is_not_kept(shell: SimpleNamespace) -> None:
    found = shell.printed(shell.load(2), shell.back, f"{shell.keep} 2>&1 || echo refused")
    assert "so they were rolled back: deploy again" in found[0]
    assert found[1:] == ["refused"]


@pytest.mark.parametrize(
    ("here", "kept"),
    [
        (FirewallSeen("rules", "rules", True), True),
        (FirewallSeen("rules", "", True), True),  # what it means could not be tried there
        (FirewallSeen("", "rules", True), False),  # somebody flushed them
        (FirewallSeen("others", "rules", True), False),
        (FirewallSeen("rules", "rules", False), False),  # a boot would not load them
        (None, False),
    ],
)
def test_a_deploy_without_changes_touches_no_rule(here: FirewallSeen | None, kept: bool) -> None:
    seen = replace(machine(), firewall=here, sets={"firewall": set_seen(WANTED)})
    assert is_kept(WANTED, seen) is kept
    assert not is_kept(replace(WANTED, files={"firewall.nft": "y"}), seen)
    assert not is_kept(WANTED, None)


# --- a controller that would lock itself out ---


def refuse(monkeypatch: pytest.MonkeyPatch, said: str) -> None:
    walled = replace(lab(), firewall=Firewall(controllers=("10.0.9.0/24",)))
    host = SimpleNamespace(name="kafka1", get_fact=lambda fact, _sudo: fact().process([said]))
    monkeypatch.setattr(firewall, "cluster", lambda: walled)
    monkeypatch.setattr(firewall, "host", host)
    monkeypatch.setattr(firewall, "read", lambda _: None)
    monkeypatch.setattr(roles, "rendered", lambda: {"firewall": WANTED})
    firewall.refuse()


@pytest.mark.parametrize(
    "said", ["10.0.9.4 5 10.0.0.11 22", "::ffff:10.0.9.4 5 ::ffff:10.0.0.11 22"]
)
def test_a_declared_controller_may_deploy(monkeypatch: pytest.MonkeyPatch, said: str) -> None:
    refuse(monkeypatch, said)


@pytest.mark.parametrize("said", ["10.0.8.4 5 10.0.0.11 22", "10.0.9.4 5 10.0.0.11 2222"])
def test_one_that_would_lock_itself_out_is_refused(
    monkeypatch: pytest.MonkeyPatch, said: str
) -> None:
    address, port = said.split()[0], said.split()[3]
    with pytest.raises(DeployError, match=f"connects to kafka1 from {address} on port {port}"):
        refuse(monkeypatch, said)


def test_a_machine_says_whom_it_takes_this_controller_for() -> None:
    command = CameFrom().command()
    there = {"SSH_CONNECTION": "fe80::1%eth0 50000 fe80::2%eth0 2222"}
    done = subprocess.run(["sh", "-c", command], env=there, capture_output=True, text=True)
    assert CameFrom().process(done.stdout.splitlines()) == ("fe80::1", 2222)


def test_a_busy_machine_has_the_whole_trial_to_confirm(monkeypatch: pytest.MonkeyPatch) -> None:
    given = []
    monkeypatch.setattr(operations.connect, "cluster", lambda: None)
    monkeypatch.setattr(operations.connect, "anew", lambda *asked: given.append(asked[-1]))
    assert operations._keep(None, SimpleNamespace(name="kafka1"), "true")
    assert f"--on-active={given[0]} " in "".join(loading("rules"))
