"""`init` writes a project that loads as it is, or writes nothing."""

import re
from pathlib import Path

import pytest

from standfastctl import init, project
from standfastctl.archives import servers
from standfastctl.cluster.inventory.load import load
from standfastctl.errors import RefusedError, UsageError

THREE = "10.0.0.11,10.0.0.12,10.0.0.13"
SOURCE = init._source


@pytest.fixture
def create(tmp_path, monkeypatch):
    config = tmp_path / "ssh config"
    config.write_text("Host kafka2\n Port 2222\nHost 10.0.* 192.0.2.*\n User ops\n")
    monkeypatch.setattr(init, "_source", lambda _: "10.0.9.5")

    def create(hosts=THREE, witnesses="", user="", **more):
        init.main(tmp_path / "new", hosts, witnesses, user, str(config), **more)
        return load(tmp_path / "new" / "inventory/production.yml", tmp_path / "new")

    return create


def test_the_inventory_needs_no_editing(create, tmp_path, capsys):
    cluster = create("a=10.0.0.11,10.0.0.12,c=10.0.0.13", "10.0.0.14,10.0.0.15")
    assert list(cluster.voters) == ["a", "kafka2", "c", "witness1", "witness2"]
    assert cluster.tls and not cluster.is_lab and cluster.ssh.user is None
    assert (cluster.firewall.controllers, cluster.firewall.ssh_ports) == (("10.0.9.5",), (22, 2222))
    assert project.inventories(tmp_path / "new") == [cluster.path]
    assert cluster.consumers["large-trades"].handler == "large_trades:handle"
    schema = cluster.path.read_text().splitlines()[0].partition("$schema=")[2]
    assert (cluster.path.parent / schema).is_file()
    assert "/inventory/secrets/" in (tmp_path / "new/.gitignore").read_text().split()
    steps = capsys.readouterr().out.partition("Next:")[2]
    assert "#" not in steps and "--bootstrap 10.0.0.11:9092" in steps and "--spool" in steps


@pytest.mark.parametrize(("options", "mode"), [({}, "zookeeper"), ({"metadata": "kraft"}, "kraft")])
def test_each_mode_gets_the_kafka_that_is_built_for_it(options, mode, create):
    cluster = create(witnesses="10.0.0.14,10.0.0.15", **options)
    assert (cluster.metadata, len(cluster.voters)) == (mode, 5)
    assert cluster.kafka.archive.name == servers.place(servers.KAFKA[mode]).name


@pytest.mark.parametrize(("hosts", "witnesses", "voters"), [(4, 0, 3), (6, 0, 5), (5, 2, 5)])
def test_the_ensemble_is_odd_and_at_most_five(hosts, witnesses, voters, create):
    addresses = [f"10.0.0.{n + 1}" for n in range(hosts + witnesses)]
    assert len(create(",".join(addresses[:hosts]), ",".join(addresses[hosts:])).voters) == voters


@pytest.mark.parametrize(("hosts", "mode"), [(3, "zookeeper"), (4, "zookeeper"), (4, "kraft")])
def test_above_three_brokers_it_advises_kraft(hosts, mode, create, capsys):
    create(",".join(f"10.0.0.{n}" for n in range(1, hosts + 1)), metadata=mode)
    assert ("--metadata kraft" in capsys.readouterr().out) == ((hosts, mode) == (4, "zookeeper"))


def test_without_hosts_it_says_what_to_edit(create, capsys):
    assert create("", user="admin").ssh.user == "admin"
    assert "# edit inventory/production.yml" in capsys.readouterr().out


def test_without_a_route_it_says_what_the_firewall_lacks(create, capsys, monkeypatch):
    monkeypatch.setattr(init, "_source", lambda _: None)
    create()
    assert "firewall.controllers" in capsys.readouterr().out


def test_loopback_is_no_address_for_the_firewall():
    assert SOURCE("127.0.0.1") is None


@pytest.mark.parametrize(
    ("options", "says"),
    [
        ({"hosts": "kafka1.example.com"}, "is no IPv4 address"),
        ({"hosts": "10.0.0.11,10.0.0.12"}, "must be at least 3"),
        ({"hosts": f"{THREE},10.0.0.11"}, "10.0.0.11 is taken by kafka1"),
        ({"hosts": f"{THREE},kafka1=10.0.0.14"}, "kafka1"),
        ({"hosts": f"{THREE},-x=10.0.0.14"}, "a name has lower-case letters"),
        ({"witnesses": "10.0.0.14"}, "two or none"),
        ({"user": "a, port: 1"}, "ssh.user"),
        ({"metadata": "raft"}, "--metadata: must be zookeeper or kraft, is raft"),
    ],
)
def test_a_wrong_option_writes_nothing(options, says, create, tmp_path):
    with pytest.raises(UsageError, match=re.escape(says)):
        create(**options)
    assert not (tmp_path / "new").exists()


@pytest.mark.parametrize("name", [".gitignore", "inventory"])
def test_a_file_in_the_way_is_kept_and_nothing_is_written(name, create, tmp_path):
    mine = tmp_path / "new" / name
    mine.parent.mkdir()
    mine.write_text("mine")
    with pytest.raises(RefusedError, match=f"in the way: {mine}"):
        create()
    assert list(mine.parent.iterdir()) == [mine] and mine.read_text() == "mine"


def test_a_failed_write_leaves_no_file_behind(tmp_path, monkeypatch):
    opened = Path.open

    def full(path, *words, **more):
        if path.name == "b":
            raise OSError(28, "No space left on device")
        return opened(path, *words, **more)

    monkeypatch.setattr(Path, "open", full)
    with pytest.raises(OSError, match="No space"):
        init._write(tmp_path, {"a": "1", "b": "2"})
    assert list(tmp_path.iterdir()) == []


# --- one more environment ---

OTHERS = "10.1.0.11,10.1.0.12,10.1.0.13"


def add(tmp_path, name="staging", hosts=OTHERS, witnesses="", **more):
    init.main(tmp_path / "new", hosts, witnesses, "", "", environment=name, **more)
    return tmp_path / f"new/inventory/{name}.yml"


def test_an_added_environment_has_at_most_12_lines_and_gets_a_new_topic(create, tmp_path):
    production = create()
    staging = add(tmp_path, witnesses="10.1.0.14,10.1.0.15")
    assert len(staging.read_text().splitlines()) <= 12
    text = production.path.read_text().replace("topics:\n", "topics:\n  new: {partitions: 1}\n", 1)
    production.path.write_text(text)
    cluster = load(staging, tmp_path / "new")
    assert (cluster.name, len(cluster.voters), "new" in cluster.topics) == ("staging", 5, True)
    assert cluster.security.authority != production.security.authority
    assert len(project.inventories(tmp_path / "new")) == 2
    third = add(tmp_path, "qa", OTHERS.replace("10.1.", "10.2."))
    assert "extends: production.yml" in third.read_text()


def test_an_added_environment_has_nothing_that_is_productions(
    create, tmp_path, capsys, monkeypatch
):
    production = create().path
    more = """sinks:
  db: {kind: postgresql, host: db.test, database: real, user: u, password_file: real, authority: ca}
"""
    text = production.read_text().replace("sinks:\n", more)
    text = text.replace("    files: [app]\n", "    files: [app]\n    secrets: {KEY: real}\n")
    production.write_text(f"{text}alert: {{webhook: 'https://pager.test/real'}}\n")
    monkeypatch.setattr(init, "_source", lambda _: "10.1.9.5")
    cluster = load(add(tmp_path), tmp_path / "new")
    assert "real" not in repr(cluster) and "db.test" not in repr(cluster)
    assert cluster.firewall.controllers == ("10.0.9.5", "10.1.9.5")
    assert "sinks.db.host" in capsys.readouterr().out, "it is left to edit"


@pytest.mark.parametrize(
    "given",
    [{"hosts": THREE}, {"hosts": ""}, {"hosts": "10.1.0.11"}, {"name": "../x"}, {"name": ""},
     {"name": "production"}, {"metadata": "kraft"}],
)  # fmt: skip
def test_a_wrong_environment_is_not_added(given, create, tmp_path):
    create()
    before = {path: path.read_bytes() for path in tmp_path.rglob("*.yml")}
    with pytest.raises((UsageError, RefusedError)):
        add(tmp_path, **given)
    assert {path: path.read_bytes() for path in tmp_path.rglob("*.yml")} == before


def test_a_new_projects_first_environment_can_be_named(create, tmp_path):
    assert load(add(tmp_path), tmp_path / "new").name == "staging"
    assert [path.name for path in project.inventories(tmp_path / "new")] == ["staging.yml"]


def test_the_example_role_runs_once_its_lines_are_uncommented(create, tmp_path):
    cluster = create()
    assert not cluster.roles
    cluster.path.write_text(re.sub("(?m)^# (roles:|  iostat:)", r"\1", cluster.path.read_text()))
    folder = tmp_path / "new" / load(cluster.path, tmp_path / "new").roles["iostat"].folder
    assert (folder / re.search('src="(.*)"', (folder / "deploy.py").read_text())[1]).is_file()
    assert list(folder.glob("test_*.py"))
