"""A consumer's version, and the previous one that a host keeps."""

import os
import pwd
import subprocess
from dataclasses import replace

import pytest

from standfast.common.formats import properties
from standfast.common.program import hold
from standfast.common.servers import controls
from standfastctl.cluster.files.render import Artifact
from standfastctl.cluster.inventory.program_files import VERSION
from standfastctl.cluster.roll import commands
from standfastctl.cluster.roll.stale import stale
from standfastctl.queries import look
from standfastctl.tasks.roll import left
from tests.unit.files_base import ARTIFACTS, sets_of
from tests.unit.inventory_base import loaded
from tests.unit.programs_base import HANDLER, project, put, staged


@pytest.fixture
def root(tmp_path, monkeypatch):
    return project(tmp_path, monkeypatch)


def billing(root, keys="", host="kafka1", artifacts=ARTIFACTS):
    more = f"consumers: {{billing: {{sink: warehouse, {keys}}}}}"
    wanted = sets_of(loaded(root, HANDLER, more), host, artifacts)["billing"]
    return replace(wanted, user=pwd.getpwuid(os.getuid()).pw_name)  # as `staged` has it


def version(wanted):
    return properties(wanted.files[VERSION])["version"]


def test_it_follows_what_the_user_wrote_and_nothing_else(root):
    first = version(billing(root))
    updated = replace(ARTIFACTS, host=Artifact("/opt/standfast/host/new"))
    put(root, "secret", "another password\n", 0o600)
    assert version(billing(root, host="kafka2", artifacts=updated)) == first
    libraries = replace(ARTIFACTS, scripts={"billing": Artifact("/own")})
    others = [billing(root, keys) for keys in ("env: {A: 1}", "secrets: {A: secret}", "workers: 2")]
    others.append(billing(root, artifacts=libraries))
    put(root, "app/billing.py", "def handle(record, db): 1 / 0\n")
    assert len({first, version(billing(root)), *map(version, others)}) == 6


def test_the_hosts_look_for_it_and_the_note_where_they_are(root):
    assert (hold.VERSION, controls.PLACE[0]) == (VERSION, loaded(root).canary.name)


def test_the_previous_version_outlasts_updates_and_prunes_with_its_libraries(root, monkeypatch):
    etc = root / "etc"
    monkeypatch.setattr(left, "SETS", etc)
    monkeypatch.setattr(look, "SETS", etc)

    def roll(wanted):
        staged(wanted, etc)
        line = commands.good("billing", wanted.fingerprint).replace("sync -f", ":")
        subprocess.run(["sh", "-c", line.replace("/etc/standfast", str(etc))], check=True)
        return look.sets({"billing": []})["billing"]["previous"]

    libraries = "/opt/standfast/script-billing/old"
    first = billing(root, artifacts=replace(ARTIFACTS, scripts={"billing": Artifact(libraries)}))
    assert roll(first) is None
    for n in range(3):
        updated = replace(ARTIFACTS, host=Artifact(f"/opt/standfast/host/{n}"))
        assert roll(billing(root, "env: {A: 1}", artifacts=updated)) == first.fingerprint
    gone = stale(left.look() | {"archives": [libraries], "linked": []})
    assert len(gone) == 1 and first.fingerprint not in gone[0] and libraries not in gone
