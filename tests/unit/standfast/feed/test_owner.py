"""A feed in a forking server, under a signal handler and under gevent: it works, or it raises."""

import os
import signal
import subprocess
import sys
import threading
from types import SimpleNamespace

import pytest

from standfast.errors import Failure, UserError
from standfast.feed import Feed, owner
from standfast.feed.ledger import read_ledger
from standfast.ranges import Ranges
from standfast.spool.state import read_state
from tests.unit.kafka_base import Kafka, until

# The parent's feed, in a process of its own: `keep` is its ledger or spool, or "" for neither.
PARENT = """
import gc, multiprocessing, os, sys
from pathlib import Path
from standfast.errors import Failure
from standfast.feed import Feed, sender

sender.topic_limit = lambda *_: None
bootstrap, keep, path = sys.argv[1:]
def opened(**more):
    return Feed([bootstrap], "trades", **({keep: Path(path)} if keep else {}), **more)
feed = opened()
feed.wait_acknowledged(feed.send(None, b"before"), 20)
"""
POOL = """
def call(line):
    try:
        eval(line)
    except Failure as error:
        return "standfast relay" in str(error)

calls = '''send(None,b"child") send_batch([(None,b"child",None,())]) wait_spooled() close() check()
send_many([(None,b"child")])
wait_acknowledged() missing() outstanding() lost() bookmarks() spool_state()'''.split()
with multiprocessing.get_context("fork").Pool(2) as pool:
    assert pool.map(call, [f"feed.{one}" for one in calls]) == [True] * len(calls)
feed.send(None, b"after")
assert not feed.close()
"""
# The child drops the feed, collects it, and leaves by the interpreter's own exit.
EXIT = """
if keep == "ledger":
    feed._writer._mark("flushed")  # in the buffer, as at a fork in the middle of a write
gc.disable()
try:
    opened()
except Exception:  # the spool is in use: this feed is garbage, and no thread refers to it
    pass
with feed:
    if not (child := os.fork()):
        del feed
        gc.collect()
        assert sum(isinstance(one, Feed) for one in gc.get_objects()) == 1 + (keep == "spool")
        sys.exit(7)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
    feed.send(None, b"after")
"""
# The parent dies. Its child, as a daemon's, takes the spool or the ledger over.
HEIR = """
read, write = os.pipe()
if os.fork():
    os._exit(0)
os.close(write), os.read(read, 1)
for _ in range(2000):  # the kernel closes a dead process's descriptors one after the other
    try:
        own = opened(resume=keep == "ledger")
        break
    except Exception:
        __import__("time").sleep(0.005)
with own:
    own.send(None, b"after")
"""


@pytest.fixture
def broker():
    return Kafka(trades=1)


def forked(broker, path, keep, program):
    """Run the program, until all of its processes have ended. Returns the values in the log."""
    command = [sys.executable, "-c", PARENT + program, broker.bootstrap, keep, path]
    with subprocess.Popen(command, stderr=subprocess.PIPE, start_new_session=True) as parent:
        try:
            said = parent.communicate(timeout=30)[1].decode()
        except subprocess.TimeoutExpired:
            os.killpg(parent.pid, signal.SIGKILL)
            raise
    assert parent.returncode == 0 and "Traceback" not in said, said
    return list(dict.fromkeys(message.value() for message in broker.log("trades")))


@pytest.mark.parametrize("keep", ["spool", ""])
def test_every_call_of_a_pools_worker_raises_and_names_the_relay(broker, tmp_path, keep):
    assert forked(broker, tmp_path, keep, POOL) == [b"before", b"after"]


@pytest.mark.parametrize("keep", ["spool", "ledger"])
def test_a_childs_exit_ends_and_leaves_the_parents_files_alone(broker, tmp_path, keep):
    assert forked(broker, path := tmp_path / keep, keep, EXIT) == [b"before", b"after"]
    assert (read_state if keep == "spool" else read_ledger)(path).acknowledged == Ranges([(1, 2)])
    assert keep == "spool" or path.read_text().count("# flushed") == 3


@pytest.mark.parametrize("keep", ["spool", "ledger"])
def test_a_child_holds_no_lock_of_its_dead_parent(broker, tmp_path, keep):
    assert forked(broker, tmp_path / keep, keep, HEIR) == [b"before", b"after"]


def test_a_close_unlocks_the_spool_before_a_child_has_closed_its_descriptor(broker, tmp_path):
    with Feed([broker.bootstrap], "trades", spool=tmp_path) as feed:
        inherited = os.dup(feed._spool._handle)
    assert not read_state(tmp_path).in_use
    Feed([broker.bootstrap], "trades", spool=tmp_path).close()
    os.close(inherited)


def test_a_fork_without_pythons_hooks_is_noticed_too(broker, tmp_path):
    with Feed([broker.bootstrap], "trades", spool=tmp_path) as feed:
        feed._owner.pid += 1
        with pytest.raises(Failure, match="forked child"):
            feed.send(None, b"v")
        feed._owner.pid -= 1


def test_a_feed_on_greenlets_is_refused(tmp_path, monkeypatch):
    monkey = SimpleNamespace(is_module_patched=lambda name: name == "threading")
    monkeypatch.setitem(sys.modules, "gevent.monkey", monkey)
    with pytest.raises(UserError, match=r"gevent has replaced: .*standfast relay"):
        Feed(["127.0.0.1:1"], "trades", spool=tmp_path / "s")
    assert not (tmp_path / "s").exists()


# --- Signal handlers ---


def interrupt(monkeypatch, thing, name, handler):
    """Run `handler` once, where this thread next calls `name`: as a signal does."""
    real, me = getattr(thing, name), threading.get_ident()

    def interrupted(*given):
        result = real(*given)
        if threading.get_ident() == me:
            monkeypatch.setattr(thing, name, real)
            handler()
        return result

    monkeypatch.setattr(thing, name, interrupted)


@pytest.fixture
def spooling(broker, tmp_path, monkeypatch):
    """A feed in which only a caller syncs."""
    monkeypatch.setattr("standfast.spool.spool.Spool._sync_groups", lambda _: None)
    return Feed([broker.bootstrap], "trades", spool=tmp_path)


def test_a_close_works_if_the_interrupted_call_holds_no_lock(spooling, monkeypatch):
    missing = []
    monkeypatch.setattr(owner, "STALL_SECONDS", 20)
    interrupt(monkeypatch, spooling._spool, "append", lambda: missing.append(spooling.close()))
    assert spooling.send(None, b"v") == 1
    assert missing == [Ranges()] and not spooling.spool_state().in_use


@pytest.mark.parametrize("during", ["append", "sync"])
def test_otherwise_it_raises_and_the_feed_closes_afterwards(
    broker, spooling, tmp_path, monkeypatch, during
):
    monkeypatch.setattr(owner, "STALL_SECONDS", 0.1)
    spooling.send(None, b"one")
    place = (spooling._spool._writer, "check") if during == "append" else (os, "fdatasync")
    interrupt(monkeypatch, *place, spooling.close)
    with pytest.raises(Failure, match="set a flag"):
        spooling.send_batch([(None, b"two", None, ())], "key")
    until(lambda: not read_state(tmp_path).in_use, "the feed is closed")
    assert read_state(tmp_path).acknowledged == read_state(tmp_path).spooled
    assert broker.log("trades")[0].value() == b"one"


def test_a_send_in_the_middle_of_another_raises(spooling, monkeypatch):
    interrupt(monkeypatch, spooling._spool, "append", lambda: spooling.send(None, b"inner"))
    with pytest.raises(UserError, match="signal handler"), spooling:
        spooling.send(None, b"outer")


def test_a_send_that_a_close_interrupted_does_not_return_a_number(broker, monkeypatch):
    feed = Feed([broker.bootstrap], "trades")
    monkeypatch.setattr(owner, "STALL_SECONDS", 20)
    interrupt(monkeypatch, feed._sender, "send_many", lambda: feed.close(0))
    with pytest.raises(Failure, match="closed while record 1"):
        feed.send(None, b"v")


def test_an_interrupted_sends_number_is_not_given_again(broker, monkeypatch):
    with Feed([broker.bootstrap], "trades") as feed:
        interrupt(monkeypatch, feed._sender, "send_many", sys.exit)
        with pytest.raises(SystemExit):
            feed.send(None, b"on its way")
        assert feed.wait_acknowledged(feed.send(None, b"the last words"), 20)
    numbers = [dict(one.headers())["standfast-sequence"] for one in broker.log("trades")]
    assert numbers == [b"1", b"2"]
