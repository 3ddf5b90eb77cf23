"""The one door to the cluster: every client of Kafka or ZooKeeper on a host is made here.

What all connections have in common (addresses, time-outs, TLS and who is asking) is thereby in one
place. The client libraries are imported where they are used: `import standfast.clients` costs
nothing.

Over 300 lines: no other file may know how a connection is made.
"""

from __future__ import annotations

import logging
import os
import pwd
import sys
import time
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

from standfast import deadlines, textfile
from standfast.errors import Failure, UserError
from standfast.supervision import Stop, Unread, one_line

if TYPE_CHECKING:
    import socket
    import ssl
    from collections.abc import Callable, Mapping, Sequence

    from confluent_kafka import Consumer, Producer
    from confluent_kafka.admin import AdminClient
    from kazoo.client import KazooClient

T = TypeVar("T")

# The environment variable that names the folder with this program's identity; "" means none. The
# default is the folder named after the user who runs the program.
IDENTITY = "STANDFAST_IDENTITY"
LARGEST_RESPONSE = 110_000_000  # bytes
IDENTITIES = Path("/etc/standfast/identity")
OWN, SERVERS = "identity.pem", "ca.crt"  # key and certificate; the servers' certificate authority
SECURING = Path("/etc/standfast/base/current/securing.toml")  # is there while `secure` lasts

KNOCK = 0.6  # seconds for a machine to take or refuse a connection: its kernel does that at once

# What each setting of a producer must be for an acknowledgement to mean what the ledger says.
SAFE = {
    "acks": ({"all", "-1"}, "an acknowledged record may lie on one machine only"),
    "enable.idempotence": ({"true"}, "a retry may double or reorder records"),
    "message.timeout.ms": ({"0"}, "a record is dropped when the cluster is away for so long"),
}

# What an administrative client needs to notice a machine that died silently. It asks the
# controller, and finds a new one only by refreshing its metadata: by default after five minutes.
ADMIN_SETTINGS = {
    "socket.timeout.ms": "5000",
    "socket.connection.setup.timeout.ms": "1500",
    "reconnect.backoff.max.ms": "1000",
    "topic.metadata.refresh.interval.ms": "2000",
}
# The settings that must grow with the round trip: with TLS, a connection's setup takes four.
LINK_TIMEOUTS = {"socket.timeout.ms", "socket.connection.setup.timeout.ms"}


def read_properties(path: Path) -> dict[str, str]:
    """Settings of a `name=value` file; blank lines and lines that begin with # are comments.

    Raises UserError with the file and the line where one is malformed or set twice.
    """
    return parse_properties(textfile.text(path), str(path))


def parse_properties(text: str, place: str) -> dict[str, str]:
    """As read_properties, of a text; `place` is what an error names."""
    settings: dict[str, str] = {}
    for number, raw in enumerate(text.splitlines(), start=1):
        line = raw.strip()
        if not line or line.startswith("#"):
            continue
        name, equals, value = (part.strip() for part in line.partition("="))
        if not equals or not name:
            raise UserError(f"{place}:{number}", f"should be name=value, is {line!r}")
        if name in settings:
            raise UserError(f"{place}:{number}", f"{name} is set a second time; keep one line")
        settings[name] = value
    return settings


def default_settings(kind: str) -> dict[str, str]:
    """The settings shipped with this package; `kind` is "producer" or "consumer"."""
    name = f"settings/{kind}.properties"
    return parse_properties((Path(__file__).parent / name).read_text(encoding="utf-8"), name)


def refuse_risky(settings: Mapping[str, str], accepted: str | None) -> None:
    """Raise UserError where a setting would let a record be lost, unless a reason is given."""
    for name, (safe, why) in SAFE.items():
        value = settings.get(name)
        if value not in safe and not accepted:
            raise UserError(
                f"producer settings: {name}",
                f"must be {min(safe, key=len) if name != 'acks' else 'all'}, is "
                f"{value or 'not set'}: {why} (--accept-risk REASON sends all the same)",
            )


def identity(server: str = "") -> Path | None:
    """Return the folder with this program's key and certificate. Returns None, which means
    plaintext, if there is no identity or `server` ("host:port") has not moved to TLS yet.
    """
    with suppress(UserError):  # there is no such file, mostly
        if server.endswith(tuple(f":{port}" for port in textfile.toml(SECURING)["plaintext"])):
            return None
    if IDENTITY in os.environ:
        return Path(os.environ[IDENTITY]) if os.environ[IDENTITY] else None
    try:
        user = pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:  # a user without a name
        return None
    own = IDENTITIES / ("root" if user == "standfast-probe" else user)  # the probe uses root's
    return own if own.is_dir() else None


def producer(settings: Mapping[str, str], bootstrap: Sequence[str], **more: Any) -> Producer:
    """A producer. `more` are further settings, with _ in place of the dots."""
    from confluent_kafka import Producer

    return _made(Producer, settings, bootstrap, more)


def consumer(
    settings: Mapping[str, str], bootstrap: Sequence[str], stop: Stop | None = None, **more: Any
) -> Consumer:
    """A consumer; needs group_id. `more` are further settings, with _ in place of the dots.

    `stop` becomes true if the library never begins to read a partition that was assigned.
    """
    from confluent_kafka import Consumer

    if stop is not None:
        unread = Unread(stop, lambda: made.assignment())
        more |= {"statistics_interval_ms": Unread.REPORT_MS, "stats_cb": unread}
    # librdkafka refuses a response over 100 MB, or over a larger fetch.max.bytes. A topic may
    # take a record of 100 MiB.
    fetched = str(more.get("fetch_max_bytes", settings.get("fetch.max.bytes", "")))
    most = max(LARGEST_RESPONSE, int(fetched) + 512 if fetched.isdecimal() else 0)
    settings = {"receive.message.max.bytes": str(most), **settings}
    made: Consumer = _made(Consumer, settings, bootstrap, more)
    return made


def reader(
    group: str, bootstrap: Sequence[str], settings: Mapping[str, str] | None = None, **more: Any
) -> Consumer:
    """Return a consumer that reads a group's committed offsets and records, but never joins the
    group or commits. `settings` default to this package's; `more` is as for `consumer`.
    """
    quiet: dict[str, Any] = {"enable_auto_commit": "false", "enable_auto_offset_store": "false"}
    # A broker answers in order: a fetch that waits at a partition's end holds up the next question.
    known = {**(settings or default_settings("consumer")), "fetch.wait.max.ms": "20"}
    return consumer(known, bootstrap, group_id=group, **quiet, **more)


def admin(bootstrap: Sequence[str], **more: Any) -> AdminClient:
    """An administrative client."""
    from confluent_kafka.admin import AdminClient

    return _made(AdminClient, ADMIN_SETTINGS, bootstrap, more)


def find_topic(
    bootstrap: Sequence[str],
    topic: str,
    stop: Callable[[], object] = lambda: False,
    seconds: float = 30.0,
) -> None:
    """Raise Failure where no broker answers in time, UserError where the topic is unknown."""
    from confluent_kafka import KafkaException

    client = admin(bootstrap)
    deadline = time.monotonic() + seconds
    absent = 0
    while absent < 3:  # a broker that has just started may not know its topics yet
        try:
            found = client.list_topics(timeout=min(5.0, seconds)).topics
            if topic in found and found[topic].error is None:
                return
            absent += 1
        except KafkaException as error:
            if time.monotonic() >= deadline or stop():
                what = f"no answer within {seconds:.0f} s: {error.args[0].str()}"
                raise Failure(", ".join(bootstrap), what) from error
        time.sleep(0.5)
    raise UserError(topic, f"no such topic; there are {', '.join(sorted(found))}")


def zookeeper(hosts: Sequence[str], timeout: float = 6.0, steadfast: bool = False) -> KazooClient:
    """A ZooKeeper client, not started; `timeout` is its session time-out in seconds.

    A steadfast one connects again for ever, at most half a second apart (kazoo's own pauses grow to
    an hour), and tries the servers in their order. A dead machine holds it up for KNOCK seconds,
    not for a whole session.
    """
    from kazoo.client import KazooClient
    from kazoo.security import CREATOR_ALL_ACL, READ_ACL_UNSAFE

    again = {"max_tries": -1, "delay": 0.05, "max_delay": 0.5}
    secured = identity(hosts[0])
    return KazooClient(
        hosts=",".join(hosts),
        timeout=timeout,
        handler=_handler(secured, KNOCK if steadfast else None),
        # ZooKeeper's default ACL lets everybody change a new node.
        default_acl=[*CREATOR_ALL_ACL, *READ_ACL_UNSAFE] if secured else None,
        logger=log("zookeeper"),
        randomize_hosts=not steadfast,
        connection_retry=again if steadfast else None,
    )


def _handler(folder: Path | None, knock: float | None) -> Any:
    """Return a kazoo handler that uses our TLS. kazoo's own trusts the system's authorities."""
    from kazoo.handlers.threading import SequentialThreadingHandler

    class Handler(SequentialThreadingHandler):  # type: ignore[misc]  # kazoo has no types
        def create_connection(self, address: tuple[str, int], timeout: float, **_: Any) -> Any:
            sock: Any = _connection(f"{address[0]}:{address[1]}", timeout, folder, knock=knock)
            if folder:
                sock.do_handshake()
            return sock

    return Handler()


def connection(address: str, timeout: float, anybody: bool = False) -> socket.socket:
    """Return a socket connected to "host:port"; `timeout` is in seconds. With an identity it uses
    TLS, and the handshake waits for the first byte sent. `anybody` accepts any certificate: use it
    only where the question is no secret and the answer is not trusted.
    """
    return _connection(address, timeout, identity(address), anybody)


def _connection(
    address: str,
    timeout: float,
    folder: Path | None,
    anybody: bool = False,
    knock: float | None = None,
) -> socket.socket:
    import socket

    host, _, port = address.rpartition(":")
    context = _context(folder, anybody) if folder else None
    until = time.monotonic() + timeout
    knock = knock or min(timeout, deadlines.connecting())
    sock = socket.create_connection((host, int(port)), timeout=knock)
    sock.settimeout(max(0.001, until - time.monotonic()))  # the handshake counts as well
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if context is None:
        return sock
    return context.wrap_socket(sock, server_hostname=host, do_handshake_on_connect=False)


def _context(folder: Path, anybody: bool) -> ssl.SSLContext:
    """Return a context that trusts only the cluster's authority and checks the server's address.
    With `anybody` it checks neither. The files are read each time: they may have been renewed.
    Raises UserError.
    """

    def read() -> ssl.SSLContext:
        return _context_of(folder, anybody, *((folder / of).read_bytes() for of in (SERVERS, OWN)))

    try:
        # OpenSSL opens the file for the certificate, and again for the key. A renewal can fall
        # between the two, and they do not match.
        with suppress(OSError):
            return read()
        return read()
    except OSError as error:
        what = f"holds no identity that can be used ({OWN}, {SERVERS}): {error.strerror or error}"
        raise UserError(str(folder), what) from error


@lru_cache(4)  # the same files need not be parsed for each connection
def _context_of(folder: Path, anybody: bool, *_contents: bytes) -> ssl.SSLContext:
    import ssl

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN  # a company's authority is no root
    if anybody:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_verify_locations(folder / SERVERS)
    context.load_cert_chain(folder / OWN)
    return context


def _made(
    kind: Callable[..., T],
    settings: Mapping[str, str],
    bootstrap: Sequence[str],
    more: Mapping[str, Any],
) -> T:
    from confluent_kafka import KafkaException

    conf: dict[str, Any] = dict(settings)
    conf["bootstrap.servers"] = ",".join(bootstrap)
    if folder := identity(conf["bootstrap.servers"]):
        conf |= {
            "security.protocol": "ssl",
            "ssl.ca.location": str(folder / SERVERS),
            "ssl.certificate.location": str(folder / OWN),
            "ssl.key.location": str(folder / OWN),
        }
    conf.setdefault("client.id", "standfast")
    if deadlines.round_trip():
        for name in conf.keys() & LINK_TIMEOUTS:
            conf[name] = str(round(1000 * deadlines.stretched(int(conf[name]) / 1000)))
    for name, value in more.items():  # callbacks (on_commit) keep their names
        conf[name if callable(value) else name.replace("_", ".")] = value
    try:
        return kind(conf, logger=log("kafka"))
    except KafkaException as error:
        raise UserError("kafka client settings", error.args[0].str()) from error
    except (TypeError, ValueError) as error:  # the Python binding checks some settings itself
        raise UserError("kafka client settings", str(error)) from error


class _Sparse(logging.Filter):
    """Lets the same kind of line through once in 30 seconds: a dead broker is news once."""

    def __init__(self) -> None:
        super().__init__()
        self._last: dict[str, float] = {}

    def filter(self, record: logging.LogRecord) -> bool:
        # librdkafka's lines begin with their facility: "FAIL [client] [thrd:broker]: what".
        kind = record.getMessage().partition(" ")[0]
        now = time.monotonic()
        if now - self._last.get(kind, -30.0) < 30.0:
            return False
        self._last[kind] = now
        record.msg, record.args = one_line(record.getMessage()), ()
        return True


def log(name: str) -> logging.Logger:
    """Return a library's logger. It writes to stderr, each kind of line once in 30 s."""
    logger = logging.getLogger(f"standfast.{name}")
    if not logger.handlers:
        handler = logging.StreamHandler(sys.stderr)
        handler.setFormatter(logging.Formatter("%(name)s: %(message)s"))
        logger.addHandler(handler)
        logger.addFilter(_Sparse())
        logger.setLevel(logging.WARNING)
        logger.propagate = False
    return logger
