"""The last stand by hand and the way back, with wrong turns.

All voters but one host's die. The tests go on from each other, in this order, under one load.
"""

from __future__ import annotations

import time
from collections.abc import Iterator

import pytest

from drills import monitor
from drills.ground import Ground
from drills.judge import copies
from standfast.common.servers import questions
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.demo import hosts
from standfastctl.demo.fab import Done, Running, fab
from standfastctl.demo.outside import outside
from standfastctl.demo.power import boot
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG, now, wait_until
from standfastctl.lab.machine import Lab
from standfastctl.tasks.recovery.modes import MODES
from standfastd.servers.voters import BY_METADATA
from tests.lab.common import Figure

FIRST = 30.0  # seconds from the command to the first acknowledgement: the target
WATCHED = 5.0  # seconds more: its start is tried again and again
pytestmark = pytest.mark.lab("deployed", zookeeper="long", kraft="release")


@pytest.fixture(scope="module")
def stream(
    cluster: Cluster, lab: Lab, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Stream]:
    """A load; afterwards the lab is whole, whatever a test left."""
    folder = tmp_path_factory.mktemp("last-stand")
    with Stream(cluster, folder, rate=100, name="last-stand") as running:
        running.thin()
        running.start()
        running.healthy()
        try:
            yield running
        finally:
            it = Ground(cluster, lab, running, folder / "faults.jsonl", print)
            it.heal()
            for host in (name for _ in cluster.voters for name in cluster.voters):
                if not narrowed(cluster):
                    break
                rejoin(cluster, host, "--discard")
            it.in_sync()


@pytest.fixture(scope="module")
def survivor(cluster: Cluster) -> str:
    return list(cluster.hosts)[1]


@pytest.fixture(scope="module")
def dead(cluster: Cluster, survivor: str) -> list[str]:
    return [name for name in cluster.voters if name != survivor]


def last_stand(cluster: Cluster, host: str, *words: str) -> Done:
    return fab(cluster.path, "last-stand", host, *words)


def rejoin(cluster: Cluster, host: str, *words: str) -> Done:
    return fab(cluster.path, "rejoin", host, *words)


def narrowed(cluster: Cluster) -> dict[str, str]:
    """The files of a last stand by machine, or why one cannot be asked."""
    look = "ls -A /etc/standfast/ensemble || true"
    left = connect.each(cluster.voters, lambda name: connect.run(cluster, name, look))
    return {name: str(files) for name, files in left.items() if str(files).strip()}


def alone(cluster: Cluster, name: str) -> bool:
    """Whether a voter answers, and serves nobody."""
    every = MODES[cluster.metadata].addresses(cluster)
    return BY_METADATA[cluster.metadata].modes(every, 2.0).get(name) == ""


def refused(done: Done, why: str, code: int = 1) -> None:
    assert done.code == code, done.text
    assert why in done.text, done.text
    assert code == 2 or "next: " in done.text, "what to do next is not said"


def test_while_the_quorum_serves_there_is_nothing_to_do(
    cluster: Cluster, stream: Stream, survivor: str
) -> None:
    refused(last_stand(cluster, survivor, "--off", "kafka3"), "has a quorum, according to")


def test_the_wrong_turns_are_refused(
    cluster: Cluster, lab: Lab, stream: Stream, survivor: str, dead: list[str]
) -> None:
    with outside():
        lab.kill(*dead)
    wait_until(lambda: alone(cluster, survivor), LONG, f"{survivor} to notice that it is alone")
    refused(last_stand(cluster, "kafka9"), "no such host; there are kafka1, kafka2, kafka3", 2)
    refused(last_stand(cluster, survivor, "--off", survivor), f"--off names {survivor}")
    refused(last_stand(cluster, survivor, "--off", dead[0]), "--off does not name")
    refused(last_stand(cluster, survivor), "there is no terminal to ask", 2)


def test_the_survivor_takes_writes_alone(
    cluster: Cluster, stream: Stream, survivor: str, dead: list[str], figure: Figure
) -> None:
    at = now()
    done = last_stand(cluster, survivor, "--off", ",".join(dead))
    assert done.code == 0, done.text
    assert f"{survivor} accepts writes" in done.text
    assert f"standfastctl rejoin {dead[0]}" in done.text, "it does not say how it goes on"
    stream.flows()
    first = (min(t for times in stream.history.at.values() for t in times if t > at) - at) / 1000
    figure("last stand by hand: from the command to the first acknowledgement", first, FIRST)
    again = last_stand(cluster, survivor, "--off", ",".join(dead))
    assert again.code == 0, again.text
    planned = fab(cluster.path, "plan")
    assert planned.code == 1, "a deploy and a roll are refused meanwhile"
    assert "ensemble is narrowed" in " ".join(planned.text.split())
    alarms = connect.run(cluster, survivor, f"journalctl -q -o cat --since @{at // 1000} -p crit")
    assert "alarm last-stand: " in alarms
    assert "alarm ensemble: " in alarms


def test_the_old_majority_that_is_switched_on_too_early_stays_out(
    cluster: Cluster, lab: Lab, stream: Stream, survivor: str, dead: list[str]
) -> None:
    """A majority of the voters, with data from before: enough to elect a leader of their own."""
    early, at = dead[:3], now()
    with outside():
        boot(lab, early, print, wait=False)
    addresses = {name: cluster.voter_addresses[name] for name in early}

    def stay_out() -> None:
        voting = questions.each(stream.seen.voters.vote, addresses, 1.0)
        assert not any(vote.role for vote in voting.values()), f"two ensembles: {voting}"

    def said() -> bool:
        """That it must not start, and who brings it back."""
        stay_out()
        return "standfastctl rejoin" in hosts.journal(cluster, early[0], cluster.quorum.service, at)

    wait_until(said, LONG, "the gate to say why", every=0.5)
    until = time.monotonic() + WATCHED
    while time.monotonic() < until:
        stay_out()
        time.sleep(0.5)
    stream.flows()


def test_a_return_that_is_interrupted_goes_on(
    cluster: Cluster, stream: Stream, dead: list[str], figure: Figure
) -> None:
    with Running(cluster.path, "rejoin", dead[0]) as running:
        running.says("data are put aside", 60)
        running.kill()
    done = rejoin(cluster, dead[0])
    assert done.code == 0, done.text
    figure(f"rejoin of {dead[0]}, the first", done.seconds)
    stream.flows()


def test_the_others_come_back_one_at_a_time_and_the_last_ends_it(
    cluster: Cluster, lab: Lab, stream: Stream, dead: list[str], figure: Figure
) -> None:
    with outside():
        boot(lab, dead[3:], print, wait=False)
    for name in dead[1:]:
        done = rejoin(cluster, name)
        assert done.code == 0, done.text
        figure(f"rejoin of {name}", done.seconds)
    assert "the last stand is over" in done.text
    refused(rejoin(cluster, dead[0]), "no last stand is in progress")
    assert narrowed(cluster) == {}
    if cluster.monitors:
        since = min(min(times) for times in stream.history.at.values()) / 1000
        assert monitor.fired(cluster, since).keys() >= {"ensemble", "last-stand"}


def test_nothing_is_lost_and_all_copies_are_equal(cluster: Cluster, stream: Stream) -> None:
    stream.restored()
    stream.healthy()
    assert stream.stop(), "the feed did not have everything acknowledged"
    result = stream.result()
    assert result.problems() == []
    found = copies.compare(cluster)
    assert found["differences"] == []
    assert found["tree_differences"] == []
    assert len(set(found["trees"].values())) == 1
