"""Every kind of process killed on every host, failing again and again, and hung: under one load.

One stream goes through all of it, in the order of this file; at the end every acknowledged record
is looked for in every sink. Whole machines die in test_ladder.py.
"""

from __future__ import annotations

import re
import shlex
import subprocess
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import zip_longest

import pytest

from standfast.common.kraft.controllers import Controllers
from standfast.feed.ledger import read_ledger
from standfastctl import connect
from standfastctl.cluster.files.layout import PROBE
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.roll.commands import sh, tool
from standfastctl.drills import hosts
from standfastctl.drills.faults.mistakes import letters, send_poison
from standfastctl.drills.faults.processes import broken
from standfastctl.drills.ground import DROPIN
from standfastctl.drills.hosts import unit
from standfastctl.drills.result import Fault, Result
from standfastctl.drills.stream import Stream
from standfastctl.drills.wait import LONG, NotYet, Overdue, now, wait_until
from tests.lab.conftest import Figure, everywhere
from tests.lab.limits import starts_cheaper

# Seconds. The targets for a pause of acknowledgements, and of a sink at its collector's death; a
# hung process is restarted within the last two. A figure is held against them, and never asserted:
# it depends on what else this machine does.
BROKER, CONSUMER = 2.0, 3.0
SERVER_HANGS, CONSUMER_HANGS = 30.0, 15.0
SLOW = 180.0  # seconds that whatever comes back may take on a slow machine
OFTEN = 6  # failures in a row; by its default systemd gives up after five
RATE = 100.0  # records a second

pytestmark = pytest.mark.usefixtures("deployed")


@pytest.fixture(scope="module")
def stream(
    cluster: Cluster, deployed: object, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Stream]:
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


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """The hosts are alike: `make test` kills each kind of process, the drills each process."""
    cluster = connect.cluster()

    def rounds(name: str, values: Sequence[object], first: int) -> None:
        if name in metafunc.fixturenames:
            rest = [pytest.param(value, marks=pytest.mark.drill) for value in values[first:]]
            metafunc.parametrize(name, [*values[:first], *rest])

    rounds("place", range(len(cluster.hosts)), 1)
    # The voter with the highest number leads, mostly: it is in the first round.
    pairs = zip_longest(reversed(cluster.witnesses), cluster.hosts)
    rounds("voters", [[name for name in pair if name] for pair in pairs], 1)
    rounds("shift", range(len(cluster.consumers)), 1)


def test_a_brokers_kill_9_is_over_before_its_session_ends(
    cluster: Cluster, stream: Stream, place: int, figure: Figure
) -> None:
    """That on the controller's machine first, then the others'. What was still registered was
    taken out by the host itself: nobody waited for the session.
    """
    for _ in range(3):  # on a machine that stands still for seconds the voters may not hear of it
        was = stream.seen.controller()
        any_host = sorted(cluster.hosts, key=lambda host: host != was)[place]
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
    cluster: Cluster, stream: Stream, voters: list[str], figure: Figure
) -> None:
    """A witness and a host at once: three of five are left. No broker had to register anew."""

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
    cluster: Cluster, stream: Stream, shift: int, figure: Figure
) -> None:
    """Each host loses another one at once; over all rounds every one dies on every host. Its
    partitions wait for it: no other host is given them.
    """
    names = list(cluster.consumers)
    victims = {
        host: f"consumer-{names[(number + shift) % len(names)]}.service"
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


def apart(cluster: Cluster, stream: Stream) -> dict[str, str]:
    """A broker, a voter and a collector, each on a machine of its own; the controller is none
    of them.
    """
    controller = stream.seen.controller()
    broker, collecting, *_ = [host for host in cluster.hosts if host != controller]
    voter = next((name for name in cluster.witnesses if name != controller), controller)
    return {
        broker: "kafka.service",
        voter: cluster.quorum.unit,
        collecting: "consumer-collector.service",
    }


@pytest.mark.drill
def test_a_process_that_hangs_and_then_fails_again_and_again_is_started_for_ever(
    cluster: Cluster, stream: Stream, figure: Figure
) -> None:
    """One of each kind at once. Nobody but its own host ends it, and each start after that fails
    until it is mended.
    """
    victims = apart(cluster, stream)
    folder = "/run/systemd/system/{}.d"

    def doomed(host: str) -> None:
        name = victims[host]
        connect.run(cluster, host, sh(broken(name, folder.format(name), joins=False)))

    def ill(host: str) -> float:
        """Returns the seconds from its hang to its first restart."""
        name = victims[host]
        before, began = unit(cluster, host, name), time.monotonic()

        def started(times: int) -> bool:
            if (found := unit(cluster, host, name).restarts - before.restarts) < times:
                raise NotYet(f"{found} times")
            return True

        hosts.signal(cluster, host, name, "STOP")
        wait_until(lambda: started(1), SLOW, f"the hung {name} on {host} to be ended", every=0.5)
        took = time.monotonic() - began
        what = f"{name} on {host} to be started {OFTEN} times in vain"
        wait_until(lambda: started(OFTEN), SLOW, what, every=1)
        return took

    def mended(host: str) -> None:
        drop_in, name = f"{folder.format(victims[host])}/{DROPIN}", victims[host]
        connect.run(cluster, host, sh(f"rm -f {drop_in}", "systemctl daemon-reload"))
        connect.run(cluster, host, sh(f"systemctl kill --signal=CONT {name} || true"))

    with stream.fault("a broker, a voter and a collector hang, and fail again and again"):
        try:
            everywhere(victims, doomed)
            took = everywhere(victims, ill)
            stream.flows()
        finally:
            everywhere(victims, mended)
        for host, name in victims.items():
            hosts.restarted(cluster, host, name, 0, SLOW)
        stream.healthy()
    for host, name in victims.items():
        target = CONSUMER_HANGS if name.startswith("consumer-") else SERVER_HANGS
        what = f"SIGSTOP of {name.removesuffix('.service')} on {host}: its restart begins"
        figure(what, took[host], target)
    figure(
        "a broker and a voter hang: acknowledgements paused", stream.faults[-1].acknowledged.worst
    )


@contextmanager
def unanswered(cluster: Cluster) -> Iterator[None]:
    """Every broker takes what it is sent, and its answers do not arrive here."""
    chain = f"type filter hook input priority 0; tcp sport {cluster.ports.kafka} drop"
    subprocess.run(
        ["nft", f"table inet unanswered {{ chain answers {{ {chain}; }}; }}"], check=True
    )
    try:
        yield
    finally:
        subprocess.run(["nft", "delete table inet unanswered"], check=True)


def test_a_feed_that_was_killed_resumes(cluster: Cluster, stream: Stream) -> None:
    """Killed with records under way that the log has and the ledger has not."""
    with unanswered(cluster):
        wait_until(lambda: stream.look() and stream.silence() > 1, LONG, "acknowledgements to end")
        stream.kill()
    before = stream.acknowledged
    stream.start(resume=True)
    stream.healthy()
    assert stream.acknowledged > before


@pytest.mark.drill
def test_a_sink_that_is_down_is_waited_for(cluster: Cluster, stream: Stream) -> None:
    found = [
        name
        for name, c in stream.collectors.items()
        if cluster.sinks[c.sink].kind == "postgresql" and cluster.databases
    ]
    if not found:
        pytest.skip("needs INVENTORY=inventory/lab.yml, or lab-kraft-full.yml")
    collector, database = found[0], next(iter(cluster.databases))
    name = f"consumer-{collector}.service"
    before = everywhere(cluster.hosts, lambda host: unit(cluster, host, name))
    at = now()

    def committed() -> dict[int, int]:
        where = f"the positions of {collector}"
        return wait_until(lambda: stream.seen.positions(collector, stream.topic), SLOW, where)

    def waits() -> bool:
        said = everywhere(cluster.hosts, lambda host: hosts.journal(cluster, host, name, at))
        if silent := [host for host, text in said.items() if "waiting" not in text.lower()]:
            raise NotYet(f"not by {silent}")
        return True

    with stream.fault("PostgreSQL down"):
        connect.run(cluster, database, "systemctl stop postgresql@*-main.service")
        try:
            wait_until(waits, SLOW, "every host to say that it waits", every=0.5)
            stored, sent = committed(), stream.acknowledged
            wait_until(lambda: stream.acknowledged > sent + 300, SLOW, "300 acknowledgements more")
            assert committed() == stored, "it committed what no sink had taken"
        finally:
            connect.run(cluster, database, "sh -c 'systemctl start postgresql'")
        stream.healthy()
    after = everywhere(cluster.hosts, lambda host: unit(cluster, host, name))
    assert after == before, "it was restarted, and should have waited"


def test_a_record_that_no_sink_takes_goes_to_the_dead_letters_and_blocks_nothing(
    cluster: Cluster, stream: Stream
) -> None:
    """Its header's name is not UTF-8. A record of 2 MB, which the brokers take compressed, is no
    dead letter.
    """
    from standfast import clients

    began, more = now(), {"compression.type": "gzip", "message.max.bytes": "4000000"}
    errors = []
    producer = connect.producer(cluster, {**clients.default_settings("producer"), **more})
    producer.produce(
        stream.topic, bytes(2_000_000), b"large", partition=0,
        on_delivery=lambda error, _: errors.append(error),
    )  # fmt: skip
    assert (producer.flush(SLOW), errors) == (0, [None])
    send_poison(cluster, stream.topic, 0, b"poison")
    topic = next(iter(stream.collectors.values())).dead_letter

    def all_buried() -> bool:
        return letters(cluster, topic, began).count(b"poison") >= len(stream.collectors)

    wait_until(all_buried, SLOW, f"each collector's dead letter in {topic}", every=1)
    assert set(letters(cluster, topic, began)) == {b"poison"}
    stream.flows()
    stream.caught_up()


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


def test_what_the_feed_sent_again_is_known_as_such(result: Result) -> None:
    """It was killed with records under way: some came twice, and the sinks tell."""
    assert any(sink.verdict.repeats > 0 for sink in result.sinks.values())


# Of a copy of a host's sink: the feed's first record is taken out, the next put in once more. Both
# were sent before the feed had any cause to send one twice.
PLANT = """
import sqlite3, sys
sink = sqlite3.connect(sys.argv[1], isolation_level=None)
names = [row[1] for row in sink.execute("PRAGMA table_info(records)")]
(first, *_), (_, *second) = sink.execute(
    "SELECT rowid, * FROM records WHERE feed = ? AND repeat = 0 ORDER BY sequence LIMIT 2",
    sys.argv[2:],
)
sink.execute("DELETE FROM records WHERE rowid = ?", (first,))
row = dict(zip(names, second)) | {"repeat": 1}
row["offset"] += 10**9
marks = ", ".join("?" for _ in names)
columns = ", ".join(f'"{name}"' for name in names)
sink.execute(f"INSERT INTO records ({columns}) VALUES ({marks})", [row[name] for name in names])
"""


def test_the_judgement_sees_what_was_planted(
    cluster: Cluster, stream: Stream, result: Result
) -> None:
    """Fed with copies of the sinks' files, of which one has a hole and a record twice."""
    name = next(
        name for name, c in stream.collectors.items() if cluster.sinks[c.sink].kind == "sqlite"
    )
    folder = "/var/tmp/planted"
    copy = f"""
set -e
umask 022
rm -rf {folder}
install -d -o standfast {folder} {folder}/{name}
cp -rL /etc/standfast/{name}/current/. {folder}/{name}/
echo 'path = "{folder}/sink.db"' >> {folder}/{name}/collector.toml
runuser -u standfast -- python3 -c '
import sqlite3
source = sqlite3.connect("/var/lib/standfast/{name}/sink.db")
source.backup(sqlite3.connect("{folder}/sink.db"))
'
"""
    plant = ["runuser", "-u", "standfast", "--", "python3", "-c", PLANT]
    everything = stream.collectors
    stream.collectors = {name: everything[name]}
    try:
        everywhere(
            cluster.hosts, lambda host: connect.run(cluster, host, f"bash -c {shlex.quote(copy)}")
        )
        # Only what has no other copy can go missing, and two hosts may hold a record after a
        # takeover; here none took place.
        host = next(iter(cluster.hosts))
        connect.run(cluster, host, shlex.join([*plant, f"{folder}/sink.db", result.feed]))
        found = stream.result(seconds=0, config=folder + "/{}/collector.toml").problems()
    finally:
        stream.collectors = everything
        connect.each(cluster.hosts, lambda host: connect.run(cluster, host, f"rm -rf {folder}"))
    assert any("1 missing" in problem for problem in found), found
    assert any("1 twice" in problem for problem in found), found
