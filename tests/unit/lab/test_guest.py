"""The lab's guest: who may be one, whose clock may be set, and its time server."""

import struct
from pathlib import Path

import pytest

from standfastctl.lab import time_server
from standfastctl.lab.machine import Lab, LabError

TWO = "lab: t\nhosts: {one: {address: 198.18.5.11}, two: {address: 198.18.5.12}}\n"


def lab(tmp_path: Path, more: str) -> Lab:
    (tmp_path / "lab.yml").write_text(TWO + more)
    return Lab.load(tmp_path / "lab.yml")


@pytest.mark.parametrize(
    "wrong",
    [
        "two",
        "{two: tomoyo}",
        "{three: selinux}",
        "{one: selinux, two: selinux}",
        "{two: selinux}\nhardened: two",
        "{two: selinux}\nforeign: [two]",
    ],
)
def test_the_guest_is_one_plain_host(tmp_path: Path, wrong: str) -> None:
    assert [m.guest for m in lab(tmp_path, "guest: {two: selinux}").plan.machines] == [
        "",
        "selinux",
    ]
    with pytest.raises(LabError, match="guest: must map one host"):
        lab(tmp_path, f"guest: {wrong}")


def test_only_a_machine_with_another_kernel_has_its_clock_set(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The command runs here, with programs that only note their call."""
    called, programs = tmp_path / "called", tmp_path / "bin"
    programs.mkdir()

    def program(name: str, script: str) -> None:
        (programs / name).write_text(f"#!/bin/sh\n{script}\n")
        (programs / name).chmod(0o755)

    local = ["env", f"PATH={programs}", "/bin/sh", "-c"]
    monkeypatch.setattr(Lab, "ssh_command", lambda _, __, line: [*local, line])
    it = lab(tmp_path, "guest: {two: apparmor}")
    program("sudo", f'echo "$@" > {called}')
    for host, container, cat in (
        ("one", "exit 1", "echo another"),
        ("two", "exit 0", "echo another"),
        ("two", "exit 1", '/bin/cat "$@"'),
    ):
        program("systemd-detect-virt", container)
        program("cat", cat)
        with pytest.raises(LabError):
            it.set_clock(host, 7)
        assert not called.exists()
    program("cat", "echo another")
    it.set_clock("two", 7)
    assert called.read_text() == "date -s @7\n"


def test_the_time_server_answers_as_rfc_4330_says() -> None:
    request = b"\x23\0\6" + bytes(37) + b"12345678"
    first, stratum, origin, seconds, fraction = struct.unpack(
        "!BB22x8s8xII", time_server.answer(request, 0.5)
    )
    assert (first, stratum, origin) == (0x24, 1, b"12345678")
    assert (seconds, fraction) == (2_208_988_800, 2**31)
