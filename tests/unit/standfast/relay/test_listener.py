"""Where the relay listens."""

import socket
import stat

import pytest

from standfast.errors import Failure, UserError
from standfast.relay.listener import address_of, listening


@pytest.fixture
def path(tmp_path_factory):
    return tmp_path_factory.mktemp("s") / "s"  # a socket's path has at most 107 bytes


@pytest.mark.parametrize(
    "address",
    ["0.0.0.0:1", "[::]:1", ":1", "8470", "192.0.2.1:1", "localhost.example:1", "127.0.0.1",
     "127.0.0.1:65536", "unix:", "unix:relative", "unix:@abstract"],
)  # fmt: skip
def test_any_other_address_is_refused_before_a_socket_is_made(address, monkeypatch):
    monkeypatch.setattr(socket, "socket", lambda *_, **__: pytest.fail("it made a socket"))
    with pytest.raises(UserError, match="this machine only"), listening(address):
        pass


def test_a_port_that_is_taken_is_named():
    with listening("localhost:0") as first:
        assert address_of(first).startswith("127.0.0.1:")
        with pytest.raises(Failure, match="stop the program"), listening(address_of(first)):
            pass


def test_a_stale_socket_is_replaced_and_removed_at_the_end(path):
    with socket.socket(socket.AF_UNIX) as dead:
        dead.bind(str(path))
    with listening(f"unix:{path}"), socket.socket(socket.AF_UNIX) as client:
        client.connect(str(path))
        assert stat.S_IMODE(path.stat().st_mode) == 0o660
    assert not path.exists()


def test_a_live_socket_is_left_alone(path):
    with listening(f"unix:{path}"), socket.socket(socket.AF_UNIX) as client:
        with pytest.raises(Failure, match="stop the program"), listening(f"unix:{path}"):
            pass
        client.connect(str(path))


def test_a_file_that_is_no_socket_is_left_alone(path):
    path.write_text("mine")
    with pytest.raises(UserError, match="not a socket"), listening(f"unix:{path}"):
        pass
    assert path.read_text() == "mine"
