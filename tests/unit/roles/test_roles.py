"""What the roles decide, without a host."""

from __future__ import annotations

import base64
import io
import os
import pwd
import runpy
import subprocess
import tarfile
import time
import zipfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from pyinfra import config
from pyinfra.api import Config
from pyinfra.api.command import StringCommand
from pyinfra.connectors.util import make_unix_command
from pyinfra.context import ctx_config

import roles
from roles import Outputs
from roles.archives.operations import commands as unpacking
from roles.consumers import operations
from roles.sets.operations import RELOAD, archive, bring_up, together, unpack
from roles.topics import operations as topics
from roles.topics.facts import TopicDifferences
from roles.zookeeper.facts import Voter, VoterState, may_bootstrap
from standfastctl import connect
from standfastctl.archives import providers
from standfastctl.archives.archive import sha256
from standfastctl.cluster.files.render import Artifact, FileSet
from standfastctl.cluster.observed.seen import MachineSeen, SetSeen
from standfastctl.cluster.system.shell import sh
from tests.unit.verify_base import machine, sets

EMPTY, FULL = VoterState(), VoterState(number=1, has_data=True)
KAFKA = next(s for s in sets("kafka1") if s.service == "kafka")
BASE = next(s for s in sets("kafka1") if s.service == "base")
ENABLE = ["systemctl enable --quiet --no-reload kafka.service", "systemctl daemon-reload"]
WAIT = "wait for every broker"


def test_an_ensemble_begins_empty_only_where_no_voter_holds_data() -> None:
    assert may_bootstrap({"a": EMPTY, "b": EMPTY, "c": EMPTY})
    assert not may_bootstrap({"a": FULL, "b": FULL, "c": EMPTY})
    assert not may_bootstrap({"a": FULL, "b": FULL, "c": FULL})


def test_a_majority_of_wiped_voters_is_refused_and_named() -> None:
    with pytest.raises(ValueError, match="b, c hold no data, a does"):
        may_bootstrap({"a": FULL, "b": EMPTY, "c": EMPTY})


def test_no_ensemble_begins_empty_beside_kafkas_data() -> None:
    """It would know none of its topics."""
    lost = replace(EMPTY, has_kafka=True)
    with pytest.raises(
        ValueError, match=r"has data on a, b: .* standfastctl restore recovers them"
    ):
        may_bootstrap({"a": lost, "b": lost, "c": EMPTY})
    assert not may_bootstrap({"a": replace(FULL, has_kafka=True), "b": FULL, "c": lost})


def test_a_voters_machine_says_what_lies_on_it(tmp_path: Path) -> None:
    """By the very commands, in a folder in place of /var/lib."""

    def state() -> VoterState:
        command = Voter().command().replace("/var/lib", str(tmp_path))
        done = subprocess.run(["sh", "-c", command], capture_output=True, text=True, timeout=20)
        return Voter().process(done.stdout.splitlines())

    assert state() == VoterState()
    home = tmp_path / "zookeeper"
    for name in ("damaged/1/data/version-2", "before-rejoin-2/data/version-2", "data/version-2"):
        (home / name).mkdir(parents=True)
    for name in ("before-rejoin-2", "damaged/1"):
        (home / name / "data/version-2/snapshot.5").touch()
    (tmp_path / "kafka/data").mkdir(parents=True)
    (tmp_path / "kafka/data/meta.properties").touch()
    assert state() == VoterState(has_kafka=True)
    (home / "data/version-2/snapshot.7").touch()
    (home / "data/myid").write_text("3\n")
    assert state() == VoterState(number=3, has_data=True, has_kafka=True)


@pytest.mark.parametrize("whole", [True, False])
def test_an_archive_is_unpacked_whole_and_on_the_disk_or_not_at_all(
    tmp_path: Path, whole: bool
) -> None:
    """By the very commands; `sync` notes whether the archive could be found already."""
    to, upload = tmp_path / "opt/abc", tmp_path / "upload.tar"
    with tarfile.open(upload, "w") as tar:
        tar.add(__file__, "outer/libs/a.jar")
    checksum = sha256(upload)
    if not whole:
        upload.write_bytes(upload.read_bytes()[:-1] + b"x")
    tools = tmp_path / "bin"
    tools.mkdir()
    (tools / "sync").write_text(f"#!/bin/sh\ntest ! -e {to} && touch {tmp_path}/synced\n")
    (tools / "sync").chmod(0o755)
    line = " && ".join(unpacking(Artifact(str(to), strip=1), str(upload), checksum))
    path = {**os.environ, "PATH": f"{tools}:{os.environ['PATH']}"}
    done = subprocess.run(["sh", "-c", line], env=path, capture_output=True, timeout=60)
    assert (done.returncode == 0) is whole
    assert (to / ".whole").exists() is (to / "libs/a.jar").exists() is whole
    assert (tmp_path / "synced").exists() is whole


def test_a_users_tarball_is_unpacked_without_the_config_providers(tmp_path: Path) -> None:
    jar, upload = tmp_path / "clients.jar", tmp_path / "upload.tgz"
    with zipfile.ZipFile(jar, "w") as packed:
        for name in (*providers.ENTRIES, "Other.class"):
            packed.writestr(name, name)
    with tarfile.open(upload, "w:gz") as tar:
        tar.add(jar, "outer/libs/clients.jar")
    artifact = Artifact(str(tmp_path / "opt/abc"), strip=1, without_providers=True)
    steps = [one for one in unpacking(artifact, str(upload), sha256(upload)) if one != "sync"]
    subprocess.run(["sh", "-c", " && ".join(steps)], check=True, timeout=60)
    with zipfile.ZipFile(tmp_path / "opt/abc/libs/clients.jar") as left:
        assert left.namelist() == ["Other.class"]


def test_a_file_may_have_any_name_that_a_file_system_takes(tmp_path: Path) -> None:
    name = f"{'ü' * 126}.py"  # 255 bytes
    wanted = FileSet("c", None, "standfast", {name: "x"})
    subprocess.run(["tar", "-C", tmp_path, "-xf", "-"], input=archive([wanted]), check=True)
    assert (tmp_path / "c" / wanted.fingerprint / name).read_text() == "x"


def test_a_secret_can_be_read_by_its_owner_alone() -> None:
    wanted = FileSet("c", None, "standfast", {"pgpass": "x", "a": "y"}, {}, frozenset({"pgpass"}))
    with tarfile.open(fileobj=io.BytesIO(archive([wanted]))) as tar:
        modes = {member.name.rsplit("/", 1)[-1]: member.mode for member in tar}
    assert modes == {"pgpass": 0o400, "a": 0o644}


def on_a_hardened_machine(command: str, **more: Any) -> None:
    """Run what a deploy or a roll would, after a log-in with the umask 027."""
    subprocess.run(["sh", "-ec", f"umask 027\n{command}"], check=True, timeout=60, **more)


def test_what_a_deploy_and_a_roll_make_is_there_for_others_whatever_the_umask(
    tmp_path: Path,
) -> None:
    """A set is staged by the very commands, in a folder in place of /etc/standfast."""
    with ctx_config.use(Config()):
        runpy.run_path(str(connect.ROOT / "config.py"))
        shell = config.SHELL
    me = pwd.getpwuid(os.getuid()).pw_name
    wanted = FileSet("c", None, me, {"pgpass": "x", "a": "y"}, {}, frozenset({"pgpass"}))
    staged = " && ".join(unpack([wanted])).replace("/etc/standfast", str(tmp_path / "etc"))
    command = make_unix_command(StringCommand(staged), _shell_executable=shell).get_raw_value()
    on_a_hardened_machine(command, input=base64.b64encode(archive([wanted])))
    on_a_hardened_machine(sh(f"mkdir {tmp_path}/run", f"echo x > {tmp_path}/run/applied"))
    closed = {
        path.name
        for path in tmp_path.rglob("*")
        if path.stat().st_mode & 0o007 != (0o005 if path.is_dir() else 0o004)
    }
    assert (tmp_path / "etc/c/staged/a").read_text() == "y"
    assert closed == {"pgpass"}


def test_a_set_that_is_there_is_repaired_in_its_own_folder(tmp_path):
    """It may be the current one, which must not be gone for an instant."""
    wanted = FileSet("c", None, "root", {"a": "1", ".b": "2", "c d": "3"}, {}, frozenset())
    staged = " && ".join(unpack([wanted])).replace("/etc/standfast", str(tmp_path))
    on_a_hardened_machine(staged, input=base64.b64encode(archive([wanted])))
    folder = tmp_path / "c" / wanted.fingerprint
    before = folder.stat()
    (folder / "a").write_text("changed")
    (folder / "c d").unlink()
    (folder / "c d").mkdir()
    (folder / ".stranger").touch()
    folder.chmod(0o777)
    on_a_hardened_machine(staged, input=base64.b64encode(archive([wanted])))
    assert {path.name: path.read_text() for path in folder.iterdir()} == wanted.files
    assert (folder.stat().st_ino, folder.stat().st_mode) == (before.st_ino, before.st_mode)


# --- what a deploy starts, and what it leaves to the roll ---


def host(state: str = "active", enabled: str = "enabled", **links: Any) -> MachineSeen:
    """kafka1 with its broker in that state; `links` are of its set."""
    seen = machine()
    shown = {"ActiveState": state, "UnitFileState": enabled}
    units = {**seen.units, "kafka.service": {**seen.units["kafka.service"], **shown}}
    kafka = replace(seen.sets["kafka"], **links)
    return replace(seen, units=units, sets={**seen.sets, "kafka": kafka})


def commands(seen: MachineSeen | None) -> list[str]:
    return bring_up(KAFKA, seen, wait=WAIT)


def test_what_runs_is_left_alone_whatever_is_staged() -> None:
    assert commands(host()) == []
    old = dict.fromkeys(("current", "good", "running"), "0ld")
    assert commands(host(**old)) == []


def test_a_host_on_which_nothing_is_gets_everything() -> None:
    bare = replace(machine(), sets={}, units={}, links={})
    for found in (commands(None), commands(bare)):
        path = "/etc/systemd/system/kafka.service"
        assert any("/etc/standfast/kafka/.current" in command for command in found[:2])
        assert any(path in command for command in found)
        assert found[-5:-1] == [
            *ENABLE,
            "systemctl restart --no-block kafka.service",
            WAIT,
        ]
        assert "/etc/standfast/kafka/.good" in found[-1]


@pytest.mark.parametrize(("code", "says"), [(0, "kafka.service exists, and is not"), (1, "")])
def test_a_unit_made_by_hand_is_kept_where_nobody_could_look_before(
    tmp_path: Path, code: int, says: str
) -> None:
    """A machine without Python. The program systemctl knows the unit, or does not."""
    (tmp_path / "systemctl").write_text(f"#!/bin/sh\nexit {code}\n")
    (tmp_path / "systemctl").chmod(0o755)
    done = subprocess.run(
        ["sh", "-c", commands(None)[0]],
        env={"PATH": f"{tmp_path}:/usr/bin:/bin"},
        capture_output=True,
        text=True,
        timeout=20,
    )
    assert says in done.stderr
    assert done.returncode == (1 if says else 0)


def test_a_first_start_that_failed_is_tried_again_on_what_is_staged_now() -> None:
    found = commands(host("activating", current="0ld", good=None, running="0ld"))
    assert "systemctl restart --no-block kafka.service" in found
    assert found[-1].startswith(f"ln -sfn {KAFKA.fingerprint} /etc/standfast/kafka/.good")


def test_a_service_that_merely_stopped_is_started_and_waited_for() -> None:
    assert commands(host("inactive", running=None)) == [
        *ENABLE,
        "systemctl start --no-block kafka.service",
        WAIT,
    ]


@pytest.mark.parametrize("state", ["inactive", "failed", "activating"])
def test_a_service_that_may_be_broken_by_the_set_that_it_has_is_left_to_the_roll(
    state: str,
) -> None:
    old = dict.fromkeys(("current", "good"), "0ld")
    assert commands(host(state, **old)) == []


def test_a_service_that_is_left_to_the_roll_is_found_by_it_all_the_same() -> None:
    """`systemctl disable` takes a linked unit's own link away: the roll could not start it."""
    path = "/etc/systemd/system/kafka.service"
    seen = host("inactive", "disabled", current="0ld", good="0ld")
    seen = replace(seen, links={**seen.links, path: None})
    found = commands(seen)
    assert any(f"current/kafka.service {path}" in command for command in found)
    assert found[-2:] == ENABLE


def test_what_runs_and_was_disabled_is_enabled_and_not_restarted() -> None:
    for found in (host(enabled="disabled"), host(enabled="disabled", current="0ld", good="0ld")):
        assert commands(found) == [
            *ENABLE,
        ]


def test_files_without_a_process_take_effect_with_the_deploy() -> None:
    seen = machine()
    assert bring_up(BASE, seen, then="systemd-sysusers") == []
    old = replace(seen.sets["base"], current="0ld")
    found = bring_up(BASE, replace(seen, sets={"base": old}), then="systemd-sysusers")
    assert found[0].startswith(f"ln -sfn {BASE.fingerprint} /etc/standfast/base/.current")
    assert "systemd-sysusers" in found
    assert bring_up(BASE, replace(seen, sets={"base": SetSeen()}))


@pytest.mark.parametrize(("wait", "code", "good"), [("true", 0, "ab"), ("exit 1", 1, "b")])
def test_of_services_that_start_together_each_is_good_by_itself(
    wait: str, code: int, good: str
) -> None:
    a, b = ["echo link", RELOAD, wait, "echo a"], ["echo link", RELOAD, "true", "echo b"]
    script = f"systemctl() {{ echo reload; }}; {together([a, [], b])}"
    done = subprocess.run(["sh", "-c", script], capture_output=True, text=True, timeout=20)
    said = done.stdout.split()
    assert (said[:3], sorted(said[3:])) == (["link", "link", "reload"], list(good))
    assert done.returncode == code


# --- sinks ---


@pytest.mark.parametrize("identity", ["", "STANDFAST_IDENTITY=/etc/standfast/identity/archive "])
def test_a_sink_is_tried_until_its_collector_was_healthy_with_it(
    monkeypatch: pytest.MonkeyPatch, identity: str
) -> None:
    """With TLS, only an identity learns from Kafka which cluster is to claim the sink."""
    monkeypatch.setattr(operations, "cluster", lambda: SimpleNamespace(tls=bool(identity)))
    wanted = next(s for s in sets("kafka1") if s.service == "archive")
    looks = iter([None, SetSeen(), SetSeen(good="0ld"), SetSeen(good=wanted.fingerprint)])
    there = (seen and replace(machine(), sets={"archive": seen}) for seen in looks)
    monkeypatch.setattr(operations, "read", lambda _: next(there))
    monkeypatch.setattr(operations, "host", SimpleNamespace(noop=lambda _: None))
    tried = [list(operations.try_sink._inner(wanted, "/opt/x/standfast")) for _ in range(4)]
    sink = f"/opt/x/standfast sink {wanted.path}/collector.toml"
    command = f"runuser -u standfast -- env MALLOC_ARENA_MAX=1 {identity}{sink}"
    first, changed = [("archive", f"{command} --claim")], [("archive", command)]
    assert [[one.args for one in of] for of in tried] == [first, first, changed, []]


# --- topics ---


def test_passwords_are_set_until_the_files_that_have_them_are_in_place(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Nobody sees whether Kafka has the same."""
    own = "passwords.toml"
    wanted = FileSet("topics", None, "root", {own: "b"}, secrets=frozenset({own}))
    first = SimpleNamespace(name="kafka1", noop=lambda _: None)
    monkeypatch.setattr(topics, "host", first)
    monkeypatch.setattr(topics, "inventory", SimpleNamespace(get_group=lambda _: [first]))
    monkeypatch.setattr(topics, "cluster", lambda: SimpleNamespace(dead_brokers={2}))
    monkeypatch.setattr(topics, "removed", lambda *_: [])
    monkeypatch.setattr(topics, "differences", lambda _: "[]")
    for current, files, done in (
        (None, wanted, 1),
        ("old", wanted, 1),
        (wanted.fingerprint, wanted, 0),
        ("old", replace(wanted, secrets=frozenset()), 0),
    ):
        here = SimpleNamespace(sets={"topics": SetSeen(current=current)})
        monkeypatch.setattr(topics, "read", lambda _, here=here: here)
        # The check for consent, then the change.
        assert len(list(topics.apply._inner("/opt/x/standfast", files))) == 2 * done
    assert list(topics.apply._inner("standfast", wanted))[-1].endswith(
        " --without=2 --deadline=180 --apply"
    )
    monkeypatch.setenv("ALLOW", "surplus:old,peer:x")
    *_, command = topics.apply._inner("standfast", replace(wanted, secrets=frozenset()))
    assert command.endswith("topics.toml --surplus=old --without=2 --deadline=180 --apply")
    monkeypatch.setenv("ALLOW", "partitioner:trades")
    *_, command = topics.apply._inner("standfast", replace(wanted, secrets=frozenset()))
    assert command.endswith("topics.toml --rekey=trades --without=2 --deadline=180 --apply")


def test_the_topics_are_judged_before_they_are_staged_however_many(tmp_path: Path) -> None:
    """The list travels with the question, not by a file that a deploy would have to put there."""
    tool, listed = tmp_path / "standfast", b'[[topic]]\nname = "a\'b"\n' * 10_000
    ask = ["sh", "-c", TopicDifferences().command(str(tool))]
    assert subprocess.check_output(ask, input=listed, timeout=20) == b"", "a bare host"
    tool.write_text('#!/bin/sh\n[ "$3" = --check ] && cat "$2"; exit 2\n')
    tool.chmod(0o755)
    assert subprocess.check_output(ask, input=listed, timeout=20) == listed


def outputs(*commands: str) -> list[str]:
    printed = subprocess.check_output(Outputs().command(commands), shell=True, text=True)
    return Outputs().process(printed.splitlines())


def test_facts_that_are_asked_together_get_their_own_lines() -> None:
    assert outputs("true", "printf a", "echo b; echo", "true") == ["", "a", "b\n\n", ""]


def test_a_fact_that_fails_among_others_is_not_taken_for_an_empty_one() -> None:
    with pytest.raises(subprocess.CalledProcessError):
        outputs("echo a", "false", "echo b; echo c")


class Unconnected:
    """As pyinfra's host outside --limit: a fact logs in, unless a login has finished."""

    name, connected, logins = "outside-the-limit", False, 0

    def connect(self, raise_exceptions):
        if not self.connected:
            self.logins += 1
            time.sleep(0.1)
            self.connected = True

    def get_fact(self, fact):
        self.connect(raise_exceptions=True)
        return fact.__name__


def test_two_facts_at_once_share_one_login(monkeypatch):
    monkeypatch.setattr(roles, "_facts", {})
    host = Unconnected()
    with ThreadPoolExecutor(2) as pool:
        assert list(pool.map(lambda fact: roles.once(host, fact), (int, str))) == ["int", "str"]
    assert host.logins == 1


def test_two_accounts_stage_an_upload_under_different_names(monkeypatch):
    def staged(account):
        monkeypatch.setattr(roles, "user", lambda *_: account)
        return roles.upload("archive", "/var/tmp/archive").remote_temp_filename

    monkeypatch.setattr(roles, "cluster", lambda: None)
    monkeypatch.setattr(roles, "host", SimpleNamespace(name="kafka1", get_temp_filename=str))
    assert staged("alice") == staged("alice") != staged("bob")
