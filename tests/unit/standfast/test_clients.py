"""How clients find a server that lives."""

from __future__ import annotations

import socket

from standfast import clients
from standfast.records import LARGEST_RECORD

HOUR = 3600.0


def test_a_steadfast_client_does_not_wait_a_session_for_a_dead_voter() -> None:
    """In a last stand four of five are dead, and nothing is written until the guardian is back."""
    with (
        socket.create_server(("127.0.0.1", 0), backlog=0) as dead,
        socket.create_connection(dead.getsockname()),  # its queue is full: it drops what comes now
        socket.create_server(("127.0.0.1", 0)) as alive,
    ):
        voters = [f"127.0.0.1:{one.getsockname()[1]}" for one in (dead, alive)]
        client = clients.zookeeper(voters, timeout=HOUR, steadfast=True)
        client.start_async()
        alive.settimeout(60)
        connection, _ = alive.accept()
        with connection:
            assert connection.recv(4), "it asks for a session"
    client.stop()


def test_a_consumer_can_receive_the_largest_record_and_keeps_a_larger_fetch(monkeypatch):
    monkeypatch.setattr(clients, "_made", lambda _, settings, *more: settings)
    assert int(clients.consumer({}, [])["receive.message.max.bytes"]) > LARGEST_RECORD + 512
    large = clients.consumer({"fetch.max.bytes": "200000000"}, [])
    assert large["receive.message.max.bytes"] == "200000512"
