"""The services run, stay up, and run what the inventory says."""

from __future__ import annotations

import pytest

from standfastctl import connect
from standfastctl.cluster.files.unitfile import directives
from standfastctl.cluster.health import services as health
from standfastctl.cluster.observed.look_at import PLACES
from standfastctl.cluster.roll import holds
from standfastctl.cluster.system.shell import sh
from standfastctl.verify import machines
from standfastctl.verify.looks import Looks
from standfastctl.verify.outcome import hold, unasked


def test_every_service_runs_and_will_after_a_boot(looks: Looks, managed: str) -> None:
    """active and enabled"""
    hold(health.active(looks.sets(managed), looks.machine(managed)))


def test_systemd_supervises_each_service_as_rendered(looks: Looks, managed: str) -> None:
    """supervised as rendered"""
    hold(health.supervised(looks.sets(managed), looks.machine(managed)))


def test_every_process_started_with_what_is_staged(looks: Looks, managed: str) -> None:
    """running = current = staged"""
    machine, controls = looks.machine(managed), looks.controls()
    back = {
        name: note
        for name, control in controls.items()
        for note in holds.rolled_back({name: control}, {managed: machine})
    }
    hold(health.current([s for s in looks.sets(managed) if s.service not in back], machine))
    if back:
        pytest.skip("; ".join(f"{what}; next: {do}" for what, do in back.values()))


def test_every_process_has_the_limits_of_its_unit(looks: Looks, managed: str) -> None:
    """limits as the unit asks"""
    hold(health.limits(looks.sets(managed), looks.machine(managed)))


def test_no_service_can_do_more_than_it_needs(looks: Looks, managed: str) -> None:
    """confined by systemd"""
    cluster = connect.cluster()
    command = "systemd-analyze security --no-pager"  # --json came in systemd 250
    try:
        rated = health.ratings(machines.run(cluster, cluster.managed[managed], command))
    except OSError as error:
        unasked(managed, error)
    hold(health.exposed([s.unit for s in looks.sets(managed) if s.unit], rated))


def test_each_server_has_its_class_data_archive(looks: Looks, node: str) -> None:
    """class-data archive for a fast start"""
    cluster, found = connect.cluster(), []
    for server, (home, *_) in PLACES.items():
        if server not in cluster.units(node):
            continue
        size = f"wc -c < {home}/classes.jsa || echo 0"
        (files,) = (one.files for one in looks.sets(node) if one.service == server)
        for least in directives(files[f"{server}-classes.service"]).get("ConditionMemory", ()):
            enough = f"systemd-analyze condition 'ConditionMemory={least}' >/dev/null 2>&1"
            size = f"if {enough}; then {size}; else echo needless; fi"
        command = sh(f"systemctl show --value -p ActiveState {server}-classes.service", size)
        try:
            state, size = machines.run(cluster, cluster.nodes[node], command).split()
        except (OSError, ValueError) as error:
            unasked(node, error)
        found += health.class_data(server, state, size != "0")
    hold(found)


def test_each_server_encrypts_in_native_code(node: str) -> None:
    """native crypto provider loaded"""
    cluster, found = connect.cluster(), []
    for server in cluster.native_crypto(node):
        process = f"/proc/$(systemctl show --value -p MainPID {server}.service)"
        command = sh(f"grep -o '[^/]*[.]so$' {process}/maps")  # it fails where none runs
        try:
            found += health.native_crypto(
                server, machines.run(cluster, cluster.nodes[node], command)
            )
        except OSError as error:
            unasked(node, error)
    hold(found)
