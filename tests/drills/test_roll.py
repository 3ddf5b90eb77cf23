"""Good and bad changes are rolled under load, and a roll is interrupted."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.demo import hosts
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import Done, Running, roll
from standfastctl.demo.hosts import unit
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.queries import ask
from standfastctl.tasks.roll.dynamic import elect_preferred
from tests.drills.common import (
    LITTLE,
    RESTARTS,
    flowing,
    servers,
    staged,
    wait_for_the_lock,
    went_well,
)
from tests.lab.common import Figure, inventory_with, links, of_voters, processes

WHOLE = 90.0  # seconds: the target
# A class that is not there: the broker ends while it starts.
NO_BROKER_STARTS = {"metric.reporters": "org.example.Missing"}
# It starts, and hardly anybody can connect to it.
NEVER_REJOINS = {"max.connections.per.ip": "1"}
STAGED_GOES_LIVE = (  # without a roll
    "sh -c 'cd /etc/standfast/kafka && ln -sfn $(readlink staged) current && "
    "systemctl daemon-reload && systemctl restart --no-block kafka'"
)

pytestmark = pytest.mark.lab("deployed", zookeeper="long", spoils=True)


def _host(line: str) -> str:
    found = re.search(r" on (\w+):", line)
    assert found, line
    return found[1]


def _rolled(cluster: Cluster, changed: Path, stream: Stream, *services: str) -> dict[str, Done]:
    """Stage a change, and roll these services over every machine, each as a fault of the stream."""
    before, done = processes(cluster), {}
    staged(changed)
    assert processes(cluster) == before, "the deploy restarted something"
    for service in services:
        with stream.fault(f"roll of {service}"):
            done[service] = went_well(roll(changed, "--only", service))
    after = processes(cluster)
    for host, found in before.items():
        now = after[host]
        # What systemd itself had to start again (see `servers`) is not of the roll.
        rolled = {
            n for n, u in found.items() if now[n].pid != u.pid and now[n].restarts <= u.restarts
        }
        expected = {f"{service}.service" for service in services} & set(found)
        assert rolled == expected, f"{host}: only what is stale and chosen is restarted"
    assert "nothing to roll" in went_well(roll(changed, "--only", ",".join(services))).text
    return done


def _put_back(cluster: Cluster, never: Path, service: str, figure: Figure) -> None:
    """Roll a change with which a service does not start: it is stopped at the first machine, which
    gets its last good set back.
    """
    was, before = links(cluster), servers(cluster)
    done = roll(never, "--only", service)
    assert done.code == 1, done.text
    first = _host(next(line for line in done.text.splitlines() if ": restarting it" in line))
    assert "rolled back, and is healthy" in done.text
    assert "org.example.Missing" in done.text, "its own error is shown"
    assert live(links(cluster), service) == live(was, service)
    after = servers(cluster)
    others = [host for host in cluster.voters if host != first]
    assert {h: after[h] for h in others} == {h: before[h] for h in others}
    assert unit(cluster, first, f"{service}.service").state == "active"
    figure(f"a change with which {service} does not start: stopped and put back", done.seconds)


def live(found: dict[str, str | OSError], service: str) -> dict[str, list[str]]:
    """Where `current` and `good` of a service's sets point, on each host."""
    lines = {host: str(text).splitlines() for host, text in found.items()}
    return {h: [of for of in lines[h] if re.match(f"{service}/(current|good) ", of)] for h in lines}


@pytest.mark.lab("deployed", zookeeper="lab", spoils=True)
def test_a_bad_change_is_rolled_back_at_the_first_broker_and_a_good_one_reaches_all(
    cluster: Cluster, tmp_path: Path, figure: Figure
) -> None:
    with flowing(cluster, "roll", LITTLE) as stream:
        never = inventory_with(cluster, tmp_path, kafka__settings=NO_BROKER_STARTS)
        staged(never)
        _put_back(cluster, never, "kafka", figure)
        changed = inventory_with(cluster, tmp_path, kafka__settings=RESTARTS)
        done = _rolled(cluster, changed, stream, "kafka")["kafka"]
        figure("roll of kafka: the whole", done.seconds, WHOLE)


def test_a_roll_goes_on_though_brokers_and_its_controller_die(
    cluster: Cluster, tmp_path: Path
) -> None:
    """Kafka's controller is killed while another broker restarts; then the roll itself; a second
    one that begins meanwhile is refused.
    """
    changed = inventory_with(
        cluster, tmp_path, kafka__settings=RESTARTS, **of_voters(cluster, heap="144M")
    )
    with flowing(cluster, "roll-faults", LITTLE) as stream:
        staged(changed)
        controller = stream.seen.controller()
        assert controller
        with Running(changed, "roll", "--yes") as rolling:
            rolling.says(": restarting it", LONG)
            second = roll(changed)
            assert second.code == 1, second.text
            assert "a roll by " in second.text
            first = _host(rolling.says(r"kafka on \w+: restarting it", LONG))
            assert first != controller, "the controller's broker comes last"
            hosts.signal(cluster, controller, "kafka.service")
            rolling.says(f"kafka on {first}: healthy", LONG)
            at = unit(cluster, first, "kafka.service")
            rolling.says(r"kafka on \w+: restarting it", LONG)
            rolling.kill()
        wait_for_the_lock(cluster)
        done = went_well(roll(changed))
        assert f"kafka on {first}: restarting" not in done.text
        assert unit(cluster, first, "kafka.service") == at, "what was done is not done again"
        assert "nothing to roll" in went_well(roll(changed)).text
    assert deploy(changed).changes == 0


def test_what_kafka_takes_while_it_runs_is_applied_without_a_restart(
    cluster: Cluster, tmp_path: Path
) -> None:
    before = processes(cluster)
    live = {"num.io.threads": "12", "log.cleaner.backoff.ms": "20000"}
    changed = inventory_with(cluster, tmp_path, kafka__settings=live)
    staged(changed)
    done = went_well(roll(changed))
    assert "without a restart" in done.text
    assert processes(cluster) == before
    for host in cluster.hosts.values():
        assert ask.overrides(cluster, host.broker_id) == {"settings": live}
    assert "nothing to roll" in went_well(roll(changed)).text
    # A broker that restarts reads it from its file, and the override is taken away again.
    name = next(iter(cluster.hosts))
    number = cluster.hosts[name].broker_id
    connect.run(cluster, name, "systemctl restart kafka.service", seconds=120)
    wait_until(lambda: "settings" in ask.overrides(cluster, number), LONG, "the broker to answer")
    went_well(roll(changed))
    assert ask.overrides(cluster, number) == {"settings": {}}


def test_a_broker_that_comes_up_and_does_not_rejoin_gets_its_last_good_set_back(
    cluster: Cluster, tmp_path: Path
) -> None:
    first, *_ = cluster.hosts
    risks = cluster.risks | {f"kafka.settings.{name}": "a drill needs it" for name in NEVER_REJOINS}
    accepted = [{"setting": setting, "reason": reason} for setting, reason in risks.items()]
    bad = inventory_with(cluster, tmp_path, kafka__settings=NEVER_REJOINS, accept_risk=accepted)
    with flowing(cluster, "roll-rejoin", LITTLE):
        staged(bad)
        was = links(cluster)
        done = roll(bad, "--wait", "90", "--only", first)
        assert (done.code, "rolled back, and is healthy" in done.text) == (1, True), done.text
        assert live(links(cluster), "kafka") == live(was, "kafka")
        staged(cluster.path)
    assert "nothing to roll" in went_well(roll(cluster.path)).text


def _without_followers(cluster: Cluster) -> dict[str, str]:
    """The settings with which the first broker refuses the other hosts."""
    _, *others = cluster.hosts.values()
    return {"max.connections.per.ip.overrides": ",".join(f"{h.address}:0" for h in others)}


@pytest.mark.lab("deployed", kraft="long", spoils=True)
def test_a_stopped_broker_that_shuts_out_its_followers_gets_its_last_good_set_back(
    cluster: Cluster, tmp_path: Path
) -> None:
    """The operator stops it, as the gate advises, and rolls without correcting the inventory."""
    first, *_ = cluster.hosts.values()
    bad = inventory_with(cluster, tmp_path, kafka__settings=_without_followers(cluster))

    def alone() -> bool:
        seen = snapshot(ask.everything(cluster, {}, ["topics"])).topics
        elect_preferred(cluster, seen)
        canary = seen.topics.get(cluster.canary.name)
        return bool(canary) and any(p.isr == (first.broker_id,) for p in canary.partitions)

    with flowing(cluster, "roll-stopped", LITTLE):
        staged(bad)
        was = links(cluster)
        connect.run(cluster, first.name, STAGED_GOES_LIVE)
        wait_until(alone, LONG, "its followers to fall out of sync", every=2)
        connect.run(cluster, first.name, "systemctl stop kafka.service", seconds=LONG)
        done = roll(bad, "--wait", "90", "--only", first.name)
        assert "rolled back, and is healthy" in done.text, done.text
        assert "a canary's acknowledgement" in done.text, done.text
        assert live(links(cluster), "kafka") == live(was, "kafka")
        staged(cluster.path)
