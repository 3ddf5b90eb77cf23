"""A restore from a folder, beside a surviving database and producer."""

from __future__ import annotations

import time
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
import yaml

from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.demo.fab import fab
from standfastctl.demo.outside import outside
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.lab.machine import Lab
from tests.drills.common import staged
from tests.drills.offsite_base import Project, elsewhere, mount, printed, shipping
from tests.lab.common import everywhere, inventory_with, status
from tests.lab.states import anew
from tests.unit.offsite_base import IDENTITY, RECIPIENT

pytestmark = pytest.mark.lab("own", zookeeper="long", on="full")
UNIT = "consumer-offsite.service"


@pytest.fixture
def folders():
    """The old copy's and the new one's. A host's services have a /tmp of their own."""
    with TemporaryDirectory(dir="/mnt") as first, TemporaryDirectory(dir="/mnt") as second:
        for folder in first, second:
            Path(folder).chmod(0o1777)
        yield first, second


def test_a_folder_brings_the_log_back_and_the_copy_is_turned_off(cluster, tmp_path, folders):
    anew(cluster, cluster.path, bare=[])
    (key := tmp_path / "key").write_text(f"{IDENTITY}\n")
    url, second = folders
    inventory = inventory_with(cluster, tmp_path, offsite={"url": url, "recipients": [RECIPIENT]})
    old, lab = load(inventory), Lab.load(inventory)
    refused = fab(inventory, "preflight")
    assert refused.code == 1 and "not mounted" in refused.text

    # As after a boot at which the file server was away: the shippers start before the mount.
    everywhere(old.hosts, lambda name: connect.run(old, name, f"mkdir -m 1777 {url}"))
    staged(inventory)
    wait_until(lambda: "mount it" in status(old)[0]["offsite"]["said"], LONG, "a refusal", every=2)
    mount(lab, old.hosts, url)
    with Stream(old, tmp_path / "stream", rate=200, name="site") as stream:
        stream.start()
        stream.flows()
        flowed = time.time()
        copied = lambda: printed(fab(inventory, "offsite", "--json").text)["cut"] > flowed  # noqa: E731
        shipping(old)
        wait_until(copied, LONG, "a copy with records", every=2)
        everywhere(old.hosts, lambda name: connect.run(old, name, f"systemctl stop {UNIT}"))
        stream.flows()  # these reach the database, and not the copy
        stream.caught_up()
        with outside():
            lab.cut(*old.nodes)
        stream.kill()

    project, restore = Project(tmp_path / "second"), ("restore-site", url, str(key))
    project.run(*restore)
    new = elsewhere(project, old, second)
    for folder in folders:
        mount(lab, new.hosts, folder)
    project.run(*restore)
    project.run("refill", "--collector=collector")
    found = printed(project.run("audit", "--json", f"--ledger={stream.ledger}", code=1))
    archive = found["collectors"]["archive"]["partitions"]
    assert not [p for p in archive if p["missing"] or p["changed"] or p["gone"] or p["complaint"]]
    assert all(p["records"] and p["stray"] for p in archive) and found["ledger"]["missing"]
    project.run("audit", code=1)
    project.run("verify")  # a canary reaches each sink, and the relay has the new addresses
    assert "complete from" in project.run("offsite", "--all")

    tree = yaml.safe_load(project.inventory.read_text())
    del tree["offsite"]
    project.inventory.write_text(yaml.safe_dump(tree, sort_keys=False))
    assert "standfastctl roll" in project.run("deploy")
    project.run("roll")
    listed = everywhere(new.hosts, lambda n: connect.run(new, n, "systemctl list-units --all"))
    assert not [name for name, units in listed.items() if UNIT in units]
    assert "offsite" not in project.run("status")  # no alarm, and no hold on the inventory's topics
    project.run("verify")
