"""A monitor's service is not left down by a configuration that it cannot load."""

from pathlib import Path

import pytest

from roles.monitor import check_routes
from roles.sets.operations import or_roll_back
from standfastctl.cluster.files.render import FileSet
from tests.unit.system_base import shell


def test_routes_that_amtool_rejects_stop_the_deploy_and_are_not_quoted(tmp_path: Path) -> None:
    amtool = "echo 'line 4: cannot unmarshal PLANTED'; exit 1"
    check = check_routes("m1", "/a.yml", "u")
    done = shell(check, tmp_path, runuser='shift 3; exec "$@"', amtool=amtool)
    assert done.returncode == 1
    assert "monitors.m1.alertmanager: line 4: " in done.stderr
    assert "PLANTED" not in done.stdout + done.stderr


@pytest.mark.parametrize("code", [0, 1])
def test_a_service_that_does_not_come_up_is_rolled_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, code: int
) -> None:
    monkeypatch.setattr("standfastctl.cluster.roll.commands.SETS", str(tmp_path))
    (tmp_path / "a").mkdir()
    (tmp_path / "a/current").symlink_to("new")
    command = or_roll_back(f"exit {code}", FileSet("a", "a.service", "u", {}), "old")
    done = shell(command, tmp_path, systemctl='echo "$@"')
    assert done.returncode == code
    assert (tmp_path / "a/current").readlink().name == ("old" if code else "new")
    assert ("restart a.service" in done.stdout) == bool(code)
