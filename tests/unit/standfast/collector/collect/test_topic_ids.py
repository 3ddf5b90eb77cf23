"""Which topic a name stands for: asked anew after a doubt, and waited for a moment."""

import base64
import socket
import threading
import time
from types import SimpleNamespace
from typing import Any

import pytest

from standfast.collector.collect import topic_ids
from standfast.collector.collect.topic_ids import TopicIds
from standfast.collector.sinks.base import Unavailable
from standfast.common.protocol.flexible import TEXT, UUID, Array, Reader
from standfast.common.servers import questions
from standfast.errors import Failure

# A Kafka 3.9.2's answer about a topic of two partitions and one that does not exist.
ANSWER = base64.b64decode(
    "AAAAXwAAAAAABAAAAAIMMTk4LjE4LjAuMTIAACOEAAAAAAADDDE5OC4xOC4wLjEzAAAjhAAAAAAAAQwxOTguMTguMC4x"
    "MQAAI4QAABc2ZEF1a0xIdFRkT1JZWE5ZZTBZV0FRAAAAAwMAAAd0cmFkZXO1zrR+qxxMf6amn4TkO8ZpAAMAAAAAAAAA"
    "AAADAAAADgQAAAADAAAAAQAAAAIEAAAAAwAAAAIAAAABAQAAAAAAAAUAAAACAAAAEgQAAAACAAAAAQAAAAMEAAAAAwAA"
    "AAIAAAABAQCAAAAAAAADCW5vbmVzdWNoAAAAAAAAAAAAAAAAAAAAAAABgAAAAAAA"
)


class Broker:
    """The controller: it answers with the id of the moment, and refuses while it is away."""

    id, away, takes = "A", False, 0.0

    def ids(
        self, _: object, address: str, topics: list[str], seconds: float
    ) -> tuple[str, dict[str, str]]:
        if self.away or seconds < self.takes:
            raise ConnectionError("Connection refused")
        return address, dict.fromkeys(topics, self.id)


@pytest.fixture
def controller(monkeypatch: pytest.MonkeyPatch) -> Broker:
    found = Broker()
    monkeypatch.setattr(topic_ids, "ask", found.ids)
    return found


def test_after_a_doubt_a_topic_made_anew_is_known_at_once(controller: Broker) -> None:
    ids = TopicIds(["kafka1:9092"], ["trades"])
    assert (ids.of("trades"), ids.changed()) == ("A", {})
    controller.id = "B"
    ids.doubt()
    assert (ids.of("trades"), ids.changed(), ids.changed()) == ("B", {"trades": "B"}, {})


def test_while_the_controller_is_away_what_it_said_last_is_true(
    controller: Broker, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(topic_ids, "PATIENCE_SECONDS", 0.01)
    controller.away = True
    with pytest.raises(Unavailable, match="the id of topic trades is not known yet"):
        TopicIds(["kafka1:9092"], ["trades"]).of("trades")
    controller.away = False
    monkeypatch.undo()
    monkeypatch.setattr(topic_ids, "ask", controller.ids)
    ids = TopicIds(["kafka1:9092"], ["trades"])
    assert ids.of("trades") == "A"
    controller.away = True
    ids.doubt()
    assert ids.of("trades") == "A"


def test_a_command_waits_for_a_busy_controller_and_names_one_that_is_away(
    controller: Broker, monkeypatch: pytest.MonkeyPatch
) -> None:
    controller.takes = 3.0
    assert topic_ids.topic_ids(["kafka1:9092"], ["a", "b"]) == {"a": "A", "b": "A"}
    controller.away = True
    monkeypatch.setattr(topic_ids, "ONCE_SECONDS", 0.01)
    with pytest.raises(Failure, match=r"^kafka: the id of topic a .* next: standfastctl status"):
        topic_ids.topic_ids(["kafka1:9092"], ["a", "b"])


def test_the_controller_is_asked_and_not_a_broker_that_may_have_missed_something(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def ask(_: object, address: str, *__: object) -> tuple[str, dict[str, str]]:
        return "kafka3:9092", {"trades": "new" if address == "kafka3:9092" else "old"}

    monkeypatch.setattr(topic_ids, "ask", ask)
    assert TopicIds(["kafka1:9092", "kafka2:9092"], ["trades"]).of("trades") == "new"


@pytest.mark.parametrize(
    ("said", "then"),
    [("ABB", "B"), ("AB", "B"), ("CCB", "C"), ("C", "C")],
)
def test_one_broker_that_is_cut_off_from_the_quorum_changes_no_id(monkeypatch, said, then):
    """On KRaft it may name itself as the controller. A letter is a live broker's answer."""
    answers = dict.fromkeys("123", "B")

    def ask(_, address, *__):
        if address not in answers:
            raise ConnectionError("Connection refused")
        return address, {"trades": answers[address]}

    monkeypatch.setattr(topic_ids, "ask", ask)
    ids = TopicIds(list(answers), ["trades"])
    assert ids.of("trades") == "B"
    answers = dict(zip("123", said, strict=False))
    ids.doubt()
    assert ids.of("trades") == then


def test_a_controller_that_restarts_is_not_asked_without_a_pause() -> None:
    """Six collectors that connect a thousand times a second take the CPU that it starts with."""
    came = []
    with socket.create_server(("127.0.0.1", 0)) as server:

        def hang_up() -> None:
            with pytest.raises(OSError):
                while True:
                    server.accept()[0].close()
                    came.append(time.monotonic())

        thread = threading.Thread(target=hang_up)
        thread.start()
        ids = TopicIds([f"127.0.0.1:{server.getsockname()[1]}"], ["trades"])
        ids.doubt()
        began = time.monotonic()
        for _ in range(2):
            with pytest.raises(Unavailable):
                ids.of("trades")
        took = time.monotonic() - began
        server.shutdown(socket.SHUT_RDWR)
        thread.join()
    assert 1 <= len(came) <= 2 + took / topic_ids.HURRY_SECONDS


def test_one_connection_is_asked_again_and_again_and_a_new_one_once_it_has_ended() -> None:
    """With TLS each new one is a lot of work, for the broker above all."""
    came = []
    with socket.create_server(("127.0.0.1", 0)) as server:

        def answer_twice() -> None:
            for _ in range(2):
                sock, _ = server.accept()
                came.append(sock)
                with sock:
                    for _ in range(2):
                        size = int.from_bytes(sock.recv(4), "big")
                        sock.recv(size, socket.MSG_WAITALL)
                        sock.sendall(len(ANSWER).to_bytes(4, "big") + ANSWER)

        thread = threading.Thread(target=answer_twice)
        thread.start()
        kept, address = questions.Kept(), f"127.0.0.1:{server.getsockname()[1]}"
        for number in range(5):
            if number == 2:  # the broker has hung up
                with pytest.raises(OSError):
                    topic_ids.ask(kept, address, ["trades"])
            else:
                assert topic_ids.ask(kept, address, ["trades"])[1]
        thread.join()
    assert len(came) == 2


def test_a_busy_broker_tells_the_clusters_id_while_another_is_silent(monkeypatch) -> None:
    told, given_up = threading.Event(), []

    def answer(address, _, seconds):
        if address == "busy" and seconds > 2:
            return ANSWER
        if address == "silent":
            told.wait(30)
            given_up.append(address)
        raise TimeoutError

    monkeypatch.setattr(questions, "kafka_answer", answer)
    found = topic_ids.cluster_of(["silent", "dead", "busy"])
    assert (found.cluster_id, given_up) == ("6dAukLHtTdORYXNYe0YWAQ", [])
    told.set()
    with pytest.raises(Unavailable, match="no broker tells"):
        topic_ids.cluster_of(["silent", "dead"])


def test_a_brokers_answer_is_read() -> None:
    found = topic_ids.parse(ANSWER)
    assert found[:2] == ("198.18.0.13:9092", {"trades": "tc60fqscTH+mpp+E5DvGaQ"})
    assert (found.cluster_id, found.epoch) == ("6dAukLHtTdORYXNYe0YWAQ", 18)


@pytest.mark.parametrize("end", range(0, len(ANSWER), 7))
def test_an_answer_that_is_cut_short_is_none(end: int) -> None:
    with pytest.raises(ConnectionError, match="makes no sense"):
        topic_ids.parse(ANSWER[:end])


@pytest.mark.parametrize("count", [126, 127, 255, 20_000])
def test_any_number_of_topics_is_asked_for(count: int) -> None:
    sent = []
    kept: Any = SimpleNamespace(kafka_answer=lambda *asked: sent.append(asked[1].content) or ANSWER)
    topic_ids.ask(kept, "a:1", ["t" * 249] * count)
    asked = Reader(sent[0][1:]).value(Array({"id": UUID, "name": TEXT}))
    assert asked == [{"id": bytes(16), "name": "t" * 249}] * count
