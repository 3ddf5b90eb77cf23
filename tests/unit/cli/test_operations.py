"""Every command that changes machines locks, journals, previews and resumes alike.

Each runs from its command line to its plan, which is one step here; its own tests have its steps.
"""

import os
import pickle
import shlex
import sys
from dataclasses import replace

import pytest

from standfastctl.cli.frame import COMMANDS
from standfastctl.cluster.inventory.load import load
from standfastctl.connect import ROOT, authority
from standfastctl.errors import RemoteError
from standfastctl.tasks import runner
from standfastctl.tasks.migration import migrate
from standfastctl.tasks.offsite import restore
from standfastctl.tasks.recovery import ensemble
from standfastctl.tasks.secure import secure
from tests.unit import migration_base

# These change no machine of an inventory.
OTHERS = """init try bundle demo completion preflight verify status plan audit records timeline logs
inventory
topics page test-alarm scrape-config support certs backup"""
LINES = [
    "roll --only kafka1 --wait 900 --without app1",
    "move-consumer archive --skip trades/5:6787",
    "consumer pause archive --without kafka3",
    "consumer resume archive",
    "consumer rollback archive --to 0123abcd --wait 900",
    "consumer rollback archive --undo",
    "release old --topic trades",
    "delete-topic old --discard --wait 900",
    "reboot all --without app1",
    "patch kafka1",
    "add kafka1 --rate 2MB",
    "remove kafka3 --clean",
    "destroy --data --discard --authority --confirm lab --without app1",
    "replace kafka1,kafka2 --off --rate 2MB",
    "move-voter --wait 900",
    "prune --without app1",
    "prune --records trades --unread",
    "renew --identity kafka",
    "identity feed --pkcs12",
    "authority --retire",
    "adopt --back --rate 2MB --accept-differences",
    "secure --close",
    "migrate --recipient 'Operations <ops@example.com>' --accept-differences",
    "refill --collector archive --rate 0.5",
    "refill --dead-letters",
    "refill --dead-letters --dismiss",
    "refill --topic trades --since 2026-01-02T03:04 --into topic:copies",
    "restore none --without witness1",
    "offsite --release",
    "restore-site file:///copy key.txt --discard",
    "last-stand kafka1 --off kafka2,kafka3",
    "rejoin kafka2 --discard",
    "rescue --gone kafka2",
    "salvage --send all",
]


def parsed(line):
    name, *words = shlex.split(line)
    return name, COMMANDS[name].make_context(name, words).params


@pytest.fixture
def taken(fake, tmp_path):
    """For each step that was taken: its operation, and the machines that were locked. It fails."""
    found, run = [], runner.run

    def with_one_step(name, operation, **given):
        def take():
            found.append((operation, set(fake.holders)))
            raise RemoteError("it broke")

        operation.plan = lambda _: runner.Plan([runner.Step("change", take)], ["shown"])
        return run(name, operation, **given)

    security = replace(load(ROOT / "inventory/lab.yml").security, authority=tmp_path / "authority")
    fake.cluster = replace(fake.cluster, security=security)
    authority.operator(fake.cluster)
    fake.patch(runner, "run", with_one_step)
    fake.patch(secure, "load", lambda _: fake.cluster)
    fake.patch(migrate, "load", lambda _: replace(migration_base.inventories()[1], name="lab"))
    fake.patch(restore, "_check_inventory", lambda *_: None)
    fake.patch(ensemble, "_look", lambda *_: ensemble.Sight())
    fake.on("standfast salvage", {"findings": [], "tails": []})
    return found


def test_no_command_is_left_out():
    assert {line.split()[0] for line in LINES} == COMMANDS.keys() - {*OTHERS.split(), "deploy"}


@pytest.mark.parametrize("line", LINES)
def test_it_previews_locks_journals_and_resumes(line, fake, taken):
    dry = fake.run(f"{line} --dry")
    assert (dry.code, "shown\nto do: change" in dry.out) == (0, True), dry.err
    assert (taken, fake.locked, fake.deploys, fake.journal) == ([], [], [], [])

    done = fake.run(f"{line} --yes")
    [(operation, locked)] = taken
    assert bool(locked) != bool(operation.unlocked)  # the reason why it takes no lock
    assert (done.code, fake.holders) == (1, {})
    assert [one["event"].split()[1] for one in fake.journal] == ["began", "step", "stopped"]
    assert parsed(fake.journal[0]["command"].removeprefix("standfastctl ")) == parsed(line)
    if "--into" not in line:  # a replay would begin anew
        again = done.next.removeprefix("run standfastctl ").removesuffix(" to resume")
        assert parsed(again) == parsed(line)


@pytest.mark.parametrize("option", ["--dry", "--yes"])
def test_a_deploy_hands_the_same_to_its_own_process(option, fake):
    """tests/servers/test_deployer.py has that process, which needs gevent."""
    asked = []

    def become(_, words):
        asked.append(pickle.loads(os.read(int(words[-1]), 10_000)))
        sys.exit(0)

    fake.patch(os, "execv", become)
    fake.run(f"deploy {(own := '--allow retention:trades --without app1')} {option}")
    [request] = asked
    assert (request.dry, request.yes, request.locked) == (
        option == "--dry",
        option == "--yes",
        False,
    )
    line = request.command.removeprefix("standfastctl ").replace(" --dry", "")
    assert parsed(line) == parsed(f"deploy {own}")
