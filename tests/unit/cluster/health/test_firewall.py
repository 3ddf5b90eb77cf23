"""Are the rules that hold those that are rendered? Looked at in a real kernel, and judged."""

from __future__ import annotations

import json
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.health.machines import firewall, other_firewalls
from standfastctl.cluster.model import Firewall
from standfastctl.cluster.observed import snapshot
from standfastctl.cluster.observed.look_at import WALL
from standfastctl.cluster.observed.seen import FirewallSeen, MachineSeen, Snapshot
from standfastctl.cluster.plan.plan import plan
from tests.unit import snapshots_base as captured
from tests.unit.files_base import wall
from tests.unit.network_base import alone
from tests.unit.verify_base import lab, machine, registry, sets, topics

WANTED = wall(replace(lab(), firewall=Firewall(controllers=("10.0.9.0/24", "10.0.10.0/24"))))
LOOK = """
import json, sys
from standfastctl.queries import look

look.FIREWALL = sys.argv[1]
print(json.dumps(look.firewall("standfast-firewall.service")))
"""


def looked(tmp_path: Path, *done: str) -> FirewallSeen:
    """What is seen of the rules once the shell did these things."""
    rules = tmp_path / "firewall.nft"
    rules.write_text(WANTED.files["firewall.nft"])
    script = "\n".join((f"nft -f {rules}", *done, 'exec "$@"'))
    printed = alone("sh", "-ec", script, "sh", sys.executable, "-c", LOOK, str(rules))
    answer = captured.answers("healthy")["machines"]["kafka1"]
    seen = snapshot.machine({**answer, "firewall": json.loads(printed)}).firewall
    assert seen
    return replace(seen, enabled=True)  # nothing is, on a machine without systemd


def said(seen: FirewallSeen) -> str:
    return " | ".join(map(str, firewall(machine(firewall=seen))))


@pytest.mark.parametrize(
    ("done", "says"),
    [
        ("true", ""),
        ("nft add element inet standfast refused '{ 10.0.0.99 . 22 }'", ""),
        ("nft add table inet site", ""),
        ("nft flush ruleset", "rules that admit the inventory's addresses"),
        ("nft insert rule inet standfast input accept", "accept"),
        ("nft flush chain inet standfast input", 'iifname "lo" accept'),
    ],
)
def test_rules_that_somebody_changed_are_found(tmp_path: Path, done: str, says: str) -> None:
    found = said(looked(tmp_path, done))
    assert bool(found) is bool(says)
    assert says in found


def test_rules_that_the_next_boot_would_not_load_are_found() -> None:
    assert "not loaded at the next boot" in said(FirewallSeen("rules", "rules", False))


def test_another_firewall_is_said_with_what_to_do() -> None:
    seen = machine(firewall=FirewallSeen("rules", "rules", True, ("ufw",)))
    (found,) = other_firewalls(lab(), seen)
    assert found.what == "ufw"
    assert found.look == "it must admit the traffic too: ufw allow 9092,2181,2888,3888,9140/tcp"
    assert other_firewalls(lab(), machine()) == []


# --- what a plan says of it ---


def mended(seen: MachineSeen, *more: FileSet) -> list[str]:
    mine = {"kafka1": [*sets("kafka1"), *more]}
    at = Snapshot(0.0, {}, registry(), {}, topics(), {"kafka1": seen})
    return [mend.what for mend in plan(lab(), mine, at, []).mends if "firewall:" in mend.what]


def test_a_plan_tells_what_a_deploy_does_about_the_rules() -> None:
    there = machine().links | {WALL: "/etc/standfast/firewall/current/standfast-firewall.service"}
    assert mended(machine()) == []
    assert mended(machine(links=there)) == ["firewall: remove it, since the inventory has none"]
    held, gone = FirewallSeen("rules", "rules", True), FirewallSeen("", "rules", True)
    assert mended(machine(links=there, firewall=held), WANTED) == []
    assert mended(machine(links=there, firewall=gone), WANTED) == ["firewall: load its rules"]
