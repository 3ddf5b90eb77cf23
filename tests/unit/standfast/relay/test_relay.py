"""The real `standfast relay`, as a process on loopback, with librdkafka's mock broker."""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection, HTTPException, HTTPResponse, parse_headers

import pytest

from standfast.__main__ import main
from standfast.relay import body, server
from standfast.relay.command import SOCKET
from standfast.relay.listener import listening
from standfast.spool import keys
from standfast.spool.state import read_state
from standfastctl.paths import HOME
from tests import needs
from tests.unit.kafka_base import Kafka, until

PAGE = (HOME / "docs/develop/relay.md").read_text("utf-8")
TOKEN = "0123456789abcdef"
JSON = {"Content-Type": "application/json"}
SMALL = 2**20  # bytes of a spool that is soon full
ONE = b'{"value": 1}'
# The command, on a disk whose syncs fail or hang while a file of that name is in its directory.
PROGRAM = """
import os, sys, time
def faulty(sync):
    def call(fd):
        while os.path.exists("hang"):
            open("hanging", "w").close()
            time.sleep(0.005)
        if os.path.exists("fail"):
            raise OSError(5, os.strerror(5))
        sync(fd)
    return call
os.fsync, os.fdatasync = faulty(os.fsync), faulty(os.fdatasync)
from standfast.__main__ import main
from standfast.feed import sender
from standfast.relay import command, spools
sender.topic_limit = lambda *_: None  # the mock broker knows no topic's settings
command.DRAIN_SECONDS, spools.HUNG_SECONDS = 0, float(os.environ.get("HUNG", 60))
sys.exit(main())
"""


class Relay:
    """A relay that runs in `folder`, with its spools in `folder`/spool."""

    def __init__(self, folder, bootstrap, *options, topics=("trades",), **environment):
        self.folder, self._log = folder, folder / "log"
        command = [sys.executable, "-c", PROGRAM, "relay", "--bootstrap", bootstrap]
        (folder / "tokens").write_text(f"an-earlier-token-of-ours\n{TOKEN}\n")
        command += ["--spool=spool", "--listen=127.0.0.1:0", "--token-file=tokens", *options]
        with self._log.open("w") as log:
            self.process = subprocess.Popen(
                [*command, *(f"--topic={topic}" for topic in topics)],
                cwd=folder, stderr=log, env={**os.environ, **environment},
            )  # fmt: skip
        until(lambda: "listening on" in self.log() or self.process.poll(), "the relay's start")
        assert self.process.poll() is None, self.log()
        self.address = re.search(r"listening on (\S+)", self.log())[1]

    def log(self):
        return self._log.read_text()

    def connect(self):
        host, _, port = self.address.partition(":")
        sock = socket.socket(socket.AF_UNIX if host == "unix" else socket.AF_INET)
        sock.settimeout(20)
        try:
            sock.connect(port if host == "unix" else (host, int(port)))
        except OSError:
            sock.close()
            raise
        return sock

    def request(self, method, path, content=None, headers=None):
        with closing(HTTPConnection("localhost")) as connection:
            connection.sock = self.connect()
            connection.request(
                method, path, content, {"Authorization": f"Bearer {TOKEN}"} | (headers or {})
            )
            answer = connection.getresponse()
            self.headers = answer.headers
            return answer.status, json.load(answer)

    def post(self, content=ONE, key=None, topic="trades"):
        headers = {**JSON, **({"Idempotency-Key": key} if key else {})}
        return self.request("POST", f"/topics/{topic}/records", content, headers)

    def state(self, topic="trades"):
        spools = self.request("GET", "/status")[1]["spools"]
        return next(state for state in spools if state["topic"] == topic)

    def drained(self, topic="trades"):
        until(lambda: not self.state(topic)["waiting"], "the acknowledgements")

    def close(self):
        self.process.kill()
        self.process.wait(20)


def head(length, *more):
    lines = ["POST /topics/trades/records HTTP/1.1", "Host: localhost"]
    lines += ["Content-Type: application/json", *more]
    lines.append(f"Authorization: Bearer {TOKEN}")
    return "\r\n".join([*lines, f"Content-Length: {length}", "", ""]).encode()


def answer_on(sock):
    answer = HTTPResponse(sock)
    answer.begin()
    return answer.status, json.load(answer)


def example(language):
    return re.search(f"```{language}\n(.*?)```", PAGE, re.DOTALL)[1]


@pytest.fixture(scope="module")
def kafka():
    return Kafka(trades=1, exact=1, killed=1, old=1, curl=1)


@pytest.fixture(scope="module")
def nobody():
    """The address of a cluster that is down: a port of ours at which nothing listens."""
    with socket.socket() as sock:
        sock.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{sock.getsockname()[1]}"


@pytest.fixture(scope="module")
def relay(kafka, tmp_path_factory):
    folder, topics = tmp_path_factory.mktemp("relay"), ("trades", "exact")
    with closing(Relay(folder, kafka.bootstrap, topics=topics, STANDFAST_IDENTITY="")) as running:
        yield running


@pytest.fixture
def folder(tmp_path_factory):
    return tmp_path_factory.mktemp("r")  # short, for sockets


@pytest.fixture
def start(folder):
    with ExitStack() as stack:
        yield lambda *given, **more: stack.enter_context(closing(Relay(folder, *given, **more)))


@pytest.mark.parametrize("given", ["", "Bearer", f"Bearer {TOKEN}0", f"Basic {TOKEN}", "Bearer é"])
def test_without_a_token_nothing_is_spooled_or_shown(relay, given):
    before = relay.post()[1]["last"]
    for request in (("POST", "/topics/trades/records", ONE), ("GET", "/status", None)):
        assert relay.request(*request, {**JSON, "Authorization": given})[0] == 401
    assert relay.post()[1]["last"] == before + 1


@pytest.mark.parametrize(
    ("tokens", "says"), [(None, "add --token-file"), ("\n", "must have"), ("short", "must have")]
)
def test_it_does_not_start_on_tcp_without_a_token(tokens, says, nobody, folder, capsys):
    options = ["--bootstrap", nobody, f"--spool={folder}/spool", "--listen=127.0.0.1:0"]
    if tokens:
        (folder / "tokens").write_text(tokens)
        options.append(f"--token-file={folder}/tokens")
    assert main(["relay", *options, "--topic=trades"]) == 2
    assert says in capsys.readouterr().err


def test_the_pages_curl_example_gets_the_pages_answer(start, kafka, folder):
    needs.programs(curl="curl")
    relay = start(kafka.bootstrap, f"--listen=unix:{folder}/s", topics=["curl"])
    command = example("sh").replace(SOCKET.removeprefix("unix:"), f"{folder}/s")
    command = command.replace("curl", f"curl -H 'Authorization: Bearer {TOKEN}'")
    command = command.replace("curl", "curl --noproxy '*'").replace("/trades/", "/curl/")
    first, again = (
        json.loads(subprocess.check_output(command, shell=True, timeout=60)) for _ in range(2)
    )
    assert first.keys() == json.loads(example("json")).keys()
    assert (first["repeated"], again) == (False, {**first, "repeated": True})
    relay.drained("curl")
    assert [(m.key(), m.value()) for m in kafka.log("curl")] == [(b"ACME", b'{"price": 12.50}')]


def test_the_pages_curl_example_retries_whatever_went_wrong(folder):
    needs.programs(curl="curl")
    command = example("sh").replace(SOCKET.removeprefix("unix:"), f"{folder}/s")
    command = command.replace("curl", "exec curl --noproxy '*'")
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with subprocess.Popen(command, shell=True, **pipes) as curl, ExitStack() as stack:
        stack.callback(curl.kill)
        assert b"(7)" in curl.stderr.readline()  # no socket yet
        sock = stack.enter_context(listening(f"unix:{folder}/s"))
        sock.settimeout(20)
        for status in (None, 507, 200):
            with sock.accept()[0] as line, line.makefile("rb") as request:
                assert request.readline().startswith(b"POST")
                request.read(int(parse_headers(request)["Content-Length"]))
                if status:
                    line.sendall(b"HTTP/1.0 %d X\r\n\r\n%d\n" % (status, status))
        assert (curl.wait(20), curl.stdout.read().split()[-1]) == (0, b"200")


def test_the_pages_java_example_runs(relay, kafka, folder):
    needs.programs(java="default-jre-headless")
    (folder / "Send.java").write_text(example("java").replace("127.0.0.1:8470", relay.address))
    command = ["java", "-XX:TieredStopAtLevel=1", "--source", "11", "Send.java"]
    receipt = json.loads(
        subprocess.check_output(
            command, cwd=folder, env=os.environ | {"RELAY_TOKEN": TOKEN}, timeout=120
        )
    )
    assert receipt["last"] == receipt["first"] + 1
    relay.drained()
    sent = [m.value() for m in kafka.log("trades")[-2:]]
    assert sent == [b'{"price": 12.50}', b'{"price": 7.10}']


def test_the_page_states_the_limits():
    limits = (body.MAX_RECORDS, body.MAX_HEADERS, body.MAX_RECORD_BYTES, server.MAX_BODY)
    for limit in (
        *limits,
        server.BUDGET,
        server.SMALL,
        server.MAX_HEAD,
        server.MAX_CONNECTIONS,
        server.IDLE_SECONDS,
    ):
        assert re.search(rf" {limit:,}\b", PAGE.partition("## Limits")[2])
    assert f"{keys.KEPT_SECONDS // 3600} hours, or until {keys.KEPT_KEYS:,} newer" in PAGE


def test_a_batch_reaches_kafka_byte_for_byte(relay, kafka):
    batch = b"""{"records": [
        {"key": 18446744073709551616, "value": 12.50, "event_time": 1714521600000},
        {"key_base64": "/wA=", "value": null, "headers": {"desk": "fx", "none": null}},
        {"key": "", "value": "%s"}]}""" % (largest := b"x" * body.MAX_RECORD_BYTES)
    status, receipt = relay.post(batch, topic="exact")
    assert (status, receipt["first"], receipt["last"]) == (200, 1, 3)
    relay.drained("exact")
    found = kafka.log("exact")
    assert [(m.key(), m.value()) for m in found] == [
        (b"18446744073709551616", b"12.50"), (b"\xff\0", None), (b"", largest),
    ]  # fmt: skip
    assert dict(found[0].headers()) == {
        "standfast-feed": receipt["feed"].encode(),
        "standfast-sequence": b"1",
        "standfast-event-time": b"1714521600000",
    }
    assert found[1].headers()[:2] == [("desk", b"fx"), ("none", None)]


@pytest.mark.parametrize(
    ("change", "status", "place"),
    [
        ({"Origin": "null"}, 403, "Origin"),
        ({"Host": "127.0.0.1.example:8470"}, 403, "Host"),
        ({"Content-Type": "text/plain"}, 415, "Content-Type"),
        ({"Content-Type": "text/plain; application/json"}, 415, "Content-Type"),
        ({"Content-Type": "application/json; charset=latin-1"}, 415, "Content-Type"),
        ({"Content-Encoding": "gzip"}, 415, "Content-Encoding"),
        ({"Idempotency-Key": ""}, 400, "Idempotency-Key"),
        ({"Idempotency-Key": "k" * 256}, 400, "Idempotency-Key"),
        ({"X-Idempotency-Key": "k"}, 400, "X-Idempotency-Key"),
        ({"idempotency_key": "k"}, 400, "idempotency_key"),
        ({"Padding": "x" * server.MAX_HEAD}, 431, "request"),
        ({"Content-Length": "-1"}, 400, "request"),
        ({"Transfer-Encoding": "gzip"}, 400, "request"),
        ({"method": "OPTIONS"}, 405, "method"),
        ({"path": "/topics/other/records"}, 404, "topic"),
        ({"path": "/topics/trades"}, 404, "path"),
        ({"path": "/topics/trades/records?key=a"}, 400, "path"),
        ({"content": b'{"records": [{"value": 1}, {"value": NaN}]}'}, 400, "records[1].value"),
        ({"content": b'{"\\ud800": 1}'}, 400, "\ud800"),
        ({"content": b'{"value": %s}' % (b"[" * 200_000)}, 400, "value"),
        ({"content": b'{"value": "%s"}' % (b"x" * 10**6)}, 413, "body"),
        ({"content": ONE.ljust(server.MAX_BODY + 1)}, 413, "body"),
    ],
    ids=lambda given: ascii(given)[:40],
)
def test_a_bad_request_is_told_where_and_spools_nothing(relay, change, status, place):
    before = relay.state()["spooled"]
    asked = {"method": "POST", "path": "/topics/trades/records", "content": ONE, **JSON, **change}
    found, answer = relay.request(*map(asked.pop, ("method", "path", "content")), asked)
    assert (found, answer["place"]) == (status, place)
    assert relay.state()["spooled"] == before


def test_the_spellings_of_real_clients_work(relay):
    for headers in (
        {"Content-Type": "Application/JSON;charset=UTF-8", "Host": "[::1]:8470"},
        {**JSON, "Host": "LOCALHOST:8470"},
        {**JSON, "Idempotency-Key": "both", "X-Idempotency-Key": "both"},
    ):
        assert relay.request("POST", "/topics/trades/records", ONE, headers)[0] == 200
    assert relay.post(iter([b'{"val', b'ue": 1}']))[0] == 200  # chunked
    assert relay.post(b'{"value": %s}' % (b"[" * 900 + b"]" * 900))[0] == 200
    assert relay.post(ONE.ljust(server.MAX_BODY))[0] == 200


def test_expect_100_continue_is_answered_at_once(relay):
    with relay.connect() as sock:
        sock.sendall(head(len(ONE), "Expect: 100-continue"))
        assert sock.recv(100) == b"HTTP/1.1 100 Continue\r\n\r\n"
        sock.sendall(ONE)
        assert answer_on(sock)[0] == 200
    for status, length, *more in ((400, 0), (413, server.MAX_READ), (403, 1, "Origin: null")):
        with relay.connect() as sock:
            sock.sendall(head(length, "Expect: 100-continue", *more))
            assert answer_on(sock)[0] == status


def test_overlapping_retries_are_spooled_once_and_other_records_under_the_key_are_refused(relay):
    with ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(lambda key: relay.post(key=key)[1], ["same", '"same"'] * 4))
    assert len({answer["first"] for answer in answers}) == 1
    assert sum(not answer["repeated"] for answer in answers) == 1
    assert relay.post(b'{"value": 1.0}', key="same")[0] == 422
    assert relay.post()[1]["first"] == answers[0]["first"] + 1


def test_after_kill_9_retries_get_their_numbers_and_kafka_gets_each_record_once(
    start, nobody, kafka, folder
):
    def post(number):
        batch = json.dumps({"records": [{"value": f"{number}{part}"} for part in "ab"]})
        return relay.post(batch, f"key-{number}", "killed")[1]

    options = f"--listen=unix:{folder}/s"
    relay = start(nobody, options, topics=["killed"])
    answered = [post(number) for number in range(3)]
    (folder / "hang").touch()
    with ThreadPoolExecutor(1) as pool:
        unanswered = pool.submit(post, 3)
        until((folder / "hanging").exists, "the sync")
        relay.close()
        assert isinstance(unanswered.exception(), OSError | HTTPException)
    (folder / "hang").unlink()

    relay = start(kafka.bootstrap, options, topics=["killed"])
    assert [post(number) for number in range(3)] == [{**a, "repeated": True} for a in answered]
    assert [post(number)["first"] for number in (3, 4)] == [7, 9]
    relay.drained("killed")
    found = [(m.value(), int(dict(m.headers())["standfast-sequence"])) for m in kafka.log("killed")]
    assert found == [(b"%d%c" % (n // 2, b"ab"[n % 2]), n + 1) for n in range(10)]


def test_sigterm_finishes_the_requests_under_way(start, nobody, folder):
    relay = start(nobody, "--metrics=relay.prom")
    with relay.connect() as idle, relay.connect() as syncing, relay.connect() as half:
        half.sendall(head(len(ONE), "Expect: 100-continue"))
        assert b" 100 " in half.recv(100)
        assert 'topic="trades"' in (folder / "relay.prom").read_text()
        assert "\nstandfast_relay_connections " in (folder / "relay.prom").read_text()
        (folder / "hang").touch()
        syncing.sendall(head(len(ONE)) + ONE)
        until((folder / "hanging").exists, "the sync")
        relay.process.terminate()
        assert idle.recv(1) == b""
        with pytest.raises(ConnectionRefusedError):
            relay.connect()
        (folder / "hang").unlink()
        half.sendall(ONE)
        assert [answer_on(sock)[0] for sock in (syncing, half)] == [200, 200]
    assert relay.process.wait(20) == 0
    assert len(read_state(folder / "spool/trades").waiting) == 2
    assert not (folder / "relay.prom").exists()


def test_a_full_spool_answers_507_and_a_failed_sync_503_and_ends_the_process(start, nobody, folder):
    relay = start(nobody, f"--spool-bytes={SMALL}", topics=["trades", "other"])
    large = b'{"value": "%s"}' % (b"x" * 300_000)
    statuses = [relay.post(large, f"key-{n}")[0] for n in range(SMALL // 300_000 + 1)]
    assert (statuses[0], statuses[-1], relay.headers["Retry-After"]) == (200, 507, "1")
    assert relay.state()["spooled"] == [[1, statuses.count(200)]]
    assert relay.post(large, "key-0")[1]["repeated"]
    never_fits = b'{"value": "%s"}' % (b"x" * (SMALL // 2))
    assert relay.post(never_fits, topic="other")[0] == 413

    (folder / "fail").touch()
    assert (relay.post(topic="other")[0], relay.headers["Retry-After"]) == (503, "1")
    assert relay.process.wait(20) == 1
    assert "Input/output error" in relay.log().splitlines()[-1]


def test_the_watchdog_is_fed_without_a_broker_but_not_while_the_spool_hangs(start, nobody, folder):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd, ThreadPoolExecutor(1) as pool:
        systemd.bind(str(folder / "notify"))
        systemd.settimeout(20)
        relay = start(nobody, NOTIFY_SOCKET=str(folder / "notify"), HUNG="0")
        assert systemd.recv(200) == b"READY=1"
        assert systemd.recv(200).startswith(b"WATCHDOG=1")
        (folder / "hang").touch()
        try:
            posted = pool.submit(relay.post)
            until((folder / "hanging").exists, "the sync")
            assert relay.request("GET", "/status")[0] == 503
            systemd.settimeout(0)
            with suppress(BlockingIOError):
                while systemd.recv(200):  # those from before the hang
                    pass
            systemd.settimeout(1.5)
            with pytest.raises(TimeoutError):
                systemd.recv(200)
        finally:
            (folder / "hang").unlink()
        systemd.settimeout(20)
        assert posted.result()[0] == 200
        assert systemd.recv(200) == b"WATCHDOG=1\nSTATUS=1 records wait"


def test_the_spool_of_a_removed_topic_is_still_sent_and_shown(start, nobody, kafka, folder):
    relay = start(nobody, topics=["old"])
    assert relay.post(topic="old")[0] == 200
    relay.close()
    shutil.copytree(folder / "spool/old", folder / "spool/misnamed")

    relay = start(kafka.bootstrap)
    assert "spool/old: no --topic names this spool" in relay.log()
    assert list(relay.request("GET", "/status")[1]["not_opened"]) == ["misnamed"]
    assert relay.post(topic="old")[0] == 404
    relay.drained("old")
    assert [m.value() for m in kafka.log("old")] == [b"1"]


@pytest.mark.parametrize("topic", ["..", "a/b", "a,b", ""])
def test_a_topic_that_is_no_folders_name_is_refused(topic, nobody, folder, capsys):
    options = ["--bootstrap", nobody, f"--spool={folder}/spool", "--listen=127.0.0.1:0"]
    assert main(["relay", *options, "--topic", topic]) == 2
    assert "is not a topic's name" in capsys.readouterr().err
    assert list(folder.iterdir()) == []
