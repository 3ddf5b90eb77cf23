"""What a cluster's topics lack is found, and what cannot be altered in place is refused."""

from __future__ import annotations

import argparse
import time
from concurrent.futures import Future
from contextlib import nullcontext
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from confluent_kafka import KafkaError, KafkaException

from standfast.errors import Failure, UserError
from standfastd.servers.grants import Grant
from standfastd.topics import command
from standfastd.topics.plan import (
    Actual,
    Change,
    Desired,
    Topic,
    assignment,
    differences,
    normal,
    not_allowed,
    read,
)

TRADES = Topic("trades", 6, 3, settings={"min.insync.replicas": "2"})
CANARY = Topic("canary", 3, 3, leaders_by_broker=True)
DESIRED = Desired(("198.18.0.11:9092",), (1, 2, 3), (TRADES, CANARY))
WHOLE = {
    "trades": Actual(((2, 1, 3),) * 6, {"min.insync.replicas": "2", "retention.ms": "9"}),
    "canary": Actual(((1, 2, 3), (2, 3, 1), (3, 1, 2)), {}),
}


def found(**actual: Actual) -> list[tuple[str, str, str]]:
    changes = differences(DESIRED, WHOLE | actual)
    return [(change.kind, change.name, change.sentence) for change in changes]


def test_topics_as_desired_differ_in_nothing_and_undeclared_settings_are_left_alone() -> None:
    assert differences(DESIRED, WHOLE) == []


def test_a_topic_that_does_not_exist_is_to_be_created() -> None:
    changes = differences(DESIRED, {"canary": WHOLE["canary"]})
    assert [(change.topic, change.kind, change.found) for change in changes] == [
        ("trades", "create", None)
    ]


def test_what_is_not_allowed_yet_is_a_difference() -> None:
    read = Grant("User:CN=a", "topic", "trades", "read")
    write = Grant("User:CN=a", "topic", "trades", "write")
    assert not_allowed([read], [write, read]) == []
    (change,) = not_allowed([read, write], [read])
    assert change.sentence == "trades: write for User:CN=a is not allowed yet"
    (change,) = not_allowed([read, Grant("User:CN=a", "topic", "*", "not all")], [read])
    assert change.sentence == "every topic: all for User:CN=a is not forbidden yet"


def test_partitions_are_added_and_the_sentence_says_that_keys_move() -> None:
    changes = found(trades=replace(WHOLE["trades"], replicas=((2, 1, 3),) * 4))
    assert [change[:2] for change in changes] == [("partitions", "partitions")]
    assert changes[0][2].endswith(
        "should be 6, is 4; with more partitions, a key's records may go to another one"
    )


@pytest.mark.parametrize(
    ("topic", "replicas", "what"),
    [
        ("trades", ((2, 1, 3),) * 7, "partitions"),
        ("trades", ((2, 1, 3),) * 5 + ((2, 1),), "partition 5 replicas"),
        ("canary", ((1, 2, 3), (2, 3), (3, 1, 2)), "partition 1 replicas"),
    ],
)
def test_what_cannot_be_altered_in_place_is_refused(
    topic: str, replicas: tuple[tuple[int, ...], ...], what: str
) -> None:
    changes = found(**{topic: replace(WHOLE[topic], replicas=replicas)})
    assert [change[:2] for change in changes] == [("refused", what)]


def test_a_broker_that_went_leaves_its_partition_of_the_canary_behind() -> None:
    assert (
        found(canary=replace(WHOLE["canary"], replicas=(*WHOLE["canary"].replicas, (1, 2, 3))))
        == []
    )


@pytest.mark.parametrize("brokers", [(1, 2, 3, 4), (0, 1, 2, 3)])
def test_the_canary_does_not_stop_the_deploy_of_a_new_broker_whatever_its_id(brokers) -> None:
    four = replace(DESIRED, brokers=brokers, topics=(replace(CANARY, partitions=4),))
    assert [change.kind for change in differences(four, WHOLE)] == ["partitions"]
    for last in (assignment(3, 3, brokers), (1, 2, 3)):  # new, or left by a broker that went
        grown = Actual((*WHOLE["canary"].replicas, tuple(last)), {})
        assert differences(four, {"canary": grown}) == []


@pytest.mark.parametrize("settings", [{}, {"min.insync.replicas": "1"}])
def test_a_setting_counts_only_where_the_topic_itself_has_it(settings: dict[str, str]) -> None:
    changes = found(trades=replace(WHOLE["trades"], settings=settings))
    assert [change[:2] for change in changes] == [("setting", "min.insync.replicas")]


@pytest.mark.parametrize(
    ("one", "other", "same"),
    [
        ("True", "true", True),
        ("compact, delete", "compact,delete", True),
        ("0.50", "0.5", True),
        ("0012", "12", True),
        ("+1", "1", True),
        ("-1", "-1", True),
        # Beyond the whole numbers that a float can tell apart.
        ("9223372036854775807", "9223372036854775806", False),
        ("delete,compact", "compact,delete", False),
        ("LogAppendTime", "logappendtime", False),
    ],
)
def test_two_spellings_of_one_value_are_equal(one: str, other: str, same: bool) -> None:
    assert (normal(one) == normal(other)) is same


def test_each_broker_leads_a_partition_and_replicas_rotate() -> None:
    assert [assignment(i, 2, (1, 2, 3)) for i in range(4)] == [[1, 2], [2, 3], [3, 1], [1, 2]]


def test_a_partition_without_leader_or_with_a_replica_out_of_sync_is_not_settled() -> None:
    whole = SimpleNamespace(leader=1, replicas=[1, 2, 3], isrs=[3, 1, 2])
    behind = SimpleNamespace(leader=1, replicas=[1, 2, 3], isrs=[1, 3])
    orphan = SimpleNamespace(leader=-1, replicas=[1, 2, 3], isrs=[])
    assert command.unsettled("t", {0: whole}) == []
    assert command.unsettled("t", {0: whole, 1: behind, 2: orphan}) == [
        "topic t partition 1: out of sync on brokers [2]",
        "topic t partition 2 has no leader",
    ]


FILE = """\
bootstrap = ["198.18.0.11:9092"]
brokers = [1, 2, 3]
[[topic]]
name = "trades"
partitions = 6
replication = 3
[topic.settings]
"min.insync.replicas" = "2"
"""


@pytest.mark.parametrize(
    ("line", "instead", "message"),
    [
        ("replication = 3", "replication = 4", "trades.replication: must be 1 to 3"),
        ("partitions = 6", "partitions = 0", "trades.partitions: must be at least 1"),
        ("brokers = [1, 2, 3]", "", "brokers: is missing"),
        ("name =", "nane =", "topics.0.nane: no such setting; there are name, partitions"),
        ('= "2"', "= 2", "trades.settings.min.insync.replicas: should be a text in quotes, is 2"),
        ("[[topic]]", "[[topic]", "line 3"),
    ],
)
def test_a_wrong_file_is_one_clear_error(
    tmp_path: Path, line: str, instead: str, message: str
) -> None:
    path = tmp_path / "topics.toml"
    path.write_text(FILE)
    assert read(path).topics == (TRADES,)
    path.write_text(FILE.replace(line, instead))
    with pytest.raises(UserError) as raised:
        read(path)
    assert raised.value.place.startswith(str(path))
    assert message in str(raised.value)


def test_a_change_that_a_dying_controller_swallowed_is_asked_for_again(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    asked: list[list[str]] = []

    def apply(admin: object, desired: Desired, changes: list[Change]) -> None:
        asked.append([change.topic for change in changes])
        if len(asked) == 1:
            raise command.Unavailable("topic trades", "cannot be created: Timed out")

    monkeypatch.setattr(command, "apply", apply)
    # The first request got as far as one of the two topics.
    monkeypatch.setattr(command, "look", lambda admin, desired: {"trades": WHOLE["trades"]})
    admin: Any = None
    end = time.monotonic() + 5
    command.converge(admin, DESIRED, differences(DESIRED, {}), end)
    assert asked == [["trades", "canary"], ["canary"]]


def test_a_cluster_that_stays_unavailable_is_given_up_at_the_deadline(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def apply(admin: object, desired: Desired, changes: list[Change]) -> None:
        raise command.Unavailable("topic trades", "cannot be created: Timed out")

    monkeypatch.setattr(command, "apply", apply)
    monkeypatch.setattr(command, "look", lambda admin, desired: {})
    admin: Any = None
    with pytest.raises(Failure):
        command.converge(admin, DESIRED, differences(DESIRED, {}), time.monotonic() + 0.5)


@pytest.mark.parametrize("first", [KafkaError._TIMED_OUT, KafkaError._DESTROY_BROKER])
def test_partitions_that_take_longer_than_one_request_are_waited_for(
    monkeypatch: pytest.MonkeyPatch, first: int
) -> None:
    """The brokers tell of them once they are made. Until then the controller refuses more."""
    errors = iter([first, KafkaError.INVALID_PARTITIONS])

    def create_partitions(*_: object, **__: object) -> dict[str, Future[None]]:
        (answer := Future[None]()).set_exception(KafkaException(KafkaError(next(errors))))
        return {"trades": answer}

    few = {**WHOLE, "trades": replace(WHOLE["trades"], replicas=WHOLE["trades"].replicas[:1])}
    looks = iter([few, WHOLE])
    monkeypatch.setattr(command, "look", lambda admin, desired: next(looks))
    admin: Any = SimpleNamespace(create_partitions=create_partitions)
    command.converge(admin, DESIRED, differences(DESIRED, few), time.monotonic() + 60)
    assert not list(looks)


@pytest.mark.parametrize("check", [False, True])
def test_brokers_that_answer_late_are_waited_for_but_by_a_check(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, check: bool
) -> None:
    late = [command.Unavailable("kafka", "none answers within 5 s")]

    def look(admin: object, desired: Desired) -> dict[str, Actual]:
        if late:
            raise late.pop()
        return WHOLE

    monkeypatch.setattr(command, "look", look)
    monkeypatch.setattr(command.clients, "admin", lambda _: None)
    (path := tmp_path / "topics.toml").write_text(FILE)
    with pytest.raises(Failure) if check else nullcontext():
        assert command.run(SimpleNamespace(config=path, check=check, deadline=60)) == 0


@pytest.mark.parametrize("without", [2, 3])
def test_only_the_broker_that_is_left_out_is_not_waited_for(tmp_path, monkeypatch, without):
    before = [{"trades": replace(WHOLE["trades"], settings={})}]
    monkeypatch.setattr(command, "look", lambda *_: before.pop() if before else WHOLE)
    partitions = {0: SimpleNamespace(leader=1, replicas=[2, 1, 3], isrs=[1, 3])}
    metadata = SimpleNamespace(topics={"trades": SimpleNamespace(partitions=partitions)})
    admin = SimpleNamespace(
        list_topics=lambda **_: metadata, incremental_alter_configs=lambda *_, **__: {}
    )
    monkeypatch.setattr(command.clients, "admin", lambda _: admin)
    (path := tmp_path / "topics.toml").write_text(FILE)
    command.add_arguments(parser := argparse.ArgumentParser())
    args = parser.parse_args([str(path), "--apply", "--deadline=0", f"--without={without}"])
    with nullcontext() if without == 2 else pytest.raises(Failure, match=r"on brokers \[2\]"):
        assert command.run(args) == 0


@pytest.mark.parametrize(("without", "replicas"), [((2,), [4, 1, 3]), ((1, 2), [4, 3, 1])])
def test_a_new_partition_avoids_dead_brokers_but_keeps_its_replica_count(without, replicas):
    topics, asked = (replace(CANARY, partitions=4),), []
    four = replace(DESIRED, brokers=(1, 2, 3, 4), topics=topics, without=without)
    admin = SimpleNamespace(create_partitions=lambda new, **_: asked.extend(new) or {})
    command.apply(admin, four, differences(four, WHOLE))
    assert [new.replica_assignment for new in asked] == [[replicas]]
