"""A user's lock is installed for the hosts, as it stands."""

import hashlib
import subprocess
import sys
import tarfile
import zipfile

import pytest

from standfastctl.archives import pytree, requirements, stamp
from standfastctl.archives.errors import BuildError

HASH = "--hash=sha256:00"


@pytest.mark.parametrize(
    ("marker", "kept"),
    [
        ('python_version >= "3.12"', ["3.13"]),
        ("python_full_version == '3.11.*'", ["3.11"]),
        ("python_full_version < '3.11.3'", ["3.11"]),
        ("python_full_version >= '3.11.3'", ["3.11", "3.13"]),
        ("platform_machine == 'aarch64' and sys_platform == 'linux'", ["3.11", "3.13"]),
        ("platform_machine == 'x86_64' or os_name == 'nt'", []),
    ],
)
def test_a_marker_is_judged_for_the_hosts(tmp_path, marker, kept):
    (lock := tmp_path / "lock").write_text(f"a==1 ; {marker} \\\n    {HASH}\n    # via b\n")
    found = {of: requirements.for_hosts(lock, of, "aarch64") for of in ("3.11", "3.13")}
    assert found == {of: f"a==1 {HASH}\n" * (of in kept) for of in found}


def test_an_invalid_marker_is_named(tmp_path):
    (lock := tmp_path / "lock").write_text(f"a==1 ; python >= 3 {HASH}\n")
    with pytest.raises(BuildError, match="a: its marker is invalid"):
        requirements.for_hosts(lock, "3.11", "x86_64")


def test_a_handler_is_told_of_a_library_that_the_collector_overrules(tmp_path):
    (lock := tmp_path / "lock").write_text(f"Confluent_Kafka==2.8.2 {HASH}\njinja2==2 {HASH}\n")
    assert requirements.overruled(lock).startswith("confluent-kafka 2.")
    assert "jinja2" not in requirements.overruled(lock)
    assert requirements.overruled(pytree.CONSUMERS / "requirements.lock") == ""


def test_a_wheel_is_installed_with_its_command_and_without_a_new_resolution(tmp_path, monkeypatch):
    """It names a dependency for this machine's Python, which a lock for the hosts lacks."""
    monkeypatch.setattr(stamp, "CACHE", tmp_path / "cache")
    (wheel := tmp_path / "own wheels/job-1-py3-none-any.whl").parent.mkdir()
    needs = 'Requires-Dist: backport; python_version < "3.99"'
    with zipfile.ZipFile(wheel, "w") as opened:
        for name, text in {
            "job.py": "def main():\n    print('it runs')\n",
            "job-1.dist-info/METADATA": f"Metadata-Version: 2.1\nName: job\nVersion: 1\n{needs}\n",
            "job-1.dist-info/WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\n",
            "job-1.dist-info/entry_points.txt": "[console_scripts]\nrun-job = job:main\n",
            "job-1.dist-info/RECORD": "",
        }.items():
            opened.writestr(name, text)
    pin = f"--hash=sha256:{hashlib.sha256(wheel.read_bytes()).hexdigest()}"
    lines = ["--no-index", '--find-links "own wheels"', f'job==1 ; python_version >= "3.99" {pin}']
    (lock := tmp_path / "lock").write_text("\n".join(lines))
    with tarfile.open(pytree.build_tree(lock, "3.99", tmp_path / "tree.tar")) as tar:
        assert tar.getmember("bin/run-job").mode == 0o755
        script, module = (tar.extractfile(name).read() for name in ("bin/run-job", "lib/job.py"))
    assert script.startswith(b"#!/opt/standfast/bin/python3\n")
    (tmp_path / "job.py").write_bytes(module)
    ran = subprocess.check_output([sys.executable, "-"], input=script, cwd=tmp_path, timeout=60)
    assert ran == b"it runs\n"


def test_a_command_gets_the_hosts_python_also_if_this_ones_path_has_a_blank(tmp_path, monkeypatch):
    monkeypatch.setattr(sys, "executable", "/my venv/python")
    (tmp_path / "a").write_text("#!/bin/sh\n'''exec' \"/my venv/python\" \"$0\" \"$@\"\n' '''\nb\n")
    (tmp_path / "c").write_text("#!/bin/sh\nd\n")
    found = {member.name: member.content for member in pytree._commands(tmp_path)}
    assert found == {"bin/a": b"#!/opt/standfast/bin/python3\nb\n", "bin/c": b"#!/bin/sh\nd\n"}
