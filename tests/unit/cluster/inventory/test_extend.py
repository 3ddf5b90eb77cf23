"""An inventory extends another, and takes from it nothing that must be its own."""

import json
import os
import subprocess
import sys

import pytest
import yaml

from standfastctl.cluster.inventory.environments import keep_apart
from standfastctl.cluster.inventory.extend import merged
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.problems import InventoryError
from standfastctl.paths import HOME
from standfastctl.tasks.backup import archive, backup
from tests.unit import inventory_base
from tests.unit.programs_base import put

HOOK = "https://pager.test/production-hook"
PRODUCTION = f"""
alert: {{webhook: "{HOOK}"}}
producers: {{app1: {{address: 10.0.0.31, topics: [trades]}}}}
"""
STAGING = """\
extends: production.yml
name: staging
security: {authority: staging/authority}
hosts:
  a: {address: 10.1.0.11, broker_id: 1, voter_id: 1}
  b: {address: 10.1.0.12, broker_id: 2, voter_id: 2}
  c: {address: 10.1.0.13, broker_id: 3, voter_id: 3}
sinks: {warehouse: {host: 10.0.0.21, database: staging, password_file: staging/password}}
alert: null
"""
OFFSITE = "offsite: {url: /mnt/copy, recipients: [age1x]}\n"


@pytest.fixture
def root(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return tmp_path


def staging(root, more="", *production, **replaced):
    """Write both files. `replaced` has staging's lines by their keys, and "" takes one out."""
    put(
        root,
        "inventory/production.yml",
        inventory_base.write(root, PRODUCTION, *production).read_text(),
    )
    text = "".join(
        f"{key}: {replaced[key]}\n" * bool(replaced[key]) if key in replaced else f"{line}\n"
        for line in STAGING.splitlines()
        for key in [line.partition(":")[0]]
    )
    return put(root, "inventory/staging.yml", text + more)


def refused(check, *arguments):
    with pytest.raises(InventoryError) as raised:
        check(*arguments)
    return {one.path: one.place for one in raised.value.problems}


def line_of(path, text):
    lines = path.read_text().splitlines()
    return f"inventory/{path.name}:{next(n for n, one in enumerate(lines, 1) if text in one)}"


def test_mappings_merge_lists_are_replaced_and_null_removes(root):
    more = "kafka: {heap: 512M}\ntopics: {new: {partitions: 1}}\n"
    more += "consumers: {mine: null, collector: {topics: [new]}}"
    cluster = load(staging(root, more), root)
    assert (cluster.kafka.heap, cluster.kafka.archive) == ("512M", root / "build/dist/kafka.tar")
    assert list(cluster.topics) == ["trades", "trades.dead-letter", "new"]
    assert {name: one.topics for name, one in cluster.consumers.items()} == {"collector": ("new",)}
    assert list(cluster.machines) == ["a", "b", "c"], "none of production's"
    keep_apart(cluster.path, root)


def test_a_sink_of_another_kind_replaces_the_inherited_one(root):
    cluster = load(staging(root, sinks="{warehouse: {kind: sqlite}}"), root)
    assert cluster.sinks["warehouse"].kind == "sqlite"


def test_a_chain_is_followed_from_each_files_own_folder(root):
    text = STAGING.replace("production.yml", "../inventory/staging.yml").replace("alert: null", "")
    staging(root, "kafka: {heap: 512M}")
    assert load(put(root, "more/qa.yml", text), root).kafka.heap == "512M"


@pytest.mark.parametrize(
    ("left_out", "production", "missing"),
    [
        ("name", "", {"name"}),
        ("security", "", {"security.authority"}),
        ("alert", "", {"alert"}),
        ("sinks", "", {f"sinks.warehouse.{key}" for key in ("host", "database", "password_file")}),
        ("", OFFSITE, {"offsite.url"}),
        ("", "consumers: {mine: {secrets: {KEY: key}}}", {"consumers.mine.secrets"}),
        ("", "applications: {a: {password_file: a}}", {"applications.a.password_file"}),
    ],
)
def test_what_must_differ_is_never_inherited(left_out, production, missing, root):
    path = staging(root, "", production, **{left_out: ""})
    assert refused(load, path, root).keys() == missing


def test_a_labs_freedom_from_questions_is_not_inherited(root):
    assert "lab" not in merged(staging(root, "", "lab: standfast")).tree


def test_a_shared_file_cannot_hold_what_must_differ(root):
    path = staging(root, "", "name: REMOVED")
    found = refused(load, path, root)
    assert found["witnesses"] == line_of(path.with_name("production.yml"), "witnesses:")
    assert {"hosts", "security.authority", "sinks.warehouse.database"} < found.keys()


def test_an_error_names_the_file_and_line_of_its_value(root):
    wrong = (
        "topics: {trades.dead-letter: {partitions: 0}}\nconsumers: {mine: {topics: [trades, 5]}}"
    )
    path = staging(root, "topics:\n  trades:\n    replication: x\n  new: {}\n", wrong)
    base = path.with_name("production.yml")
    assert refused(load, path, root) == {
        "topics.trades.dead-letter.partitions": line_of(base, "partitions: 0"),
        "consumers.mine.topics[1]": line_of(base, "- 5"),
        "topics.trades.replication": line_of(path, "replication"),
        "topics.new.partitions": line_of(path, "new"),
    }


@pytest.mark.parametrize(
    ("more", "key"),
    [("ports:\n#  kafka: 1\n", "ports"), ("consumers: {mien: null}", "consumers.mien")],
)
def test_nothing_is_removed_or_kept_by_mistake(more, key, root):
    assert refused(load, staging(root, more), root) == {key: "inventory/staging.yml:10"}


@pytest.mark.parametrize("base", ["staging.yml", "other.yml", "none.yml", "[a.yml]", ".", '"\\0"'])
def test_a_circle_or_a_missing_file_is_refused(base, root):
    put(root, "inventory/other.yml", "extends: ../inventory/staging.yml")
    (place,) = refused(load, staging(root, extends=base), root).values()
    assert place.endswith(".yml:1")


@pytest.mark.parametrize(
    ("key", "old", "new"),
    [
        ("name", "name: staging", "name: test"),
        ("hosts.a.address", "10.1.0.11", "10.0.0.31"),
        ("security.authority", "staging/authority", "staging/../authority/"),
        ("sinks.warehouse.database", "21, database: staging", "21, user: b, database: trades"),
        ("offsite.url", "/mnt/other", "/mnt/copy/"),
    ],
)
def test_two_environments_never_name_the_same(key, old, new, root):
    path = staging(root, "offsite: {url: /mnt/other}", OFFSITE)
    keep_apart(path, root)
    path.write_text(path.read_text().replace(old, new))
    assert list(refused(keep_apart, path, root)) == [key]
    assert len(refused(keep_apart, path.with_name("production.yml"), root)) == 1


def test_whole_files_are_compared_unless_they_are_versions_of_one_cluster(root):
    text = staging(root).with_name("production.yml").read_text()
    keep_apart(put(root, "inventory/staging.yml", text), root)
    copy = put(root, "inventory/staging.yml", text.replace("name: test", "name: staging"))
    assert {"hosts.kafka1.address", "security.authority", "sinks.warehouse.database"} < refused(
        keep_apart, copy, root
    ).keys()
    keep_apart(put(root, "inventory/staging.yml", "name: ["), root)
    keep_apart(copy.with_name("production.yml"), root)  # a broken neighbour stops nobody
    for lab in HOME.glob("inventory/lab*.yml"):
        keep_apart(lab, HOME)


def test_what_is_stored_stands_alone_and_has_nothing_of_production(root, monkeypatch):
    monkeypatch.setattr(backup, "PROJECT", root)
    odd = "consumers: {mine: {env: {A: '010', B: 'true', C: 'no', D: 'é: #'}}}"
    cluster = load(staging(root, odd, alert="{webhook: 'https://chat.test/own'}"), root)
    files = backup.files(cluster)  # the off-site copy's too
    assert next(iter(files)) == "inventory/staging.yml" and HOOK not in repr(files)
    plain = backup.without_secrets(cluster, archive.Backup({}, {}, {}, files))
    assert "chat.test" not in repr(plain.files) and "inventory/staging.yml" in plain.files
    (root / "inventory/production.yml").unlink()
    cluster.path.write_bytes(files["inventory/staging.yml"])
    assert load(cluster.path, root) == cluster


def run(root, *words):
    own = {k: v for k, v in os.environ.items() if k not in ("INVENTORY", "STANDFAST_PROJECT")}
    command = [sys.executable, "-m", "standfastctl", *words]
    return subprocess.run(command, cwd=root, env=own, capture_output=True, text=True, timeout=120)


def test_the_command_prints_the_merged_inventory_without_secrets(root):
    hidden = """
    hosts: {kafka1: {fence: [fence_ipmilan, -p, hunter2]}}
    consumers: {mine: {env: {STRIPE_KEY: hunter2, DSN: "postgres://u:hunter2@db/x", LEVEL: info}}}
    """
    staging(root, "", hidden)
    done = run(root, "inventory", "--inventory", "production")
    assert done.returncode == 0 and "hunter2" not in done.stdout and "pager" not in done.stdout
    assert yaml.safe_load(done.stdout)["consumers"]["mine"]["env"]["LEVEL"] == "info"
    found = json.loads(run(root, "inventory", "--inventory", "staging", "--json").stdout)
    assert (found["name"], found["kafka"]["heap"], "extends" in found) == ("staging", "1G", False)


@pytest.mark.parametrize("line", ["inventory", "plan", "preflight", "roll --yes"])
def test_commands_refuse_an_environment_with_productions_database(line, root):
    sinks = "{warehouse: {host: 10.0.0.21, database: trades, password_file: x}}"
    staging(root, "ssh: {config: no-logins}", sinks=sinks)
    put(root, "no-logins", "ProxyCommand false\n")  # even without the check, nothing is contacted
    done = run(root, *line.split(), "--inventory=staging")
    assert done.returncode and "staging.yml:8: sinks.warehouse.database" in done.stderr


def test_pyinfras_inventory_takes_the_short_name_and_refuses_it_too(root):
    staging(root, security="{authority: authority}")
    own = os.environ | {"INVENTORY": "staging", "STANDFAST_PROJECT": str(root)}
    command = [sys.executable, HOME / "inventory/hosts.py"]
    done = subprocess.run(command, cwd=root, env=own, capture_output=True, text=True, timeout=120)
    assert done.returncode and "staging.yml:3: security.authority" in done.stderr
