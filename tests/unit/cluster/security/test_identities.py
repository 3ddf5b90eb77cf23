"""Who is who, and that every place which writes it down says the same."""

from __future__ import annotations

import tomllib
from pathlib import Path

from standfast import clients
from standfastctl.cluster.files import layout
from standfastctl.cluster.files.entrances import admitted, entrances
from standfastctl.cluster.files.render import file_sets
from standfastctl.cluster.model import Cluster, Firewall
from standfastctl.cluster.security import identities
from standfastctl.cluster.security.grants import Grant, grants
from standfastctl.cluster.security.identities import of_machine
from standfastctl.cluster.security.quotas import quotas
from standfastctl.cluster.settings.values import (
    Setting,
    broker_settings,
    consumer_settings,
    producer_settings,
    zookeeper_settings,
)
from tests.unit.inventory_base import PLAIN, loaded
from tests.unit.verify_base import ARTIFACTS

SECURITY = "security: {authority: authority}"


def test_each_machine_has_the_identities_of_what_runs_on_it(tmp_path: Path) -> None:
    cluster = loaded(tmp_path, SECURITY)
    found = {i.name: i.subject for i in of_machine(cluster, cluster.hosts["kafka1"])}
    assert found == {
        "root": "CN=operator,O=test",
        "zookeeper": "CN=zookeeper,O=test",
        "kafka": "CN=kafka,O=test",
        "collector": "CN=collector,OU=applications,O=test",
        "mine": "CN=mine,OU=applications,O=test",
        "metrics": "CN=metrics,OU=applications,O=test",
    }
    witness = of_machine(cluster, cluster.witnesses["witness1"])
    assert [i.name for i in witness] == ["root", "zookeeper", "metrics"]


def every_setting(cluster: Cluster) -> list[Setting]:
    host, collector = cluster.hosts["kafka1"], cluster.consumers["collector"]
    return [
        *broker_settings(cluster, host),
        *zookeeper_settings(cluster, host),
        *consumer_settings(cluster, collector),
        *producer_settings(cluster, "collector"),
    ]


def test_the_servers_and_clients_read_the_files_that_an_identity_has(tmp_path: Path) -> None:
    cluster = loaded(tmp_path, SECURITY)
    there = {
        f"{layout.IDENTITIES}/{identity.name}/{file}"
        for identity in of_machine(cluster, cluster.hosts["kafka1"])
        for file in (identities.OWN, *identity.believed)
    }
    named = {s.value for s in every_setting(cluster) if s.value.startswith(layout.IDENTITIES)}
    assert len(named) == 7
    assert named <= there
    assert str(clients.IDENTITIES) == layout.IDENTITIES
    assert (clients.OWN, clients.SERVERS) == (identities.OWN, identities.SERVERS)


def test_the_brokers_and_the_operator_may_do_everything(tmp_path: Path) -> None:
    cluster = loaded(tmp_path, SECURITY)
    found = {s.name: s.value for s in every_setting(cluster)}
    operator = identities.operator(cluster).subject
    brokers = identities.subject("test", "kafka")
    assert found["super.users"].split(";") == [f"User:{brokers}", f"User:{operator}"]
    assert found["X509AuthenticationProvider.superUser"] == operator


def test_without_security_nothing_of_it_is_written(tmp_path: Path) -> None:
    cluster = loaded(tmp_path, PLAIN)
    assert [s.name for s in every_setting(cluster) if "ssl" in s.name.lower()] == []
    assert grants(cluster) == []


def test_with_it_no_server_has_a_port_without_tls(tmp_path: Path) -> None:
    names = {s.name: s.value for s in every_setting(loaded(tmp_path, SECURITY))}
    assert "clientPort" not in names
    assert names["listeners"] == "SSL://10.0.0.11:9092"


def test_an_application_may_do_what_its_entry_needs(tmp_path: Path) -> None:
    cluster = loaded(tmp_path, SECURITY)

    def of(name: str) -> set[tuple[str, str, str]]:
        who = f"User:{identities.application(cluster, name).subject}"
        return {(g.kind, g.name, g.operation) for g in grants(cluster) if g.principal == who}

    assert of("feed") == {
        ("topic", topic, operation)
        for topic in ("trades", "trades.dead-letter")
        for operation in ("write", "describe_configs")
    }
    assert of("mine") == {
        ("group", "mine", "read"),
        ("group", "mine+control", "describe"),
        ("topic", "standfast.canary", "describe"),
        ("topic", "trades", "read"),
        ("topic", "trades", "describe_configs"),
    }
    assert of("collector") == {
        ("group", "collector", "read"),
        ("group", "collector+audit", "read"),
        ("group", "collector+control", "describe"),
        ("group", "collector+dismissed", "read"),
        ("topic", "trades", "read"),
        ("topic", "trades", "describe_configs"),
        ("topic", "standfast.canary", "read"),
        ("topic", "trades.dead-letter", "read"),
        ("topic", "trades.dead-letter", "write"),
        ("topic", "trades.dead-letter", "describe_configs"),
    }
    assert all(isinstance(grant, Grant) for grant in grants(cluster))


def test_after_a_revoked_identity_comes_one_of_another_name(tmp_path: Path) -> None:
    cluster = loaded(tmp_path, "security: {authority: authority, revoked: [feed, feed.2]}")
    assert identities.application(cluster, "feed").subject == "CN=feed.3,OU=applications,O=test"
    assert identities.application(cluster, "feed").name == "feed"  # its folder stays
    assert identities.application(cluster, "mine").common == "mine"
    found = {
        (g.kind, g.operation) for g in grants(cluster) if g.principal.startswith("User:CN=feed,")
    }
    assert found == {(kind, "not all") for kind in ("topic", "group", "transactional_id")}
    assert any(g.principal.startswith("User:CN=feed.3,") for g in grants(cluster))


def test_an_application_with_a_password_has_a_listener_of_its_own(tmp_path: Path) -> None:
    own = "applications: {old: {reads: [trades], password_file: old.password}}"
    cluster = loaded(tmp_path, own, "ports: {kafka_passwords: 9099}")
    assert "User:old" in {grant.principal for grant in grants(cluster)}
    assert "User:old" in {quota.principal for quota in quotas(cluster)}
    with_it = {s.name: s.value for s in every_setting(cluster)}
    assert with_it["listeners"] == "SSL://10.0.0.11:9092,SASL_SSL://10.0.0.11:9099"
    assert with_it["sasl.enabled.mechanisms"] == "SCRAM-SHA-512"
    wall = Firewall(("10.0.9.0/24",), clients=("10.0.1.0/24",))
    assert admitted(entrances(cluster, wall), "10.0.1.7", 9099)

    without = loaded(tmp_path)
    assert not [s.name for s in every_setting(without) if "sasl" in s.name]
    assert not admitted(entrances(without, wall), "10.0.1.7", 9094)


def test_a_password_goes_to_the_hosts_in_a_file_that_root_alone_reads(tmp_path: Path) -> None:
    own = "applications: {old: {reads: [trades], password_file: old.password}}"
    cluster = loaded(tmp_path, own, "consumers: {mine: REMOVED}")
    (tmp_path / "old.password").write_text('corr"ect\n')
    (tmp_path / "secret").write_text("hunter2")
    sets = file_sets(cluster, cluster.hosts["kafka1"], ARTIFACTS)
    ((found, file),) = [(s, n) for s in sets for n, text in s.files.items() if 'corr\\"' in text]
    assert (found.service, found.user, found.secrets) == ("topics", "root", {file})
    assert tomllib.loads(found.files[file]) == {"passwords": {"old": 'corr"ect'}}
    assert tomllib.loads(found.files["topics.toml"])["passwords"] == ["old"]


def test_what_the_user_brings_gets_a_share_of_a_broker_and_the_rest_all(tmp_path: Path) -> None:
    cluster = loaded(
        tmp_path, "applications: {billing: {reads: [trades], quota: {reads: 2MB, requests: 50}}}"
    )
    found = {(q.principal.split(",")[0][8:], q.what): q.most for q in quotas(cluster)}
    assert found == {
        ("mine", "producer_byte_rate"): 10_000_000,
        ("mine", "consumer_byte_rate"): 50_000_000,
        ("mine", "request_percentage"): 200,
        ("billing", "producer_byte_rate"): 10_000_000,
        ("billing", "consumer_byte_rate"): 2_000_000,
        ("billing", "request_percentage"): 50,
    }


def test_an_application_of_the_users_own_may_do_what_its_entry_says(tmp_path: Path) -> None:
    own = "{writes: [trades], reads: [trades.dead-letter], transactional: billing-}"
    cluster = loaded(
        tmp_path,
        f"applications: {{billing: {own}, report: {{reads: [trades], group: reports}}}}",
        "consumers: {mine: {writes: [trades.dead-letter]}}",
    )
    found = {(g.principal.split(",")[0][8:], g.kind, g.name, g.operation) for g in grants(cluster)}
    assert {grant[1:] for grant in found if grant[0] == "billing"} == {
        ("topic", "trades", "write"),
        ("topic", "trades", "describe_configs"),
        ("topic", "trades.dead-letter", "read"),
        ("topic", "trades.dead-letter", "describe_configs"),
        ("group", "billing", "read"),
        ("transactional_id", "billing-…", "write"),
    }
    assert {grant[1:] for grant in found if grant[0] == "report"} == {
        ("topic", "trades", "read"),
        ("topic", "trades", "describe_configs"),
        ("group", "reports", "read"),
    }
    assert ("mine", "topic", "trades.dead-letter", "write") in found
    assert {"billing", "report"} <= set(identities.applications(cluster))
    # They run elsewhere: no machine of the cluster has their keys.
    assert not {"billing", "report"} & {
        i.name for i in of_machine(cluster, cluster.hosts["kafka1"])
    }
