"""The inventory's hooks around the steps of a roll, on the fake cluster. The hooks really run."""

import os
import shlex
import signal
from dataclasses import replace

import pytest

from standfastctl import paths
from standfastctl.cluster.model import Hooks
from standfastctl.tasks.roll import hooks
from tests.unit import inventory_base

RESTART = "systemctl restart"
NOTE = 'echo "$0 $STANDFAST_HOST $STANDFAST_RESULT" >> noted; '


@pytest.fixture
def hooked(fake):
    """Give the cluster hooks with this shell code, and return what reads their notes."""

    def hooked(before="", after="", timeout=3600):
        commands = (("sh", "-c", NOTE + code, when) for code, when in ((before, "<"), (after, ">")))
        fake.cluster = replace(fake.cluster, hooks=Hooks(*commands, timeout))
        (noted := paths.PROJECT / "noted").write_text("")
        return lambda: [line.strip() for line in noted.read_text().splitlines()]

    fake.outdate("probe", "kafka1", "kafka2")
    return hooked


def test_they_surround_each_step_and_no_dry_run(fake, hooked):
    noted = hooked(before="env | grep ^STANDFAST_ > variables; echo silenced")
    assert "before each step: sh" in fake.run("roll --dry").out and noted() == []
    during = []
    fake.on(RESTART, lambda *_: during.append(noted()[-1]) or "")
    done = fake.run("roll --yes")
    assert done.code == 0 and "silenced" in done.out
    assert noted() == ["< kafka1", "> kafka1 ok", "< kafka2", "> kafka2 ok"]
    assert during == ["< kafka1", "< kafka2"]
    assert set((paths.PROJECT / "variables").read_text().split()) >= {
        "STANDFAST_CLUSTER=lab", "STANDFAST_COMMAND=roll", "STANDFAST_HOST=kafka2",
        "STANDFAST_ADDRESS=198.18.0.12", "STANDFAST_SERVICE=probe", "STANDFAST_ACTION=restart",
    }  # fmt: skip


def test_one_that_fails_before_a_step_stops_the_roll_there_and_can_be_skipped(fake, hooked):
    noted = hooked(before='[ "$STANDFAST_HOST" = kafka1 ]')
    done = fake.run("roll --yes --only probe")
    assert (done.code, fake.got(RESTART)) == (1, ["kafka1"])
    assert noted()[2:] == ["< kafka2", "> kafka2 failed"]
    variable, _, *words = shlex.split(done.next.rpartition(": ")[2])
    assert words == ["roll", "--only=probe"]
    os.environ.update([variable.split("=")])
    assert fake.run(f"{shlex.join(words)} --yes").code == 0
    assert fake.got(RESTART) == ["kafka1", "kafka2"] and len(noted()) == 4


@pytest.mark.parametrize(("when", "mode"), [("after", 0o644), ("before", 0o755)])
def test_no_step_is_taken_with_a_hook_that_cannot_be_run(when, mode, fake, hooked):
    (script := paths.PROJECT / "pager.sh").write_text("#!/no/such/shell\n")
    script.chmod(mode)
    fake.cluster = replace(fake.cluster, hooks=Hooks(**{when: ("./pager.sh",)}))
    done = fake.run("roll --yes")
    assert (done.code, fake.got(RESTART)) == (1, [])
    assert "./pager.sh" in done.err and "SKIP_HOOKS=1" in done.next


def test_a_hook_that_hangs_is_ended_with_all_that_it_started(tmp_path):
    os.mkfifo(pipe := tmp_path / "pipe")
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    why, _ = hooks._execute(("sh", "-c", f"sleep 600 > {pipe} & wait"), dict(os.environ), 1)
    os.set_blocking(reader, True)
    assert "hooks.timeout" in why and os.read(reader, 1) == b""  # no writer is left
    os.close(reader)


def test_the_gate_is_checked_again_after_the_hook(fake, hooked):
    fake.outdate("kafka")
    noted, execute = hooked(), hooks._execute

    def meanwhile(*given):
        fake.state("machine-dead")
        fake.outdate("kafka")
        return execute(*given)

    fake.patch(hooks, "_execute", meanwhile)
    done = fake.run("roll --yes --only kafka")
    assert (done.code, fake.got(RESTART)) == (1, [])
    assert [line.split()[::2] for line in noted()] == [["<"], [">", "failed"]]


def test_the_after_hook_runs_when_the_step_fails_and_does_not_hide_why(fake, hooked):
    noted = hooked(after="exit 3")
    fake.broken = fake.outdate("probe", "kafka1")
    done = fake.run("roll --yes --wait 20")
    assert noted() == ["< kafka1", "> kafka1 failed"]
    assert done.code == 1 and "rolled back" in done.err and "exited with 3" in done.out


def test_the_after_hook_runs_when_the_step_is_interrupted(fake, hooked):
    noted = hooked()
    fake.on(RESTART, KeyboardInterrupt())
    assert fake.run("roll --yes").code == 130
    assert noted() == ["< kafka1", "> kafka1 interrupted"]


@pytest.mark.parametrize("name", ["INT", "TERM", "HUP"])
def test_after_a_signal_during_the_hook_no_step_is_taken(name, fake, hooked):
    noted, before = (
        hooked(before=f"kill -{name} $PPID"),
        signal.signal(signal.SIGHUP, signal.SIG_DFL),
    )
    assert (fake.run("roll --yes").code, fake.got(RESTART)) == (130, [])
    assert noted() == ["< kafka1", "> kafka1 interrupted"]
    signal.signal(signal.SIGHUP, before)


def test_a_failed_after_hook_silences_no_further_machine_and_says_how_to_repeat_it(fake, hooked):
    hooked(after="exit 1")
    done = fake.run("roll --yes")
    assert (done.code, fake.got(RESTART)) == (1, ["kafka1"]) and "1 done" in done.err
    assert "STANDFAST_HOST=kafka1" in done.out and "STANDFAST_RESULT=ok sh" in done.out


def test_the_inventory_takes_commands_as_lists(tmp_path):
    found = inventory_base.loaded(tmp_path, "hooks: {after: [hooks/missing.sh], timeout: 2m}").hooks
    assert found == Hooks(after=("hooks/missing.sh",), timeout=120)
    (problem,) = inventory_base.problems(tmp_path, "hooks: {before: silence.sh kafka1}")
    assert problem.startswith("hooks.before: must be a list")
