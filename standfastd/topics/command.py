"""Check a cluster's topics against a file, or create and alter them.

--check prints the differences as a JSON list, and exits with 0 (none) or 2 (some); --apply removes
them, prints what it did, and waits until every partition has its leader and all its replicas in
sync. What cannot be done in place (fewer partitions, another replication factor, other leaders) is
refused, as is what would break a key's order (order.py): then nothing at all is changed, and the
exit code is 1. The topics that applications create are repaired as far as the cluster's state
allows; --repair does only that.

Over 300 lines: the order of the changes is to be read in one place.
"""

from __future__ import annotations

import json
import sys
import time
from dataclasses import asdict, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from confluent_kafka import KafkaException
from confluent_kafka.admin import (
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    ConfigSource,
    NewPartitions,
    NewTopic,
)

from standfast import clients
from standfast.errors import Failure
from standfast.supervision import turns
from standfastd.retention.dating import date_records
from standfastd.retention.log import Log
from standfastd.topics import order, repair, rights
from standfastd.topics.again import PAUSE, Unavailable, answer, passes
from standfastd.topics.plan import (
    CREATE,
    PARTITIONS,
    REFUSED,
    SETTING,
    UNSET,
    Actual,
    Change,
    Desired,
    assignment,
    differences,
    read,
    unlisted_brokers,
    unsetting,
)
from standfastd.topics.rights import AT_ONCE

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Collection, Iterable, Mapping

    from confluent_kafka.admin import AdminClient

A = TypeVar("A")
T = TypeVar("T")
# Seconds for one request. librdkafka goes on waiting for a controller that died; a new request,
# after a new look, goes to the new one.
PATIENCE = 5.0
CONTACT = 5.0  # seconds until one of the brokers answers, two of three being dead
EACH = 0.1  # seconds added to the deadline for each partition and each grant


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("config", type=Path, metavar="topics.toml")
    group = parser.add_mutually_exclusive_group(required=True)
    group.add_argument("--check", action="store_true", help="print the differences as JSON")
    group.add_argument("--apply", action="store_true", help="apply the differences")
    group.add_argument("--repair", action="store_true", help="repair the applications' topics")
    parser.add_argument("--deadline", type=float, default=60.0, metavar="SECONDS")
    parser.add_argument(
        "--unset", nargs=2, action="append", default=[], metavar=("TOPIC", "SETTING"),
        help="remove a setting that the file does not have from a topic; may be repeated",
    )  # fmt: skip
    parser.add_argument(
        "--without", type=int, action="append", default=[], metavar="BROKER",
        help="do not wait for the replicas on the broker with this id; may be repeated",
    )  # fmt: skip
    parser.add_argument(
        "--surplus", action="append", default=[], metavar="NAME",
        help="remove the ACLs and the password of NAME that the file lacks; may be repeated",
    )  # fmt: skip
    parser.add_argument(
        "--rekey", action="append", default=[], metavar="TOPIC",
        help="with --apply, fail unless this topic's keys may change partition; may be repeated",
    )  # fmt: skip


def run(args: argparse.Namespace) -> int:
    """Return 0, or 2 if --check finds differences. Raises Failure: refused, or no answer."""
    desired = unsetting(read(args.config), getattr(args, "unset", ()))
    desired = replace(desired, without=(*desired.without, *getattr(args, "without", ())))
    desired = replace(desired, surplus=(*desired.surplus, *getattr(args, "surplus", ())))
    admin = clients.admin(desired.bootstrap)
    size = sum(topic.partitions for topic in desired.topics) + len(desired.grants)
    end = time.monotonic() + args.deadline + EACH * size
    first = 0 if args.check else end  # a deploy checks before it starts the brokers
    actual = answer(lambda: look(admin, desired), first)
    if getattr(args, "repair", False):
        return _repair_only(admin, desired, actual, end)
    changes = differences(desired, actual)
    keyed = {topic.name for topic in desired.topics if not topic.leaders_by_broker}
    moving = {change.topic for change in changes if change.kind == PARTITIONS} & keyed
    moving |= set() if args.check else actual.keys() & getattr(args, "rekey", ())
    if moving and args.check:
        changes = _with_obstacles(admin, desired, changes, moving)
    denied = answer(lambda: rights.differences(admin, desired, actual), first)
    weak = repair.differences(desired, actual)
    every = [*changes, *denied, *weak]
    if args.check:
        _print([*every, *unlisted_brokers(desired, actual)])
    for change in every:
        print(f"standfast: {change.sentence}", file=sys.stderr)
    refused = [change for change in changes if change.kind == REFUSED]
    if refused:
        raise Failure("topics", f"{len(refused)} of these cannot be altered; nothing was changed")
    if args.check:
        return 2 if every else 0
    if desired.owner:  # first: a deploy that ends before the topics are made comes here again
        answer(lambda: rights.close_tree(desired), end)
    if desired.passwords:
        rights.give_passwords(admin, args.config.with_name("passwords.toml"), end)
    if any(change.what == "retention.ms" for change in changes):
        _ask(admin, desired, end, date_records, [topic.name for topic in desired.topics])
    ends = _ask(admin, desired, end, order.require_drained, moving) if moving else {}
    if changes:
        converge(admin, desired, changes, end)
        settle(admin, desired, changes, end)
    if ends and (written := _ask(admin, desired, end, order.written_since, ends)):
        raise Failure(
            f"topic {written[0]}",
            "it was changed, but a producer wrote meanwhile, so those keys may be read out of "
            "order; restart its producers, check these records, and deploy again",
        )
    if denied:
        rights.give(admin, desired, end)
        rights.remove(admin, desired, end)
    done = answer(lambda: repaired(admin, desired, weak, end), end) if weak else []
    for name in sorted({change.topic for change in weak if change not in done}):
        print(f"standfast: topic {name}: repaired once its brokers are in sync", file=sys.stderr)
    _print([*changes, *denied, *done])
    return 0


def _repair_only(
    admin: AdminClient, desired: Desired, actual: Mapping[str, Actual], end: float
) -> int:
    """Print the repairs that were made, and whether none was needed."""
    weak = repair.differences(desired, actual)
    done = answer(lambda: repaired(admin, desired, weak, end), end) if weak else []
    print(json.dumps({"repaired": [change.sentence for change in done], "sound": not weak}))
    return 0


def _ask(
    admin: AdminClient, desired: Desired, end: float, question: Callable[[Log, A], T], about: A
) -> T:
    """Return `question(log, about)`. While brokers do not answer, it is repeated until `end`."""

    def once() -> T:
        brokers = _cluster(admin, desired).brokers
        log = Log({number: f"{one.host}:{one.port}" for number, one in brokers.items()})
        try:
            log.look(log.live())
            return question(log, about)
        except OSError as error:
            raise Unavailable("kafka", f"the topics' offsets are unknown: {error}") from error

    return answer(once, end)


def _with_obstacles(
    admin: AdminClient, desired: Desired, changes: list[Change], growing: Collection[str]
) -> list[Change]:
    """Return `changes`, with more partitions refused where a key's order would break now."""

    def obstacles(log: Log, topics: Collection[str]) -> dict[str, order.Obstacle]:
        return order.obstacles(log, order.end_offsets(log, topics))

    try:
        found = _ask(admin, desired, time.monotonic() + PATIENCE, obstacles, growing)
    except Unavailable:  # the deploy may be what brings a broker back, and --apply asks again
        return changes
    return [
        replace(one, kind=REFUSED, why=found[one.topic][0], instead=found[one.topic][1])
        if one.kind == PARTITIONS and one.topic in found
        else one
        for one in changes
    ]


def look(admin: AdminClient, desired: Desired) -> dict[str, Actual]:
    """The desired topics that exist, and the applications', as the cluster describes them."""
    metadata = _cluster(admin, desired)
    listed = {repair.TRANSACTIONS, *(topic.name for topic in desired.topics)}
    present = [name for name in metadata.topics if name in listed or desired.created.covers(name)]
    resources = [ConfigResource(ConfigResource.Type.TOPIC, name) for name in present]
    # DescribeConfigs refuses an empty list.
    answers = admin.describe_configs(resources, request_timeout=PATIENCE) if resources else {}
    own = ConfigSource.DYNAMIC_TOPIC_CONFIG.value
    actual: dict[str, Actual] = {}
    for resource, future in answers.items():
        entries = _result(future, f"topic {resource.name}", "its settings cannot be read")
        partitions = metadata.topics[resource.name].partitions
        actual[resource.name] = Actual(
            replicas=tuple(tuple(partitions[i].replicas) for i in sorted(partitions)),
            settings={e.name: str(e.value) for e in entries.values() if int(e.source) == own},
        )
    return actual


def apply(admin: AdminClient, desired: Desired, changes: Iterable[Change]) -> None:
    """Ask the cluster for the changes; Failure names the first that it declines."""
    topics = {topic.name: topic for topic in desired.topics}
    created, grown = [], []
    settings: dict[str, list[ConfigEntry]] = {}
    for change in changes:
        topic = topics[change.topic]
        have = int(change.found or 0) if change.kind == PARTITIONS else 0
        options: dict[str, Any] = {}
        if topic.leaders_by_broker:
            options["replica_assignment"] = [
                assignment(number, topic.replication, desired.brokers, desired.without)
                for number in range(have, topic.partitions)
            ]
        if change.kind == CREATE:
            if not topic.leaders_by_broker:
                options["replication_factor"] = topic.replication
            settings_now = dict(topic.settings)
            created.append(NewTopic(topic.name, topic.partitions, config=settings_now, **options))
        elif change.kind == PARTITIONS:
            grown.append(NewPartitions(topic.name, topic.partitions, **options))
        elif change.kind in (SETTING, UNSET):
            how = AlterConfigOpType.SET if change.kind == SETTING else AlterConfigOpType.DELETE
            entry = ConfigEntry(change.what, change.expected, incremental_operation=how)
            settings.setdefault(topic.name, []).append(entry)
    if created:
        for name, future in admin.create_topics(created, request_timeout=PATIENCE).items():
            _result(future, f"topic {name}", "cannot be created")
    if grown:
        for name, future in admin.create_partitions(grown, request_timeout=PATIENCE).items():
            _result(future, f"topic {name}", "partitions cannot be added")
    _alter(admin, settings)


def _alter(admin: AdminClient, settings: Mapping[str, list[ConfigEntry]]) -> None:
    altered = [
        ConfigResource(ConfigResource.Type.TOPIC, name, incremental_configs=entries)
        for name, entries in settings.items()
    ]
    if altered:
        answers = admin.incremental_alter_configs(altered, request_timeout=PATIENCE)
        for resource, future in answers.items():
            _result(future, f"topic {resource.name}", "settings cannot be altered")


def repaired(admin: AdminClient, desired: Desired, weak: list[Change], end: float) -> list[Change]:
    """Make the repairs that are possible now, and return them. Raises Failure."""
    metadata = _cluster(admin, desired)
    changes = repair.possible(desired, weak, metadata)
    settings: dict[str, list[ConfigEntry]] = {}
    for change in changes:
        if change.kind == repair.REPAIR and change.what not in repair.MOVES:
            entry = ConfigEntry(change.what, "", incremental_operation=AlterConfigOpType.DELETE)
            settings.setdefault(change.topic, []).append(entry)
    _alter(admin, settings)
    repair.begin(desired, changes, metadata)
    repair.wait(changes, lambda: _cluster(admin, desired), end)
    return changes


def converge(admin: AdminClient, desired: Desired, changes: list[Change], end: float) -> None:
    """Apply the changes; where the cluster is between two controllers, again until `end`."""
    pause = 0.0
    while True:
        try:
            if pause:  # what seemed to fail may have been done
                changes = differences(desired, look(admin, desired))
            for first in range(0, len(changes), AT_ONCE):
                apply(admin, desired, changes[first : first + AT_ONCE])
            return
        except Unavailable:
            if time.monotonic() > end:
                raise
        time.sleep(pause := min(pause + PAUSE, PATIENCE))


def settle(admin: AdminClient, desired: Desired, changes: list[Change], end: float) -> None:
    """Wait until the changes are visible and the topics whole; Failure at `end` (monotonic)."""
    began = time.monotonic()
    names = {change.topic for change in changes}
    for _ in turns(end - began, PAUSE):
        try:
            lacks = [change.sentence for change in differences(desired, look(admin, desired))]
            for name, topic in _cluster(admin, desired).topics.items():
                if name in names:
                    lacks += unsettled(name, topic.partitions, desired.without)
        except Unavailable as error:  # the brokers are busy making them
            lacks = [str(error)]
        if not lacks:
            return
    raise Failure(
        "topics",
        f"timed out after {time.monotonic() - began:.0f} s waiting for a leader and all replicas "
        f"in sync: {lacks[0]}; check journalctl -u kafka.service on the lagging brokers",
    )


def unsettled(name: str, partitions: Mapping[int, Any], without: Collection[int] = ()) -> list[str]:
    """Which partitions have no leader, or a replica out of sync on a broker not in `without`."""
    lacks = []
    for number, partition in sorted(partitions.items()):
        behind = sorted(set(partition.replicas) - {*partition.isrs, *without})
        if partition.leader < 0:
            lacks.append(f"topic {name} partition {number} has no leader")
        elif behind:
            lacks.append(f"topic {name} partition {number}: out of sync on brokers {behind}")
    return lacks


def _cluster(admin: AdminClient, desired: Desired) -> Any:
    try:
        return admin.list_topics(timeout=CONTACT)
    except KafkaException as error:
        at = ", ".join(desired.bootstrap)
        raise Unavailable(
            "kafka", f"none of {at} responded within {CONTACT:g} s ({error.args[0].str()})"
        ) from error


def _result(future: Any, place: str, what: str) -> Any:
    try:
        return future.result()
    except KafkaException as error:
        kind = Unavailable if passes(error) else Failure
        raise kind(place, f"{what}: {error.args[0].str()}") from error


def _print(changes: list[Change]) -> None:
    print(json.dumps([asdict(change) for change in changes], indent=1))
