"""How a machine is taken down, and watched until it is back."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from standfastctl import connect
from standfastctl.cluster.maintenance import commands
from standfastctl.cluster.maintenance.needs import needs as read
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.roll.due import MACHINE, Due
from standfastctl.cluster.system.system import System
from standfastctl.tasks.lock import Lock
from standfastctl.tasks.maintenance import machines, needs
from standfastctl.tasks.maintenance.machines import Taker
from standfastctl.tasks.roll.journal import Journal
from standfastctl.tasks.roll.roll import Roll
from standfastctl.tasks.roll.screen import View
from standfastctl.tasks.roll.step import Stepper, Stopped, Unwell
from tests.unit import snapshots_base as captured
from tests.unit import verify_base

LAB = verify_base.lab()
STEP = Due("kafka1", MACHINE, "", "reboot", "", None)


@pytest.fixture(autouse=True)
def at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(machines, "EVERY", 0.0)
    monkeypatch.setattr(Stepper, "look_at", lambda *_: captured.seen("healthy"))


def taker(wait: float = 60.0) -> Taker:
    return Taker(LAB, {}, wait, Journal(LAB), View({}))


def boots(monkeypatch: pytest.MonkeyPatch, *answers: str) -> list[str]:
    """Let kafka1 say these ids of its boot, the last for ever; returns what is run there."""
    ids: Iterator[str] = iter(answers)
    last = [answers[0]]
    ran: list[str] = []

    def run(_: Cluster, __: str, command: str, seconds: float) -> str:
        if "boot_id" not in command:
            ran.append(command)
            raise OSError("the connection went with the machine")
        last[0] = next(ids, last[0])
        if not last[0]:
            raise OSError("kafka1: unreachable over SSH")
        return f"{last[0]}\n"

    monkeypatch.setattr(connect, "run", run)
    return ran


def test_a_machine_is_back_when_it_is_in_another_boot(monkeypatch: pytest.MonkeyPatch) -> None:
    """One that still answers while its broker hands over is not."""
    ran = boots(monkeypatch, "a", "a", "a", "", "", "b")
    taker().reboot(STEP)
    assert ran == [commands.REBOOT]


@pytest.mark.parametrize(("now", "why"), [("", "did not come back"), ("a", "did not go down")])
def test_a_machine_that_does_not_boot_stops_all(
    now: str, why: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    boots(monkeypatch, "a", now)
    with pytest.raises(Stopped, match=f"kafka1 {why} within 0 s: check its console"):
        taker(0.0).reboot(STEP)


def test_a_machine_that_does_not_say_how_it_is_is_left_alone(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    ran = boots(monkeypatch, "")
    with pytest.raises(Stopped, match="was left alone"):
        taker().reboot(STEP)
    assert ran == []


def test_after_its_boot_each_of_its_services_must_be_well_with_the_set_that_it_had(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    settled: list[Due] = []
    monkeypatch.setattr(Stepper, "settle", lambda _, step: settled.append(step))
    going = taker()
    going.was = captured.seen("healthy").machines["kafka1"]
    going.settle(STEP)
    assert [step.service for step in settled] == list(LAB.units("kafka1"))
    assert all(s.fingerprint == going.was.sets[s.service].current for s in settled)

    def ill(_: Stepper, step: Due) -> None:
        raise Unwell(f"{step.name} was not well within 9 s")

    monkeypatch.setattr(Stepper, "settle", ill)
    with pytest.raises(Stopped, match="kafka1 was booted, and zookeeper on kafka1 was not") as stop:
        going.settle(STEP)
    assert not isinstance(stop.value, Unwell), "there is nothing to put back"


def test_packages_that_cannot_be_installed_stop_all(monkeypatch: pytest.MonkeyPatch) -> None:
    def run(*_: object, **__: object) -> str:
        raise OSError("kafka1: dpkg: error processing package")

    monkeypatch.setattr(connect, "run", run)
    with pytest.raises(Stopped, match="packages on kafka1: kafka1: dpkg: error"):
        taker().begin(replace(STEP, service="packages", kind="install"))


# --- machines without apt ---


@pytest.fixture
def mixed(monkeypatch: pytest.MonkeyPatch) -> list[tuple[str, str]]:
    """kafka2 runs Rocky Linux, the others Debian with no upgrade. Gives what is run, and where."""
    debian = System(id="debian", codename="bookworm", tools=frozenset({"apt-get"}))
    rocky = System(id="rocky", like=("rhel",), name="Rocky Linux 9.4")
    kernel = {"runs": "6", "newest": "", "rebuilt": ""}
    answer = {"boot": "a", "up": 9, "kernel": kernel, "asked": 0, "replaced": {}, "upgrades": []}
    ran: list[tuple[str, str]] = []

    def run(_: Cluster, name: str, command: str, seconds: float) -> str:
        ran.append((name, command))
        return json.dumps(answer)

    monkeypatch.setattr(machines, "system", lambda _, name: rocky if name == "kafka2" else debian)
    monkeypatch.setattr(connect, "run", run)
    monkeypatch.setattr(Roll, "look", lambda _: captured.seen("healthy"))
    return ran


def test_patch_says_what_to_do_instead_on_a_machine_without_apt(
    mixed: list[tuple[str, str]], capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as end:
        machines.Patches(LAB, {}, "kafka2", 60, Lock(LAB, (), "a test")).run(yes=True)
    assert (end.value.code, mixed) == (2, [])
    said = capsys.readouterr().err
    assert "not for kafka2 (Rocky Linux 9.4)" in said
    assert "`dnf upgrade` there, then `standfastctl reboot kafka2`" in said


def test_patch_all_leaves_out_a_machine_without_apt_and_does_not_call_it_patched(
    mixed: list[tuple[str, str]], capsys: pytest.CaptureFixture[str]
) -> None:
    assert machines.Patches(LAB, {}, "all", 60, Lock(LAB, (), "a test")).run(yes=True) == 0
    assert {name for name, _ in mixed} == set(LAB.present) - {"kafka2"}
    said = capsys.readouterr().out
    assert "nothing to patch: on kafka1, kafka3," in said and "not patched: kafka2" in said


# --- on the machine ---


def test_a_file_that_was_replaced_under_a_process_is_found(tmp_path: Path) -> None:
    maps = (
        "7f00-7f01 r-xp 00000000 08:01 77   /usr/lib/x86_64-linux-gnu/libssl.so.3 (deleted)\n"
        "7f01-7f02 r-xp 00000000 08:01 78   /usr/lib/x86_64-linux-gnu/libz.so.1\n"
        "7f02-7f03 rw-s 00000000 00:01 79   /dev/zero (deleted)\n"
        "7f03-7f04 rw-s 00000000 00:01 80   /tmp/hsperfdata_kafka/1 (deleted)\n"
    )
    assert needs.replaced(maps, "") == ["/usr/lib/x86_64-linux-gnu/libssl.so.3"]


def test_a_process_that_runs_another_java_than_a_start_would_take_is_found() -> None:
    old, new = (f"/usr/lib/jvm/java-{n}-openjdk-amd64/bin/java" for n in (17, 21))
    maps = f"7f00-7f01 r-xp 00000000 08:01 77   {old}\n"
    assert needs.replaced(maps, new) == [old]
    assert needs.replaced(maps, old) == needs.replaced(maps, "") == []


def test_the_java_that_a_start_would_take_is_where_the_units_link_leads_now(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    old, new, link = tmp_path / "17/bin/java", tmp_path / "21/bin/java", tmp_path / "java"
    old.parent.mkdir(parents=True)
    shutil.copy("/bin/cat", old)
    link.symlink_to(old)
    with subprocess.Popen([link], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as java:
        assert java.stdin and java.stdout and java.stdin.write(b".") and java.stdout.read(1)
        monkeypatch.setattr(needs, "said", lambda *_: str(java.pid))
        assert needs.process("kafka.service") == []
        link.unlink()
        link.symlink_to(new)
        assert needs.process("kafka.service") == [str(old)]


def test_a_consumer_that_started_before_its_certificate_was_renewed_is_found(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    own, started = tmp_path / "collector/identity.pem", tmp_path / "run/collector/fingerprint"
    for path in (own, started):
        path.parent.mkdir(parents=True)
        path.touch()
    monkeypatch.setattr(needs, "RUN", tmp_path / "run")
    environment = f"LANG=C\0STANDFAST_IDENTITY={own.parent}\0"
    os.utime(own, (0, 0))
    assert needs.renewed(environment) == []
    os.utime(started, (-9, -9))
    assert needs.renewed(environment) == [str(own)]
    assert needs.renewed("LANG=C\0") == []
    own.unlink()
    assert needs.renewed(environment) == [], "nothing else that it uses would be seen"


def test_a_kernel_counts_as_rebuilt_only_where_it_names_its_packages_version() -> None:
    debian = "#1 SMP PREEMPT_DYNAMIC Debian 6.1.119-1 (2024-11-22)"
    assert (needs.rebuilt("6.1.119-1", debian), needs.rebuilt("", debian)) == ("", "")
    assert needs.rebuilt("6.1.123-1", debian) == "6.1.123-1"
    assert needs.rebuilt("6.8.0-63.66", "#66-Ubuntu SMP PREEMPT_DYNAMIC Fri Jun 13 2025") == ""


def test_what_a_machine_prints_can_be_read() -> None:
    script = Path(needs.__file__).read_text()
    done = subprocess.run(
        [sys.executable, "-c", script, "kafka.service"],
        capture_output=True, text=True, check=True, env={"PATH": os.environ["PATH"]},
    )  # fmt: skip
    assert read(json.loads(done.stdout)).boot


def test_an_apt_that_fails_is_not_taken_for_one_without_upgrades(tmp_path: Path) -> None:
    (apt := tmp_path / "apt-get").write_text("#!/bin/sh\nexit 100\n")
    apt.chmod(0o755)
    done = subprocess.run(
        [sys.executable, needs.__file__, "--packages"],
        capture_output=True, text=True, env={"PATH": f"{tmp_path}:{os.environ['PATH']}"},
    )  # fmt: skip
    assert (done.returncode, "apt does not say what is new" in done.stderr) == (1, True)


def test_a_machine_that_does_not_say_what_it_needs_is_not_called_done(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(Roll, "look", lambda _: captured.seen("healthy"))
    monkeypatch.setattr(machines, "look", lambda *_: {"kafka1": OSError("no answer")})
    assert machines.Reboots(LAB, {}, "kafka1", 60, Lock(LAB, (), "a test")).run(yes=True) == 1
    assert "pending changes on kafka1 are unknown" in capsys.readouterr().out
