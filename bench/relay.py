"""A long line to a lab's machines, for a kernel without netem: SSH through relays on loopback."""

from __future__ import annotations

import socket
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from queue import SimpleQueue

from bench.labs import Site
from standfastctl.lab import ssh


@contextmanager
def far(site: Site, seconds: float) -> Iterator[None]:
    """For the block, a round trip to each of its machines takes so much longer."""
    near, config = site.cluster.ssh.config, site.folder / "ssh_config_far"
    with ExitStack() as relays:
        lines = [f"ControlPath {ssh.sockets(site.lab.plan)}/%p"]
        for machine in site.lab.plan.machines:
            port = relays.enter_context(relay(machine.door, seconds))
            lines += [f"Host {machine.name}", "HostName 127.0.0.1", f"Port {port}"]
            lines += [f"HostKeyAlias {machine.name}"]
        config.write_text("\n".join([*lines, "Host *", f"Include {near}", ""]))
        site.change(ssh={"config": str(config)})
        yield
        site.change(ssh={"config": str(near)})


@contextmanager
def relay(to: tuple[str, int], seconds: float) -> Iterator[int]:
    """A port that leads to an address and its port. Each byte is held for half of `seconds`, on
    either way; any number may be under way.
    """

    def serve() -> None:
        with suppress(OSError):  # the block has ended
            while True:
                ends = door.accept()[0], socket.create_connection(to)
                for source, target in ends, ends[::-1]:
                    _carry(source, target, seconds / 2)

    with socket.create_server(("127.0.0.1", 0)) as door:
        threading.Thread(target=serve, daemon=True).start()
        try:
            yield door.getsockname()[1]
        finally:
            door.shutdown(socket.SHUT_RDWR)


def _carry(source: socket.socket, target: socket.socket, seconds: float) -> None:
    line: SimpleQueue[tuple[float, bytes] | None] = SimpleQueue()

    def take() -> None:
        with suppress(OSError):  # which ends a connection as its last byte does
            while piece := source.recv(1 << 20):
                line.put((time.monotonic() + seconds, piece))
        line.put(None)

    def give() -> None:
        with suppress(OSError):  # the other way finds the same
            for due, piece in iter(line.get, None):
                time.sleep(max(0.0, due - time.monotonic()))
                target.sendall(piece)
            target.shutdown(socket.SHUT_WR)

    target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for half in take, give:
        threading.Thread(target=half, daemon=True).start()
