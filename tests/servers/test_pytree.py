"""The real pip builds the hosts' Python tree, out of wheels that the tests make."""

from __future__ import annotations

import tarfile
import zipfile
from pathlib import Path

import pytest

from standfastctl.archives import archive, artifacts, pytree
from standfastctl.archives.errors import BuildError
from standfastctl.cluster.model import Script

pytestmark = pytest.mark.drill


def _wheel(folder: Path, name: str, version: str, *needs: str, kind: str = "py3-none-any") -> str:
    """A wheel of one module that names its kind; its line in a requirements file with a hash."""
    note = f"{name}-{version}.dist-info"
    lines = [
        "Metadata-Version: 2.1",
        f"Name: {name}",
        f"Version: {version}",
        "Provides-Extra: more",
    ]
    metadata = "\n".join([*lines, *(f"Requires-Dist: {need}" for need in needs), ""])
    path = folder / f"{name}-{version}-{kind}.whl"
    with zipfile.ZipFile(path, "w") as made:
        made.writestr(f"{name}.py", kind)
        made.writestr(f"{note}/METADATA", metadata)
        made.writestr(f"{note}/WHEEL", f"Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: {kind}\n")
        made.writestr(f"{note}/RECORD", "")
    return f"{name}=={version} --hash=sha256:{archive.sha256(path)}\n"


def test_a_newer_release_of_a_locked_package_does_not_break_the_tree(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Our own wheel asks for `needed[more]>=1`; the index has a release that the lock lacks."""
    index, own = tmp_path / "index", tmp_path / "own"
    index.mkdir()
    own.mkdir()
    locked = _wheel(index, "needed", "1.0")
    _wheel(index, "needed", "2.0")
    lock = tmp_path / "requirements.txt"
    lock.write_text(locked + _wheel(own, "ours", "1.0", "needed[more]>=1"))
    monkeypatch.setattr(pytree, "_cache", lambda: tmp_path)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(index))
    pytree._install(lock, "3.11", "x86_64", tmp_path / "lib", "lock", own)
    assert (tmp_path / "lib/needed-1.0.dist-info").is_dir()


def test_each_kind_of_machine_gets_its_own_wheels(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """All from one controller; a kind that no wheel is made for is refused in one sentence."""
    kinds = {m: f"cp311-cp311-manylinux_2_17_{m}" for m in ("x86_64", "aarch64")}
    lines = [_wheel(tmp_path, "needed", "1.0", kind=kind) for kind in kinds.values()]
    hashes = " ".join(line.split()[1] for line in lines)
    (tmp_path / "requirements.txt").write_text(f"needed==1.0 {hashes}\n")
    script = Script("mine", ("python3",), (), requirements=tmp_path / "requirements.txt")
    monkeypatch.setattr(pytree, "_cache", lambda: tmp_path)
    monkeypatch.setattr(artifacts, "OUT", tmp_path)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    for machine, kind in kinds.items():
        with tarfile.open(artifacts.script_archive(script, "3.11", machine)) as tar:
            assert ".cp311" in tar.getnames()
            module = tar.extractfile("lib/needed.py")
            assert module is not None
            assert module.read().decode() == kind
    with pytest.raises(BuildError, match="no wheel of it fits the hosts' Python and processor"):
        artifacts.script_archive(script, "3.11", "riscv64")


def test_a_wheel_for_a_newer_glibc_goes_only_to_hosts_that_have_it(tmp_path, monkeypatch):
    line = _wheel(tmp_path, "needed", "1.0", kind="cp311-cp311-manylinux_2_36_x86_64")
    (tmp_path / "requirements.txt").write_text(line)
    script = Script("mine", ("python3",), (), requirements=tmp_path / "requirements.txt")
    monkeypatch.setattr(pytree, "_cache", lambda: tmp_path)
    monkeypatch.setattr(artifacts, "OUT", tmp_path)
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    monkeypatch.setenv("PIP_FIND_LINKS", str(tmp_path))
    with tarfile.open(artifacts.script_archive(script, "3.11", "x86_64", 36)) as tar:
        assert "lib/needed.py" in tar.getnames()
    with pytest.raises(BuildError, match="no wheel of it fits"):
        artifacts.script_archive(script, "3.11", "x86_64", 34)
