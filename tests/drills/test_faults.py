"""kill -9 of a broker, of voters and of consumers: nobody waits for a session to end.

One load goes through all of it. test_random_faults.py has hangs, crash loops and sinks that fail.
"""

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Mapping
from contextlib import suppress

import pytest

from standfast.common.kraft.controllers import Controllers
from standfast.feed.ledger import read_ledger
from standfastctl import connect
from standfastctl.cluster.files.layout import PROBE
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.roll.commands import tool
from standfastctl.drills import hosts
from standfastctl.drills.hosts import unit
from standfastctl.drills.result import Fault, Result
from standfastctl.drills.stream import Stream
from standfastctl.drills.wait import NotYet, Overdue, now, wait_until
from tests.lab.common import Figure, everywhere
from tests.lab.limits import starts_cheaper

# Seconds. The targets for a pause of acknowledgements, and of a sink at its collector's death.
# A figure is held against them, and never asserted: it depends on what else this machine does.
BROKER, CONSUMER = 2.0, 3.0
SLOW = 180.0  # seconds that whatever comes back may take on a slow machine
RATE = 100.0  # records a second

pytestmark = pytest.mark.lab("deployed", zookeeper="long", kraft="long")


@pytest.fixture(scope="module")
def stream(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Stream]:
    folder = connect.ROOT / "build" / "drills" / time.strftime("test-%Y%m%d-%H%M%S")
    with Stream(cluster, folder, name="test", rate=RATE) as running:
        with suppress(Overdue):  # on a busy machine it waits for its turn: then as it is
            wait_until(
                lambda: hosts.archived(cluster), 60, "the servers' class-data archives", every=1
            )
        running.start()
        running.healthy()
        yield running


@pytest.fixture(scope="module")
def result(stream: Stream, figure: Figure) -> Result:
    """What became of the stream, asked once, after all that befell it."""
    stream.healthy()
    assert stream.stop(), "the feed did not have everything acknowledged"
    found = stream.result()
    for fault in found.faults:
        for collector, pause in fault.stored.items():
            if killed := re.search(rf"consumer-{collector} on \w+", fault.name):
                figure(f"kill -9 of {killed[0]}: its sink stood still", pause.worst, CONSUMER)
    return found


def kill(stream: Stream, victims: Mapping[str, str]) -> Fault:
    """kill -9 of a service on each host, at the same moment; wait until all is well again. systemd
    restarted each of them, and exactly once.
    """
    stream.calm()
    was, at = everywhere(victims, lambda host: unit(stream.cluster, host, victims[host])), now()
    names = [f"{name.removesuffix('.service')} on {host}" for host, name in victims.items()]
    with stream.fault(f"kill -9 of {', '.join(names)}"):
        everywhere(victims, lambda host: hosts.signal(stream.cluster, host, victims[host]))
        for host, name in victims.items():
            hosts.restarted(stream.cluster, host, name, was[host].pid, SLOW)
        stream.healthy()
    for host, name in victims.items():
        after = unit(stream.cluster, host, name)
        assert after.state == "active"
        assert after.restarts == was[host].restarts + 1, hosts.journal(
            stream.cluster, host, name, at
        )[-2000:]
    return stream.faults[-1]


def test_a_brokers_kill_9_is_over_before_its_session_ends(
    cluster: Cluster, stream: Stream, figure: Figure
) -> None:
    """That on the controller's machine, if it has one. Its own host takes its registration out."""
    for _ in range(3):  # on a machine that stands still for seconds the voters may not hear of it
        was = stream.seen.controller()
        any_host = min(cluster.hosts, key=lambda host: host != was)
        expected = f"registered broker {cluster.hosts[any_host].broker_id}"
        with starts_cheaper(cluster, any_host, "kafka"):
            fault = kill(stream, {any_host: "kafka.service"})
        said = hosts.journal(cluster, any_host, "kafka", fault.at)
        if expected in said:
            break
    assert expected in said
    assert "NodeExists" not in said
    controller = " (the controller)" if was == any_host else ""
    figure(f"{fault.name}{controller}: acknowledgements paused", fault.acknowledged.worst, BROKER)


def test_a_voters_kill_9_ends_no_brokers_session(
    cluster: Cluster, stream: Stream, figure: Figure
) -> None:
    """A witness and a host at once: three of five are left. No broker had to register anew."""
    voters = [*list(cluster.witnesses)[-1:], next(iter(cluster.hosts))]  # the last leads, mostly

    def registered() -> dict[str, object]:
        """Every broker, with the time or the epoch of its registration."""
        if cluster.metadata == "kraft":
            with Controllers(list(cluster.controllers.values())) as quorum:
                every = quorum.image(10).brokers.items()
            brokers = {str(number): one.epoch for number, one in every if not one.fenced}
        else:
            found = connect.registry(cluster)
            brokers = {path: text for path, text in found.items() if "/brokers/ids/" in path}
        if len(brokers) < len(cluster.hosts):
            raise NotYet(f"only {', '.join(brokers)}")
        return brokers

    for _ in range(3):  # a machine that stands still for a session's time ends it as well
        before = wait_until(registered, SLOW, "every broker to be registered")
        with starts_cheaper(cluster, voters[-1], cluster.quorum.service):
            fault = kill(stream, dict.fromkeys(voters, cluster.quorum.unit))
            serves = tool(f"standfast wait {PROBE} {cluster.quorum.service} --deadline {SLOW}")
            connect.run(cluster, voters[-1], serves, 2 * SLOW)
        after = wait_until(registered, SLOW, "every broker to be registered")
        if after == before:
            break
    assert after == before
    figure(f"{fault.name}: acknowledgements paused", fault.acknowledged.worst, BROKER)


def test_a_consumer_goes_on_after_kill_9_before_its_session_ends(
    cluster: Cluster, stream: Stream, figure: Figure
) -> None:
    """Each host loses another one at once. Its partitions wait for it: no other host gets them."""
    names = list(cluster.consumers)
    victims = {
        host: f"consumer-{names[number % len(names)]}.service"
        for number, host in enumerate(cluster.hosts)
    }
    fault = kill(stream, victims)
    for host in cluster.hosts:
        for collector in stream.collectors:
            name = f"consumer-{collector}.service"
            if victims[host] != name:
                assert "assigned: " not in hosts.journal(cluster, host, name, fault.at), (
                    f"{name} on {host}"
                )
    figure(f"{fault.name}: acknowledgements paused", fault.acknowledged.worst, CONSUMER)


def test_nothing_acknowledged_is_missing_and_nothing_is_twice(
    stream: Stream, result: Result
) -> None:
    assert result.problems() == []
    # A number that the feed left out would be looked for in no sink.
    assert read_ledger(stream.ledger).acknowledged.pairs() == [[1, result.acknowledged]]
    assert result.sinks, "no sink was looked at"
    for sink in result.sinks.values():
        assert (len(sink.verdict.missing), sink.verdict.twice, sink.conflicts) == (0, 0, 0)
        assert sink.verdict.stored == result.acknowledged
        assert not sink.beyond
