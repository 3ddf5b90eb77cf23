"""A sink's connection to a real PostgreSQL on loopback: its TLS, and how long it may be idle."""

import os
import socket
import subprocess
import tempfile
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from standfast.collector.collect.config import SinkConfig
from standfast.collector.collect.try_sink import attempt
from standfast.collector.sinks.postgresql import PostgresSink
from standfast.errors import Failure
from standfastctl.verify.sink_link import lacking
from tests.servers.test_postgresql import NOBODY


@pytest.fixture(scope="module")
def served():
    """The folder and the port of a server whose certificate, own.crt, names 127.0.0.1."""
    programs = sorted(Path("/usr/lib/postgresql").glob("*/bin"))
    if not programs:
        pytest.skip("no PostgreSQL on this machine")
    user = NOBODY if os.geteuid() == 0 else None
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with tempfile.TemporaryDirectory(prefix="pg-", ignore_cleanup_errors=True) as folder:
        if user:
            os.chown(folder, user, user)
        run = partial(subprocess.run, user=user, check=True, stdout=subprocess.DEVNULL, cwd=folder)
        for name in ("own", "other"):
            new = f"openssl req -x509 -nodes -newkey rsa:2048 -subj /CN={name}"
            files = f"-addext subjectAltName=IP:127.0.0.1 -keyout {name}.key -out {name}.crt"
            run([*new.split(), *files.split()])
        run([programs[-1] / "initdb", "-D", "data", "-A", "trust", "-U", "standfast", "--no-sync"])
        options = f"-p {port} -k {folder} -c listen_addresses=127.0.0.1 -c fsync=off -c ssl=on"
        options += " -c ssl_cert_file=../own.crt -c ssl_key_file=../own.key"
        control = [programs[-1] / "pg_ctl", "-D", "data", "-w"]
        run([*control, "-l", "log", "-o", options, "start"])
        yield Path(folder), port
        run([*control, "-m", "immediate", "stop"])


def login(served, host="127.0.0.1", sslmode="", authority=None):
    trusted = authority and served[0] / authority
    sink = SinkConfig(
        "postgresql", None, host, served[1], "postgres", "standfast", None, sslmode, trusted
    )
    return {**sink.connect, "hostaddr": "127.0.0.1"}


@pytest.mark.parametrize(
    ("keys", "says"),
    [
        ({"authority": "other.crt"}, "next: name the authority that signed"),
        ({"authority": "own.crt", "host": "db"}, "next: give the server a certificate for db"),
    ],
)
def test_a_server_that_cannot_be_verified_gets_no_record(served, keys, says):
    to = login(served, **keys)
    with pytest.raises(Failure, match=says):
        attempt(partial(PostgresSink, to, "c", "h"), to)


@pytest.mark.parametrize(
    ("keys", "lacks"),
    [
        ({"authority": "own.crt"}, ""),
        ({}, "the server's name"),
        ({"sslmode": "disable"}, "records"),
    ],
)
def test_verify_says_what_a_link_lacks(served, keys, lacks):
    to = login(served, **keys)
    with closing(PostgresSink(to, "c", "h")) as sink:
        sink.open()
        said = lacking("w", {"sslmode": to.get("sslmode", "prefer"), "encrypted": sink.encrypted})
    assert said.startswith(lacks) and bool(said) == bool(lacks)


@pytest.mark.parametrize(("create", "idle"), [(True, "10s"), (False, "0")])
def test_only_a_writer_is_cut_off_when_it_idles_in_a_transaction(served, create, idle):
    with closing(PostgresSink(login(served), "c", "h", create=create)) as sink:
        sink.open()
        assert sink._execute("SHOW idle_in_transaction_session_timeout", ()) == [(idle,)]
