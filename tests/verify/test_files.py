"""The files on the machines are the rendered ones, whole, and closed to others."""

from __future__ import annotations

from standfastctl import connect
from standfastctl.cluster.health import services as health
from standfastctl.verify import machines
from standfastctl.verify.looks import Looks
from standfastctl.verify.outcome import hold


def test_the_files_equal_what_the_inventory_renders(looks: Looks, managed: str) -> None:
    """files as rendered"""
    hold(health.files(looks.sets(managed), looks.machine(managed)))


def test_the_system_finds_the_files_that_are_in_use(looks: Looks, managed: str) -> None:
    """links lead to current"""
    hold(health.links(looks.sets(managed), looks.machine(managed)))


def test_a_secret_is_readable_by_its_service_alone(looks: Looks, managed: str) -> None:
    """secrets closed, files root's"""
    hold(health.guarded(looks.sets(managed), looks.machine(managed)))


def test_every_archive_was_unpacked_to_its_end(looks: Looks, managed: str) -> None:
    """archives whole"""
    cluster = connect.cluster()
    paths = machines.archives(cluster, cluster.machines[managed], looks.artifacts)
    hold(health.unpacked(paths, looks.machine(managed)))


def test_the_data_directories_belong_to_their_services(looks: Looks, node: str) -> None:
    """data directories' owners"""
    cluster = connect.cluster()
    hold(health.owned(machines.owners(cluster, cluster.machines[node]), looks.machine(node)))
