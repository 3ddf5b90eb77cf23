"""Only a confirmed leader is read, and only what it has committed."""

from __future__ import annotations

import socket
import struct
import threading
import time

import pytest

from standfast.common.kraft import leader
from standfast.common.kraft.leader import Connections, QuorumState
from standfast.common.protocol.requests import Api
from standfastd.kraft import records
from standfastd.kraft.controllers import Controllers, Declined, describe
from standfastd.kraft.image import CLUSTER, Image
from tests.unit.records_base import log, note

A, B, C = ADDRESSES = ["1@a:1", "2@b:1", "3@c:1"]


def leads(node=1, epoch=5, end=3, committed=3):
    return QuorumState(node, epoch, True, committed, {1: -1, 2: -1, 3: -1, node: end})


class Quorum:
    """The log has the notes 0, 1, …, of epoch 1; a fetch gets two, a snapshot comes in pieces."""

    def __init__(self):
        self.states = {A: leads(), B: QuorumState(1, 5), C: QuorumState(1, 5)}
        self.records = [note(str(n)) for n in range(4)]
        self.committed, self.start, self.cluster = 3, 0, "ours"
        self.asked, self.outcome = [], {}

    def describe(self, address, deadline):
        state = self.states[address]
        if state is None:
            time.sleep(max(0, deadline - time.monotonic()))
            raise TimeoutError
        if isinstance(state, Exception):
            raise state
        return state.pop(0) if isinstance(state, list) else state

    def ask(self, address, _, *asked):
        return [self.answer(address, request) for request, _ in asked]

    def answer(self, address, request):
        if request.key == Api.DESCRIBE_CLUSTER:
            return {"error": 0, "cluster_id": self.cluster}
        if request.key == Api.FETCH:
            offset, epoch = struct.unpack_from(">qi", request.content, 52)
            self.asked.append((address, offset))
            found = {"high_watermark": self.committed, "records": None}
            if offset < self.start:
                found["snapshot"] = {"offset": self.start, "epoch": 1}
            elif offset and (epoch != 1 or offset > len(self.records)):
                found["diverging"] = {}
            else:
                found["records"] = log(*self.records[offset : offset + 2], offset=offset)
        elif request.key == Api.FETCH_SNAPSHOT:
            at = int.from_bytes(request.content[-11:-3])
            content = records.snapshot(self.records[: self.start], 1, 0)
            found = {"size": len(content), "content": content[at : at + 100]}
        else:
            self.asked.append((address, request.key))
            return self.outcome
        return {"error": 0, "topics": [{"partitions": [{"error": 0, **found}]}]}


@pytest.fixture
def quorum(monkeypatch):
    found = Quorum()
    monkeypatch.setattr(Connections, "describe", found.describe)
    monkeypatch.setattr(Connections, "ask", found.ask)
    monkeypatch.setattr(leader, "AGAIN", 0.002)
    return found


def notes(image):
    return "".join(key[-1] for key in image.notes)


def test_only_what_is_committed_is_read_and_each_record_once(quorum):
    controllers = Controllers(ADDRESSES)
    first = controllers.image(5)
    quorum.committed, quorum.states[A] = 4, leads(end=4, committed=4)
    assert (notes(first), notes(controllers.image(5))) == ("012", "0123")
    assert quorum.asked == [(A, 0), (A, 2), (A, 3)]


@pytest.mark.parametrize(
    ("checkpoint", "start", "read"),
    [
        ({}, 0, "x12"),
        ({}, 2, "012"),
        ({"cluster_id": "theirs"}, 0, "012"),
        ({"epoch": 2}, 0, "012"),
        ({"epoch": 6}, 0, "012"),
        ({"offset": 9}, 2, "012"),
    ],
)
def test_a_checkpoint_counts_only_if_the_log_goes_on_from_it(checkpoint, start, read, quorum):
    quorum.start = start
    old = {"cluster_id": "ours", "offset": 1, "epoch": 1, "default_min_isr": 2, **checkpoint}
    image = Controllers(ADDRESSES, Image(**old, broker_configs={"": {"standfast.x": ""}})).image(5)
    assert (notes(image), image.cluster_id, image.default_min_isr) == (read, "ours", 2)


@pytest.mark.parametrize("start", [0, 2, 3])
def test_a_copy_has_the_snapshot_and_all_that_was_committed_since(start, quorum):
    quorum.start = start
    files = Controllers(ADDRESSES).files(5)
    assert files.pop(f"{start:020}.log") == log(*quorum.records[start:3], offset=start)
    snapshot = {f"{start:020}-{1:010}.checkpoint": records.snapshot(quorum.records[:start], 1, 0)}
    assert files == (snapshot if start else {})


def test_a_log_that_ends_before_the_high_watermark_is_an_error(quorum):
    del quorum.records[2:]
    with pytest.raises(OSError, match="no metadata from offset 2"):
        Controllers(ADDRESSES).image(5)


@pytest.mark.parametrize(
    "states",
    [
        {B: None, C: None},
        {B: QuorumState(None, 6), C: ConnectionRefusedError()},
        {B: QuorumState(1, 4), C: None},
        {A: leads(committed=-1)},
        {A: leads()._replace(voters={1: 3, 4: 3, 5: 3})},
    ],
    ids=["cut off", "an election", "an older epoch", "just elected", "followed by no voter"],
)
def test_a_leader_that_no_majority_confirms_is_neither_read_nor_written(states, quorum):
    quorum.states |= states
    for call in (Controllers.image, lambda of, timeout: of.unregister(1, timeout)):
        with pytest.raises(TimeoutError, match="no active controller"):
            call(Controllers(ADDRESSES), 0.04)
    assert quorum.asked == []


def test_a_deposed_leader_and_a_silent_one_delay_nothing(quorum):
    for old in (leads(), None):
        quorum.states = {A: old, B: leads(2, 6), C: QuorumState(2, 6)}
        assert Controllers(ADDRESSES).quorum(30).leader == 2


def test_a_leader_that_is_reached_alone_counts_once_it_commits_something_new(quorum):
    quorum.states[A] = [leads(end=4), leads(end=5, committed=4), *99 * [leads(end=5, committed=5)]]
    assert Controllers([A]).quorum(5).high_watermark == 5


def test_without_a_leader_the_error_comes_at_once_and_says_what_each_knows(quorum):
    refused = ConnectionRefusedError(111, "Connection refused")
    quorum.states = {A: refused, B: QuorumState(1, 5), C: QuorumState(None, 5)}
    said = r"1@a:1 fails \(Connection refused\); 2@b:1 follows 1; 3@c:1 knows no leader"
    with pytest.raises(ConnectionError, match=said):
        Controllers(ADDRESSES).image(30)


def test_a_change_is_sent_once_and_each_of_its_parts_may_fail(quorum):
    controllers = Controllers(ADDRESSES)
    outcomes = [{"partition": 0, "error": 84}, {"partition": 1, "error": 83, "message": "none"}]
    quorum.outcome = {"error": 0, "topics": [{"name": "t", "partitions": outcomes}]}
    with pytest.raises(Declined, match=r"an election for t-1: none \(error 83\)"):
        controllers.elect([("t", 0), ("t", 1)], True, 5)
    quorum.outcome = {"error": 41}
    with pytest.raises(Declined, match="not the active controller"):
        controllers.unregister(1, 5)
    with pytest.raises(OSError, match="longer than 32767"):
        controllers.alter_configs({CLUSTER: {"standfast.a": "é" * 16384}}, 5)
    assert quorum.asked == [(A, Api.ELECT_LEADERS), (A, Api.UNREGISTER_BROKER)]


def test_kafka_uses_one_code_for_a_changed_partition_and_for_a_feature_that_it_refuses():
    assert "the partition has changed" in str(Declined(95))
    assert "Broker 2 only supports" in str(Declined(95, "Broker 2 only supports versions 7-30"))


def test_a_request_that_timed_out_is_taken_back():
    """By a reset: after a plain close the kernel would go on trying to deliver it."""
    ended = []

    def listen():
        with server.accept()[0] as peer, pytest.raises(ConnectionResetError):
            list(iter(lambda: peer.recv(4096), b""))
        ended.append(True)

    with socket.create_server(("127.0.0.1", 0)) as server:
        (thread := threading.Thread(target=listen)).start()
        with pytest.raises(TimeoutError):
            describe(f"1@127.0.0.1:{server.getsockname()[1]}", 0.2)
        thread.join(10)
    assert ended
