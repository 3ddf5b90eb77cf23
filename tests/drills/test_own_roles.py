"""`init`'s example role reaches a witness that is replaced."""

import json
import shutil

import pytest

from standfastctl import connect, init
from standfastctl.cluster.system.shell import sh
from standfastctl.demo.fab import fab
from tests.drills.common import LONGEST, replaced, went_well
from tests.lab.common import everywhere, inventory_with

pytestmark = pytest.mark.lab("deployed", zookeeper="long")
FOLDER = "build/drills/iostat"
REMOVE = sh(
    "{ systemctl disable --now iostat; true; }",
    "rm -f /etc/systemd/system/iostat.service",
    "systemctl daemon-reload",
    "DEBIAN_FRONTEND=noninteractive apt-get purge -y sysstat",
)


@pytest.fixture
def with_role(cluster, tmp_path):
    """An inventory with the example role on the witnesses."""
    for name, text in init.example_role().items():
        (file := connect.ROOT / FOLDER / name).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    role = {"path": FOLDER, "machines": ["witnesses"], "vars": {"seconds": 30}}
    yield inventory_with(cluster, tmp_path, roles={"iostat": role})
    shutil.rmtree(connect.ROOT / FOLDER)
    connect.read_ssh_anew()
    everywhere(cluster.witnesses, lambda name: connect.run(cluster, name, REMOVE, 120))


def printed(done):
    return json.JSONDecoder().raw_decode(done.text.partition("\n")[2])[0]


def test_a_replaced_machine_has_the_role(with_role, ground, cluster, lab, figure):
    planned = fab(with_role, "plan", "--json")
    assert planned.code == 2 and len(printed(planned)["roles"]) == 4, planned.text
    figure("a deploy that installs a role", went_well(fab(with_role, "deploy")).seconds)
    assert printed(fab(with_role, "plan", "--json"))["roles"] == []
    name = next(iter(cluster.witnesses))
    done = went_well(fab(with_role, *replaced(ground, lab, name), seconds=LONGEST))
    figure("a witness is replaced, with its role", done.seconds)
    assert "continuing without the role" not in done.text, done.text
    checks = printed(went_well(fab(with_role, "verify", "--json", "-k", "iostat")))
    assert {(one["machine"], one["outcome"]) for one in checks} == {
        (witness, "passed") for witness in cluster.witnesses
    }
