"""What is rebooted and patched, and in which order; when a machine may go down."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from standfastctl.cluster.maintenance import due
from standfastctl.cluster.maintenance.needs import Needs, needs
from standfastctl.cluster.observed.seen import Snapshot
from standfastctl.cluster.roll import gates
from standfastctl.cluster.roll.due import MACHINE, Due
from tests.unit.snapshots_base import seen
from tests.unit.verify_base import lab

CLUSTER = lab()
HEALTHY = seen("healthy")
FRESH = Needs("boot", 100.0)
WHOLE = Due("kafka1", MACHINE, "", "reboot", "", None)
SAID: dict[str, Any] = {
    "boot": "b0",
    "up": 7.0,
    "kernel": {"runs": "6.1.0-31-amd64", "newest": "6.1.0-31-amd64", "rebuilt": ""},
    "asked": False,
    "asked_by": [],
    "replaced": {},
    "upgrades": [],
}


@pytest.mark.parametrize(
    ("says", "why"),
    [
        ({}, ""),
        ({"kernel": {"runs": "", "newest": "", "rebuilt": ""}}, ""),  # a container
        (
            {"kernel": {**SAID["kernel"], "newest": "6.1.0-32-amd64"}},
            "kernel 6.1.0-32-amd64 is installed, 6.1.0-31-amd64 runs",
        ),
        ({"kernel": {**SAID["kernel"], "rebuilt": "6.1.129-1"}}, "replaced by 6.1.129-1"),
        ({"replaced": {"kafka.service": ["/usr/lib/x86_64-linux-gnu/libc.so.6"]}}, "libc was"),
        ({"replaced": {"kafka.service": ["/usr/lib/jvm/java-17/lib/modules"]}}, ""),
        ({"asked": True, "asked_by": ["dbus"]}, "dbus asked for it"),
        ({"asked": True}, "a package asked for it"),
    ],
)
def test_the_kernel_libc_and_packages_ask_for_a_reboot(says: dict[str, Any], why: str) -> None:
    found = needs({**SAID, **says}).reboot
    assert why in found
    assert bool(found) == bool(why)


JAVA = {"kafka.service": ("/usr/lib/jvm/java-17/lib/modules",)}


@pytest.mark.parametrize(
    ("of", "kinds"),
    [
        (FRESH, []),
        (replace(FRESH, upgrades=("openssl",)), ["install"]),
        # What is installed first may ask for the same reboot: one is enough.
        (replace(FRESH, upgrades=("openssl",), reboot="libc", replaced=JAVA), ["install"]),
        (replace(FRESH, reboot="libc", replaced=JAVA), ["reboot"]),
        (replace(FRESH, replaced=JAVA), ["restart"]),
    ],
)
def test_packages_come_before_the_reboot_and_that_in_place_of_restarts(
    of: Needs, kinds: list[str]
) -> None:
    assert [step.kind for step in due.patches(CLUSTER, HEALTHY, {"kafka1": of})] == kinds


def test_a_process_is_restarted_with_the_set_that_it_has() -> None:
    (step,) = due.patches(CLUSTER, HEALTHY, {"kafka1": replace(FRESH, replaced=JAVA)})
    assert step.fingerprint == HEALTHY.machines["kafka1"].sets["kafka"].current
    assert (step.name, step.why) == ("kafka on kafka1", ("it uses the old modules",))


def with_journal(*entries: dict[str, Any]) -> Snapshot:
    machine = replace(HEALTHY.machines["kafka2"], journal=entries)
    return replace(HEALTHY, machines={**HEALTHY.machines, "kafka2": machine})


@pytest.mark.parametrize(
    ("events", "since"),
    [
        ([], None),
        ([("begin", 300.0)], 300.0),
        ([("begin", 300.0), ("stopped", None)], 300.0),
        ([("begin", 300.0), ("begin", 300.0), ("end", 300.0)], None),
        ([("begin", 90_000.0)], None),  # a day ago
        ([("begin", None)], None),  # a roll's
    ],
)
def test_a_reboot_of_all_that_was_interrupted_goes_on(
    events: list[tuple[str, float | None]], since: float | None
) -> None:
    """By the machines' journals; each that was booted since it began is done."""
    now = HEALTHY.at
    entries = [
        {"event": event, "at": now - (ago or 0) + n} | ({"since": now - ago} if ago else {})
        for n, (event, ago) in enumerate(events)
    ]
    found = due.interrupted(with_journal(*entries))
    assert found == (None if since is None else now - since)
    if found:
        booted = {"kafka1": Needs("a", 100.0), "kafka2": Needs("b", 9e6)}
        assert [step.host for step in due.reboots(HEALTHY, booted, found)] == ["kafka2"]


def test_a_machine_is_finished_before_the_next_and_who_leads_comes_last() -> None:
    machines = dict.fromkeys(CLUSTER.voters, replace(FRESH, upgrades=("openssl",)))
    left = due.patches(CLUSTER, HEALTHY, machines)
    order = []
    while step := due.following(CLUSTER, left, HEALTHY):
        left.remove(step)
        order.append(step.host)
    controller = next(
        n for n, h in CLUSTER.hosts.items() if h.broker_id == HEALTHY.registry.controller
    )
    assert order[-1] == controller
    assert order[0] in CLUSTER.witnesses
    half = due.patches(CLUSTER, HEALTHY, {**machines, "kafka3": replace(FRESH, replaced=JAVA)})
    first = due.following(CLUSTER, half, HEALTHY)
    assert first
    assert first.name == "kafka on kafka3"


# --- may it go down? ---


def test_any_machine_of_a_healthy_cluster_may_go_down() -> None:
    for name in CLUSTER.voters:
        assert gates.before(CLUSTER, HEALTHY, replace(WHOLE, host=name)) == []


@pytest.mark.parametrize(
    "name",
    ["broker-missing", "machine-dead", "zookeeper-out-of-sync", "under-min-isr", "disk-full"],
)
def test_no_machine_goes_down_while_another_is_ill(name: str) -> None:
    ill = seen(name)
    well = [n for n in CLUSTER.hosts if CLUSTER.hosts[n].broker_id in ill.registry.brokers]
    shut = [n for n in well if gates.before(CLUSTER, ill, replace(WHOLE, host=n))]
    assert len(shut) >= len(well) - 1


def test_a_machine_whose_own_servers_are_ill_may_be_rebooted() -> None:
    ill = seen("broker-missing")
    (missing,) = [n for n, h in CLUSTER.hosts.items() if h.broker_id not in ill.registry.brokers]
    assert gates.before(CLUSTER, ill, replace(WHOLE, host=missing)) == []


def test_a_machine_with_the_only_running_consumer_stays_up() -> None:
    unit = "consumer-collector.service"
    machines = {
        name: replace(m, units={**m.units, unit: {"ActiveState": "inactive"}})
        for name, m in HEALTHY.machines.items()
        if name != "kafka1"
    }
    ill = replace(HEALTHY, machines={**HEALTHY.machines, **machines})
    (found,) = gates.before(CLUSTER, ill, WHOLE)
    assert found.what == "collector"


def test_a_witness_has_no_broker_and_still_waits_for_the_gates():
    ill = seen("healthy", topics="under-min-isr")
    (step,) = due.reboots(ill, {"witness1": FRESH}, ill.at)
    assert not step.down
    assert gates.before(CLUSTER, ill, step)
