"""Staging and production from one project.

Production is this lab, and staging a second one.
"""

import os
import subprocess

import pytest

from standfastctl import project
from standfastctl.cluster.inventory.extend import as_text, merged
from standfastctl.demo.fab import PROGRAM
from standfastctl.demo.outside import outside
from standfastctl.lab.machine import Lab
from standfastctl.paths import PROJECT

pytestmark = pytest.mark.lab("deployed", zookeeper="long", on="full")
STAGING = """\
extends: production.yml
name: staging
lab: staging
ssh: {config: build/lab-staging/ssh_config, known_hosts: build/lab-staging/known_hosts}
security: {authority: %s}
firewall: {controllers: [198.18.1.1]}
hosts:
  kafka1: {address: 198.18.1.11, broker_id: 1, voter_id: 1}
  kafka2: {address: 198.18.1.12, broker_id: 2, voter_id: 2}
  kafka3: {address: 198.18.1.13, broker_id: 3, voter_id: 3}
sinks: {warehouse: {kind: sqlite}}
alert: null
"""
HANDLER = {
    "handler": "noting:handle",
    "files": ["tests/drills/consumers/noting.py"],
    "topics": ["trades"],
    "dead_letter": "trades.dead-letter",
}


@pytest.fixture
def run(tmp_path):
    """Run a command in the project, as a person would. Returns what it printed."""
    own = {name: value for name, value in os.environ.items() if name != project.INVENTORY}

    def run(line, code=0):
        done = subprocess.run(
            [*PROGRAM, *line.split()], cwd=tmp_path, env=own | {project.PROJECT: str(PROJECT)},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            timeout=600,
        )  # fmt: skip
        print(f"$ standfastctl {line}\n{done.stdout}")
        assert done.returncode == code
        return done.stdout

    return run


def write(tmp_path, cluster, **more):
    """Write production.yml: the lab's inventory, with `more` entries in these sections."""
    tree = merged(cluster.path).tree
    for section, entries in more.items():
        tree[section] |= entries
    (tmp_path / "inventory").mkdir(exist_ok=True)
    (tmp_path / "inventory/production.yml").write_text(as_text(tree))


def test_one_more_handler_gives_a_short_plan(cluster, run, tmp_path):
    write(tmp_path, cluster, consumers={"noting": HANDLER})
    assert len(run("plan", 2).splitlines()) <= 20


def test_a_topic_is_written_once_for_staging_and_production(cluster, run, tmp_path):
    write(tmp_path, cluster, topics={"once": {"partitions": 1}})
    (staging := tmp_path / "inventory/staging.yml").write_text(STAGING % (tmp_path / "authority"))
    assert len(staging.read_text().splitlines()) <= 12
    run("deploy", 2)
    lab = Lab.load(staging)
    try:
        with outside():
            lab.up(bare=[])
        for name in ("staging", "production"):
            run(f"deploy --inventory {name}")
            run(f"roll --inventory {name}")
            run(f"plan --inventory {name}")
            run(f"records once --inventory {name}")
        run("status --inventory staging")
    finally:
        with outside():
            lab.down()
        write(tmp_path, cluster)
        run("deploy --inventory production --allow=surplus:feed")  # its rights on the topic
        run("roll --inventory production")
    run("delete-topic once --yes --inventory production")
