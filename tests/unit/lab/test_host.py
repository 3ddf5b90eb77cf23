"""What a lab leaves of its control groups: nothing, however busy they are when it is taken down."""

from __future__ import annotations

from pathlib import Path

import pytest

from standfastctl.lab import host
from standfastctl.lab.shell import LabError


@pytest.fixture
def roots(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Path]:
    """Folders in place of the kernel's, which refuses to remove a group with processes as a file
    system refuses a folder with files.
    """
    found = {"cgroup2": tmp_path / "unified", "cgroup": tmp_path / "systemd"}
    monkeypatch.setattr(host, "cgroup_roots", lambda kind: [found[kind]])
    for root in found.values():
        (root / "lab/one/payload").mkdir(parents=True)
    return found


def test_a_group_whose_last_process_is_not_gone_yet_is_waited_for(
    roots: dict[str, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    process = roots["cgroup2"] / "lab/one/payload/process"
    process.touch()
    monkeypatch.setattr("time.sleep", lambda _: process.unlink())
    host.remove_group(roots["cgroup2"] / "lab")
    assert [list(root.iterdir()) for root in roots.values()] == [[], []]
    host.remove_group(roots["cgroup2"] / "lab")  # where there is none, nothing happens


def test_a_group_that_stays_busy_is_said(
    roots: dict[str, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    (roots["cgroup"] / "lab/one/payload/process").touch()
    monkeypatch.setattr(host, "GONE", 0.0)
    with pytest.raises(LabError, match="its processes are not gone"):
        host.remove_group(roots["cgroup2"] / "lab")
