"""`topics`, `records`, `move-consumer` and `delete-topic` on a real broker with TLS, in both modes.

A folder stands in for the host, and a restart for the roll.
"""

import json
import os
import shlex
import subprocess
import sys
import time
from contextlib import closing
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest
from confluent_kafka import TopicPartition, consistent, murmur2
from confluent_kafka.admin import NewTopic

from standfast import clients
from standfast.__main__ import main as standfast
from standfast.collector.audit import audit
from standfast.collector.audit.together import together
from standfast.collector.collect.config import load
from standfast.common.servers.members import members
from standfast.errors import UserError
from standfastctl import connect, tasks
from standfastctl.cluster.security import identities
from standfastctl.cluster.topics import deletion
from standfastctl.connect import authority
from standfastctl.demo.wait import wait_until
from standfastctl.errors import RemoteError
from standfastctl.tasks import lock, runner
from standfastctl.tasks.topics import delete, hosts, listing, move, records, search
from standfastctl.tasks.topics.log import opened
from standfastctl.tasks.topics.wanted import Wanted
from tests.servers import kraft
from tests.servers.security.conftest import PATIENCE, QUICK, converge, registered, serve

pytestmark = pytest.mark.drill
MINUTE = 60_000


@pytest.fixture(scope="module", params=["zookeeper", "kraft"])
def running(request, tmp_path_factory):
    """Yield the cluster, and a function that restarts the one server that decides on deletion."""
    folder = tmp_path_factory.mktemp(request.param)
    if request.param == "zookeeper":
        for servers, cluster in serve(folder, QUICK, number=8):

            def restart(to, servers=servers):
                servers.stop("broker-kafka1", 15)
                servers.broker(to, "kafka1")
                wait_until(lambda: registered(to), PATIENCE, "Kafka")

            yield cluster, restart
        return
    own = {**kraft.PATIENT, **QUICK, deletion.SETTING: "false"}
    cluster = kraft.cluster(authority=folder / "authority", settings=own, number=9)
    small = {n: replace(t, replication=1, partitions=1) for n, t in cluster.all_topics.items()}
    cluster = replace(cluster, canary=small.pop(cluster.canary.name), topics=small)
    with kraft.Servers(folder) as servers, pytest.MonkeyPatch.context() as patch:
        patch.setenv(clients.IDENTITY, str(authority.operator(cluster)))
        servers.start(cluster)
        converge(cluster, folder)

        def restart(to):
            servers.controller(to, "kafka1")
            servers.wait("kafka1")

        yield cluster, restart


@pytest.fixture
def cluster(running, monkeypatch, tmp_path):
    cluster = running[0]
    monkeypatch.setenv(clients.IDENTITY, str(authority.operator(cluster)))
    monkeypatch.setattr(connect, "begin", lambda _: cluster)
    for module in (lock, runner):
        monkeypatch.setattr(module, "Lock", MagicMock(**{"return_value.__exit__.return_value": 0}))
    monkeypatch.setattr(runner.journal, "path", lambda _: tmp_path / "journal.jsonl")
    for module in (move, delete):
        monkeypatch.setattr(module, "Journal", MagicMock())
    (tmp_path / "collector.toml").write_text(
        'name = "collector"\ngroup = "collector@kafka1"\ninstance = "kafka1"\ntopics = ["trades"]\n'
        f'dead_letter = "trades.dead-letter"\nbootstrap = ["{cluster.bootstrap}"]\n'
        f'state = "{tmp_path}"\n[sink]\nkind = "sqlite"\n'
    )
    (tmp_path / "systemctl").write_text("#!/bin/sh\necho active\n")
    (tmp_path / "systemctl").chmod(0o755)
    own = identities.application(cluster, "collector")
    authority.write(tmp_path / "own", authority.of(cluster).files(own))

    def shell(_cluster, _host, command, content=None):
        if command.startswith("refill"):
            with monkeypatch.context() as patch:
                patch.setenv(clients.IDENTITY, str(tmp_path / "own"))
                assert standfast(shlex.split(command)) == 0
            return ""
        given = content if isinstance(content, bytes) else None
        env = {"PATH": f"{tmp_path}:{os.defpath}"}
        done = subprocess.run(command, shell=True, input=given, stdout=-1, env=env, check=True)
        return done.stdout.decode()

    def ended(_cluster, _host, line, _seconds):
        words = shlex.split(line)
        env = {clients.IDENTITY: str(tmp_path / "own")} if words[0] == "trace" else {}
        done = subprocess.run(
            [sys.executable, "-m", "standfastd", *words],
            env=os.environ | env, capture_output=True, text=True, timeout=PATIENCE,
        )  # fmt: skip
        return SimpleNamespace(exited=done.returncode, stdout=done.stdout, stderr=done.stderr)

    monkeypatch.setattr(connect, "ended", ended)
    monkeypatch.setattr(search, "tool", lambda line: line.removeprefix("standfast "))
    monkeypatch.setattr(hosts, "MOVES", str(tmp_path / "moves"))
    monkeypatch.setattr(connect, "run", shell)
    monkeypatch.setattr(tasks, "feed", shell)
    config = tmp_path / "collector.toml"
    monkeypatch.setattr(move.audit, "command", lambda _, __, do, rest: f"{do} {config} {rest}")
    return cluster


def two_hours(cluster, topic):
    """Make a topic with a record for each ten minutes, in turn in two partitions: 115 … 5 minutes
    ago. Each partition ends with an aborted record and two markers, so at offset 9.
    """
    admin, settings = connect.admin(cluster), {"message.timestamp.type": "CreateTime"}
    admin.create_topics([NewTopic(topic, 2, 1, config=settings)])[topic].result(PATIENCE)
    producer = connect.producer(cluster, {"transactional.id": topic})
    producer.init_transactions(PATIENCE)
    for ages, end in ((range(115, 0, -10), "commit"), ((4, 3), "abort")):
        producer.begin_transaction()
        for n, age in enumerate(ages):
            at = int(time.time() * 1000) - age * MINUTE
            producer.produce(topic, str(age), b"\xff", n % 2, timestamp=at, headers={"h": b"v"})
        assert producer.flush(PATIENCE) == 0
        getattr(producer, f"{end}_transaction")(PATIENCE)
    places = [f"{topic}/0", f"{topic}/1"]
    with opened(cluster) as log:
        wait_until(lambda: {s.end for s in log.spans(places).values()} == {9}, PATIENCE, "markers")
    return places


def commit(cluster, group, offsets):
    def done():
        with opened(cluster, group) as log:
            log.commit(offsets)
        return True

    wait_until(done, PATIENCE, "a coordinator")


def committed(cluster, group, places):
    with opened(cluster, group) as log:
        return list(log.committed(places).values())


def code(main, *arguments):
    try:
        return main(*arguments)
    except SystemExit as end:
        return end.code


def moved(group, wanted):
    return code(runner.run, "move-consumer", move.MoveConsumer(group, wanted), False, True)


def test_records_by_offset_by_time_and_from_the_end(cluster, capsys):
    two_hours(cluster, "seen")

    def ages(topic, since="", until="", count=0):
        capsys.readouterr()
        assert records.main(topic, since, until, count, True) == 0
        return [int(json.loads(line)["value"]) for line in capsys.readouterr().out.splitlines()]

    assert ages("seen") == list(range(95, 0, -10))
    assert ages("seen", count=1) == [5]
    assert ages("seen/1:2") == [65]
    assert ages("seen/0:4", count=9) == [35, 15]
    assert ages("seen", "1h", count=3) == [55, 45, 35]
    assert ages("seen", "1h", "20m") == [55, 35, 45, 25]
    assert ages("seen", until="1h", count=2) == [75, 65]
    records.main("seen/0:0", "", "", 0, False)
    assert capsys.readouterr().out.endswith("key \\xff\n  h: v\n  115\n")


def searched(capsys, topic, since="", until="", count=0, **options):
    """Return the records, and what was said beside them."""
    capsys.readouterr()
    assert records.main(topic, since, until, count, True, **options) == 0
    out, err = capsys.readouterr()
    return [json.loads(line) for line in out.splitlines()], err


def test_the_listing_and_a_search_leave_out_markers_and_aborted_records(cluster, capsys):
    places = two_hours(cluster, "listed")
    commit(cluster, "done", dict.fromkeys(places, 8))
    commit(cluster, "slow", {"listed/0": 2, "listed/1": 9})
    capsys.readouterr()
    assert listing.main(0.1, True) == 0
    topics = json.loads(capsys.readouterr().out)["topics"]
    of = topics["listed"]
    assert (of["partitions"], of["records"], of["records_per_second"]) == (2, 18, 0)
    assert of["lag"] == {"done": 0, "slow": 7} and of["bytes"] > 0
    assert round((time.time() * 1000 - of["oldest"]) / MINUTE / 10) in (11, 12)
    assert "collector" in topics["trades"]["lag"] and cluster.canary.name not in topics

    def ages(*arguments, **options):
        return [int(one["value"]) for one in searched(capsys, *arguments, **options)[0]]

    assert ages("listed", count=3, key=r"\xff") == [25, 15, 5]
    assert ages("listed", "100m", "50m", text="5") == [95, 85, 75, 65, 55]
    assert ages("listed", text="3") == [35]
    (found,), _ = searched(capsys, "listed/0:2")
    states = {one["name"]: one["state"] for one in found["consumers"]}
    assert states == {"done": "committed", "slow": "pending"}


def test_a_key_is_found_in_any_partition_and_an_open_transaction_is_no_absence(cluster, capsys):
    admin = connect.admin(cluster)
    admin.create_topics([NewTopic("keyed", 4, 1)])["keyed"].result(PATIENCE)
    odd = min({0, 1, 2} - {murmur2(b"a", 4), consistent(b"a", 4)})
    other = min({0, 1, 2} - {murmur2(b"b", 4), consistent(b"b", 4)})
    for partitioner in ("murmur2_random", "consistent_random"):
        producer = connect.producer(cluster, {"partitioner": partitioner})
        producer.produce("keyed", partitioner, b"a")
        assert producer.flush(PATIENCE) == 0
    producer.produce("keyed", "explicit", b"a", odd)
    producer.produce("keyed", None, b"b", other)
    assert producer.flush(PATIENCE) == 0
    found, said = searched(capsys, "keyed", key="a")
    assert len(found) == 2 and "--all-partitions" in said
    assert len(searched(capsys, "keyed", key="a", all_partitions=True)[0]) == 3
    assert [one["value"] for one in searched(capsys, "keyed", key="b")[0]] == [None]
    producer = connect.producer(cluster, {"transactional.id": "keyed"})
    producer.init_transactions(PATIENCE)
    producer.begin_transaction()
    producer.produce("keyed", "late", b"c", 3)
    assert producer.flush(PATIENCE) == 0
    with pytest.raises(RemoteError, match="keyed/3:"):
        searched(capsys, "keyed", key="c")
    producer.abort_transaction(PATIENCE)


def test_an_applications_group_is_rewound_by_an_hour_once_its_static_member_is_gone(cluster):
    places = two_hours(cluster, "orders")
    commit(cluster, "app", dict.fromkeys(places, 6))
    member = clients.consumer(
        clients.default_settings("consumer"), [cluster.bootstrap], group_id="app",
        group_instance_id="one", session_timeout_ms="20000",
    )  # fmt: skip
    with closing(member):
        member.subscribe(["orders"])
        wait_until(lambda: member.poll(0.2) or member.assignment(), PATIENCE, "the assignment")
    assert moved("app", Wanted(since="1h")) == 1
    with pytest.raises(OSError, match="cannot commit"), opened(cluster, "app") as log:
        log.commit({"orders/0": 0})  # Kafka's own guard
    wait_until(lambda: not members([cluster.bootstrap], "app"), PATIENCE, "its session to end")
    assert moved("app", Wanted(since="1h")) == 0
    assert committed(cluster, "app", places) == [3, 3]
    assert moved("app", Wanted(undo=True)) == 0
    assert committed(cluster, "app", places) == [6, 6]
    assert moved("nobody", Wanted(since="1h")) == 2


def test_the_audit_shows_a_skipped_record_and_a_refill_brings_it(cluster, tmp_path, capsys):
    producer = connect.producer(cluster, {"acks": "all"})
    for value in (b"odd", b"next"):
        producer.produce("trades", value)
    assert producer.flush(PATIENCE) == 0
    commit(cluster, "collector@kafka1", {"trades/0": 0})
    assert moved("collector", Wanted(skip="trades/0:0")) == 0
    assert committed(cluster, "collector@kafka1", ["trades/0"]) == [1]
    (saved,) = (tmp_path / "moves").glob("collector.skipped-*")
    assert json.loads(saved.read_text())["value"] == "odd"

    def audited():
        rows = audit.audited(load(tmp_path / "collector.toml"), ["trades"], None, None)
        return together([{"host": "kafka1", "partitions": rows}], {}).partitions[0]

    found = audited()
    assert (found.dead.pairs(), min(found.reasons)[:7]) == ([[0, 0]], "skipped")

    def state(**options):
        (found,), _ = searched(capsys, "trades", **options)
        return [(one["name"], one["hosts"], one["state"]) for one in found["consumers"]]

    assert state(text="odd") == [("collector", ["kafka1"], "rejected")]
    assert state(text="next")[0][2] == "pending"
    assert standfast(["refill", str(tmp_path / "collector.toml"), "--dead-letters"]) == 0
    assert not (found := audited()).dead and not found.missing
    assert state(text="odd")[0][2] == "stored"
    admin = connect.admin(cluster)
    (deleted,) = admin.delete_records([TopicPartition("trades", 0, 1)]).values()
    deleted.result(PATIENCE)
    found, said = searched(capsys, "trades", text="odd")
    assert not found and "sinks of collector" in said
    with pytest.raises(UserError) as refused:
        searched(capsys, "trades/0:0")
    assert refused.value.__notes__ == ["collector: stored on kafka1"]


def test_a_topic_is_deleted_once_it_is_read(running, cluster, monkeypatch, capsys):
    places, switched = two_hours(cluster, "old"), []

    def switch(_, to):
        if not switched:
            running[1](to)
            wait_until(lambda: delete.used(to, places), PATIENCE, "the groups")
        switched.append(to)

    monkeypatch.setattr(delete.Deletion, "_switch", switch)
    monkeypatch.setattr(tasks, "rendered", lambda _: {})
    monkeypatch.setattr(deletion, "check_cluster", MagicMock())

    def refused(why):
        assert code(runner.run, "delete-topic", delete.DeleteTopic("old", False), False, True) == 1
        assert why in capsys.readouterr().err

    refused("no consumer group has read it")
    commit(cluster, "reader", {"old/0": 6, "old/1": 5})
    refused("reader has not read")
    commit(cluster, "reader", {"old/1": 6})  # only markers and aborted records are left
    reader = clients.consumer({"enable.auto.commit": "false"}, [cluster.bootstrap], group_id="live")
    with closing(reader):
        reader.subscribe(["old"])
        wanted = [TopicPartition("old", 0), TopicPartition("old", 1)]
        wait_until(lambda: reader.poll(0.2) or reader.assignment() == wanted, PATIENCE, "it")
        refused("members of live")
    assert code(runner.run, "delete-topic", delete.DeleteTopic("old", False), False, True) == 0
    assert [to.kafka.settings.get(deletion.SETTING) == "true" for to in switched] == [True, False]
    wait_until(lambda: "old" not in connect.admin(cluster).list_topics().topics, PATIENCE, "it")
