"""How a machine is taken down, and watched until it is back."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import time
from dataclasses import replace
from itertools import chain, repeat
from pathlib import Path

import pytest

from standfastctl.cluster.maintenance import commands
from standfastctl.cluster.maintenance.needs import needs as read
from standfastctl.cluster.model import Hooks
from standfastctl.cluster.system.system import System
from standfastctl.tasks.maintenance import machines, needs

HOST = "kafka1"
REBOOT, UPDATE, UPGRADE = (re.escape(commands.REBOOT), "apt-get.* update", "systemd-run.*upgrade")
DEBIAN = System(id="debian", codename="bookworm", tools=frozenset({"apt-get"}))
ROCKY = System(id="rocky", like=("rhel",), name="Rocky Linux 9.4")


@pytest.fixture
def needed(fake):
    """What each machine needs. A reboot and an upgrade take effect; kafka2 has no apt."""
    kernel = {"runs": "6", "newest": "", "rebuilt": ""}
    fine = {"boot": "a", "up": 1e6, "kernel": kernel, "asked": 0, "replaced": {}, "upgrades": []}
    needed = {name: dict(fine) for name in fake.cluster.nodes}
    fake.on("^cat .*boot_id", lambda name, _: needed[name]["boot"])
    fake.on("def replaced", lambda name, _: needed[name])
    fake.on(REBOOT, lambda name, _: needed[name].update(boot="b", up=0, asked=0))
    fake.on(UPGRADE, lambda name, _: needed[name].update(upgrades=[], asked=1, asked_by=["libc6"]))
    fake.patch(machines, "system", lambda _, name: ROCKY if name == "kafka2" else DEBIAN)
    return needed


def boots(fake, *ids):
    """Let the machines say these ids of their boot, the last for ever; "" is no answer."""
    left = chain(ids, repeat(ids[-1]))
    fake.on("^cat .*boot_id", lambda *_: next(left) or OSError("unreachable over SSH"))


def test_an_interrupted_reboot_of_all_resumes(fake, needed):
    fake.answers["at"] = time.time()
    fake.on("kafka1: rebooting it", KeyboardInterrupt())
    assert fake.run("reboot all --yes").code == 130
    assert fake.got(REBOOT) == ["witness1", "kafka2", "kafka3", "witness2"]
    fake.on("kafka1: rebooting it")
    for of in needed.values():
        of["up"] += 1
    fake.slept += 5
    assert fake.run("reboot all --yes").code == 0
    assert sorted(fake.got(REBOOT)) == sorted(needed)


@pytest.mark.parametrize(
    ("ids", "why", "rebooted"),
    [
        (["a", "a", "", ""], "did not come back within 9 s", 1),
        (["a"], "did not go down within 9 s", 1),
        ([""], "was left alone", 0),
    ],
)
def test_a_machine_that_does_not_boot_stops_all(fake, needed, ids, why, rebooted):
    boots(fake, *ids)
    done = fake.run("reboot all --yes --wait 9")
    assert (done.code, why in done.err, len(fake.got(REBOOT))) == (1, True, rebooted)


@pytest.mark.parametrize("service", ["zookeeper", "kafka", "collector"])
def test_after_its_boot_each_service_must_run_with_its_set_and_none_is_put_back(
    fake, needed, service
):
    here = fake.answers["machines"][HOST]["sets"][service]
    boots(fake, "a", "b")
    fake.on(REBOOT, lambda *_: here.update(running="another"))
    done = fake.run(f"reboot {HOST} --yes --wait 9")
    assert f"{HOST} was booted, and {service} on {HOST} failed" in done.err
    assert (done.code, fake.got("systemctl restart")) == (1, [])


def test_a_machine_that_does_not_say_what_it_needs_is_not_called_done(fake, needed):
    needed[HOST] = OSError("no answer")
    done = fake.run(f"reboot {HOST} --yes")
    assert (done.code, f"pending changes on {HOST} are unknown" in done.err) == (1, True)


def test_patch_installs_and_reboots_but_leaves_out_a_machine_without_apt(fake, needed):
    needed[HOST]["upgrades"] = needed["kafka2"]["upgrades"] = ["libc6"]
    assert "libc6" in fake.run("patch all --dry").out
    assert fake.got(UPDATE) == []
    done = fake.run("patch all", "yes")
    assert (done.code, fake.got(UPGRADE), fake.got(REBOOT)) == (0, [HOST], [HOST])
    assert set(fake.got(UPDATE)) == needed.keys() - {"kafka2"}
    assert "not patched: kafka2" in done.out
    done = fake.run("patch kafka2")
    assert (done.code, "`dnf upgrade` there" in done.err) == (2, True)


@pytest.mark.parametrize("failing", [UPDATE, UPGRADE])
def test_an_apt_that_fails_stops_all(fake, needed, failing):
    needed[HOST]["upgrades"] = needed["kafka3"]["upgrades"] = ["libc6"]
    fake.on(failing, OSError("dpkg: error"))
    done = fake.run("patch all --yes")
    assert (done.code, "dpkg: error" in done.err, fake.got(REBOOT)) == (1, True, [])
    assert len(fake.got(UPGRADE)) == (failing == UPGRADE)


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


def test_hooks_surround_the_upgrade_and_the_reboot_of_a_patch(fake, needed, tmp_path):
    note = f"echo $STANDFAST_COMMAND $STANDFAST_ACTION $STANDFAST_RESULT >> {tmp_path}/noted"
    fake.cluster = replace(fake.cluster, hooks=Hooks(("sh", "-c", note), ("sh", "-c", note), 3600))
    needed[HOST]["upgrades"] = ["libc6"]
    assert fake.run(f"patch {HOST} --yes").code == 0
    noted = (tmp_path / "noted").read_text().splitlines()
    assert noted == ["patch install", "patch install ok", "patch reboot", "patch reboot ok"]
