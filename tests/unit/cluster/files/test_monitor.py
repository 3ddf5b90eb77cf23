"""What a monitor gets, who may reach it, and a cluster without the JMX agents."""

from __future__ import annotations

from pathlib import Path

from standfastctl.cluster.files.entrances import admitted, entrances, of_monitor
from standfastctl.cluster.files.render import FileSet, file_sets
from standfastctl.cluster.health import metrics
from standfastctl.cluster.security.identities import APPLICATIONS, of_machine
from tests.unit.inventory_base import loaded, problems
from tests.unit.verify_base import ARTIFACTS

MONITOR = "monitors: {wall: {address: 10.0.0.31}}"
WALL = "firewall: {controllers: [10.0.9.1], clients: [10.0.1.1], monitoring: [10.0.8.1]}"


def sets(root: Path, machine: str, *patches: str) -> dict[str, FileSet]:
    (root / "secret").write_text("hunter2\n")
    cluster = loaded(root, MONITOR, "consumers: {mine: REMOVED}", *patches)
    return {s.service: s for s in file_sets(cluster, cluster.machines[machine], ARTIFACTS)}


def test_without_a_firewall_it_listens_on_loopback_alone(tmp_path: Path) -> None:
    for patch, address in (("", "127.0.0.1"), (WALL, "10.0.0.31")):
        found = sets(tmp_path, "wall", patch)
        assert f'listen = "{address}:9180"' in found["page"].files["page.toml"]
        assert f"={address}:9090" in found["prometheus"].files["standfast-prometheus.service"]


def test_who_watches_reaches_the_metrics_and_nothing_else(tmp_path: Path) -> None:
    cluster = loaded(tmp_path, MONITOR, WALL)
    node = entrances(cluster, cluster.firewall)
    monitor = of_monitor(cluster, cluster.firewall, cluster.monitors["wall"])
    ports = (22, 2181, 9090, 9092, 9093, 9140, 9180)
    assert {
        source: [[port for port in ports if admitted(to, source, port)] for to in (node, monitor)]
        for source in ("10.0.0.31", "10.0.8.1", "10.0.1.1")
    } == {"10.0.0.31": [[9140], []], "10.0.8.1": [[9140], [9090, 9180]], "10.0.1.1": [[9092], []]}
    both = [of_machine(cluster, cluster.managed[name])[-1] for name in ("wall", "kafka1")]
    assert {one.authority for one in both} == {APPLICATIONS}, "they would open ZooKeeper"


def test_the_sites_own_routes_are_a_secret(tmp_path: Path) -> None:
    (tmp_path / "routes.yml").write_text("mine")
    found = sets(tmp_path, "wall", "monitors: {wall: {alertmanager: routes.yml}}")["alertmanager"]
    assert {found.files[name] for name in found.secrets} == {"mine"}


def test_a_machine_of_the_cluster_is_no_monitor(tmp_path: Path) -> None:
    said = problems(tmp_path, "monitors: {kafka1: {address: 10.0.0.11}}")
    assert "monitors.kafka1: kafka1 is taken by hosts" in said


def test_without_jmx_no_file_names_an_agent(tmp_path: Path) -> None:
    for patch, wanted in (("", {"kafka", "zookeeper", "probe"}), ("metrics: {jmx: false}", set())):
        found = sets(tmp_path, "kafka1", patch)
        assert {name for name, s in found.items() if "agent" in str(s.files)} == wanted


def test_verify_names_the_service_without_metrics(tmp_path: Path) -> None:
    cluster = loaded(tmp_path)
    served = "\nstandfast_probe_timestamp_seconds 1\nstandfast_alarms_untold 0"
    served += '\nstandfast_agent_up{server="zookeeper"} 0\nnode_textfile_scrape_error 0'
    found = metrics.served(cluster, "witness1", cluster.units("witness1").values(), served)
    assert [one.what for one in found] == ["metrics of zookeeper"]
    assert [one.what for one in metrics.scraped(cluster, cluster.hosts)] == [*cluster.witnesses]
