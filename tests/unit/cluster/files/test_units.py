"""What each unit can do: as systemd rates it, and that it can do what it has to."""

from __future__ import annotations

import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from standfastctl.cluster.files.unitfile import differences, directives
from standfastctl.cluster.health.services import EXPOSURE, class_data, exposed, native_crypto
from standfastctl.cluster.model import Firewall
from tests.unit.files_base import wall
from tests.unit.verify_base import lab, sets

ANALYZE = "systemd-analyze"
WALL = wall(replace(lab(), firewall=Firewall(controllers=("10.0.9.0/24",))))
UNITS = {
    name: text
    for of in [*(s.files for m in lab().voters for s in sets(m)), WALL.files]
    for name, text in of.items()
    if name.endswith(".service")
}


@pytest.mark.parametrize("unit", UNITS)
def test_no_unit_can_do_more_than_it_needs(unit: str, tmp_path: Path) -> None:
    (tmp_path / unit).write_text(UNITS[unit])
    limit = f"--threshold={10 * EXPOSURE:.0f}"
    done = subprocess.run(
        [ANALYZE, "security", "--offline=true", "--no-pager", limit, str(tmp_path / unit)],
        capture_output=True,
        text=True,
    )
    assert "Overall exposure level" in done.stdout, done.stderr
    assert done.returncode == 0, done.stdout


def test_one_that_can_do_more_is_found() -> None:
    rated = {"kafka.service": 1.3, "standfast-probe.service": 2.0}
    assert exposed(["kafka.service", "standfast-probe.service"], rated) == []
    (found,) = exposed(["kafka.service"], {**rated, "kafka.service": 9.2})
    assert (found.what, found.expected, found.found) == ("kafka.service", "2.0 at most", "9.2")


# --- what a filter leaves ---


def calls(name: str) -> Iterator[str]:
    """The system calls in a set of systemd's, those in the sets inside included."""
    if not name.startswith("@"):
        yield name
        return
    printed = subprocess.run([ANALYZE, "syscall-filter", name], capture_output=True, text=True)
    for line in printed.stdout.splitlines()[1:]:
        if (word := line.strip()) and not word.startswith("#"):
            yield from calls(word)


def test_the_probe_may_ask_for_the_clock_and_end_a_process() -> None:
    """A call that the filter forbids would look like a clock that nobody sets. No container of the
    lab may ask, so only this test sees it.
    """
    unit = directives(UNITS["standfast-probe.service"])
    allowed: set[str] = set()
    for value in unit["SystemCallFilter"]:
        named = {call for word in value.removeprefix("~").split() for call in calls(word)}
        allowed = allowed - named if value.startswith("~") else allowed | named
    assert {"adjtimex", "pidfd_open", "pidfd_send_signal", "fsync"} <= allowed
    assert "clock_settime" not in allowed
    assert unit["ProtectClock"][-1] == "no", "it forbids adjtimex as well"
    assert unit["Group"] == ["root"], "no other sees the servers' processes"
    assert "CAP_KILL" in unit["AmbientCapabilities"][-1]


def test_a_consumer_sees_only_what_is_its_own() -> None:
    """All of them are one user, and each may have a password."""
    unit = directives(UNITS["consumer-large-trades.service"])
    (hidden,), (read,), (written,) = (
        unit[name] for name in ("TemporaryFileSystem", "BindReadOnlyPaths", "BindPaths")
    )
    assert hidden.split() == ["/etc/standfast:ro", "/var/lib/standfast:ro"]
    assert (read, written) == ("/etc/standfast/large-trades", "/var/lib/standfast/large-trades")


def test_a_place_that_a_unit_brings_back_is_known_as_systemd_shows_it() -> None:
    text, shown = "[Service]\nBindPaths=/a /b\n", {"BindPaths": "/b:/b:rbind /a:/a:rbind"}
    assert differences(text, shown) == []
    assert differences(text, {"BindPaths": "/a:/a:rbind"}) == [("BindPaths", "/b", "nothing")]


def test_a_class_data_archive_that_could_not_be_made_is_a_finding() -> None:
    assert (
        class_data("kafka", "inactive", there=True)
        == class_data("kafka", "active", there=False)
        == []
    )
    assert class_data("kafka", "inactive", there=False)
    assert class_data("kafka", "failed", there=True), "it is the one that did not fit"


def test_a_server_that_encrypts_with_javas_own_code_is_a_finding() -> None:
    assert native_crypto("kafka", "libjvm.so\nlibamazonCorrettoCryptoProvider.so\n") == []
    assert native_crypto("kafka", "libjvm.so\nlibc.so\n")
