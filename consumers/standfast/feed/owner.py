"""Who may use a feed: the process that made it, with real threads, one call at a time in each.

A forked child has a copy of a feed's memory and descriptors, but not its threads. A signal handler
runs in the middle of a call, which may hold a lock that nothing releases until the handler returns.
"""

from __future__ import annotations

import os
import sys
import threading
import time
from concurrent.futures import Future
from threading import get_ident
from typing import TYPE_CHECKING, Any, TypeVar, TypeVarTuple
from weakref import WeakKeyDictionary

from standfast.errors import Failure, UserError

if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType

T = TypeVar("T")
Given = TypeVarTuple("Given")

STALL_SECONDS = 3.0  # without progress, after which a close in a signal handler raises
RELAY = "post the records to `standfast relay`"
# The module that knows whether threads are greenlets, and how to ask it.
GREEN = (
    ("gevent.monkey", "is_module_patched", "threading"),
    ("eventlet.patcher", "is_monkey_patched", "thread"),
)

# What a forked child must never finalize, each with the function that closes its descriptors.
_inherited: WeakKeyDictionary[Any, Callable[[Any], None]] = WeakKeyDictionary()


def keep_in_children(thing: T, abandon: Callable[[T], None] = lambda _: None) -> None:
    """Let no forked child finalize `thing`: librdkafka would join threads that are not there,
    SQLite roll the parent's transaction back, and a ledger write its buffer a second time. A child
    begins with `abandon(thing)`.
    """
    _inherited[thing] = abandon


def _after_fork() -> None:
    while _inherited:
        import ctypes

        thing, abandon = _inherited.popitem()
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(thing))  # also outlasts the interpreter's exit
        abandon(thing)


os.register_at_fork(after_in_child=_after_fork)


class Owner:
    """The process `pid`, and those of its threads that are `writing` to the feed."""

    def __init__(self) -> None:
        """Raises UserError if threads are greenlets: librdkafka and a sync would block them all."""
        for name, question, patched in GREEN:
            if (module := sys.modules.get(name)) and getattr(module, question)(patched):
                what = f"needs real threads, which {name.partition('.')[0]} has replaced"
                raise UserError("feed", f"{what}: {RELAY}, or patch with thread=False")
        self.pid = os.getpid()  # compared at each call: a server in C may fork without the hook
        self.writing: set[int] = set()

    def check(self, waits: bool = False) -> None:
        """Raise Failure in a forked child. For a call that `waits`, raise UserError if it has
        interrupted a write of the same thread.
        """
        if os.getpid() != self.pid:
            what = f"belongs to process {self.pid}, and this is a forked child"
            own = "make a Feed in each process after the fork, each with a spool of its own"
            raise Failure("feed", f"{what}: {RELAY}, or {own}")
        if waits and get_ident() in self.writing:
            what = "was called by a signal handler in the middle of another call"
            raise UserError("feed", f"{what}: set a flag there, and call it afterwards")

    def write(self, call: Callable[[*Given], T], *given: *Given) -> T:
        """Return `call(*given)`, which takes the feed's locks. Raises as `check` does."""
        self.check(waits=True)
        me = get_ident()
        try:
            self.writing.add(me)
            return call(*given)
        finally:
            self.writing.discard(me)


def inside_call(feed: object, frame: FrameType) -> bool:
    """Whether a method of `feed` is under way below the one of `frame`, apart from `__exit__`."""
    below: FrameType | None = frame
    while below and (below := below.f_back):
        method = below.f_globals is frame.f_globals and below.f_code.co_name != "__exit__"
        if method and below.f_locals.get("self") is feed:
            return True
    return False


def close_aside(close: Callable[[], T], progress: Callable[[], object]) -> T:
    """Return `close()`, run in another thread. Raises Failure if `progress()` stands still, as it
    does when the interrupted call holds a lock. That thread then goes on once the call has ended.
    """
    outcome: Future[T] = Future()

    def run() -> None:
        try:
            outcome.set_result(close())
        except BaseException as error:  # noqa: BLE001 - raised in the caller
            outcome.set_exception(error)

    threading.Thread(target=run, name="close", daemon=False).start()  # the exit waits for it
    seen, since = progress(), time.monotonic()
    while not outcome.done():
        if (now := progress()) != seen:
            seen, since = now, time.monotonic()
        elif time.monotonic() - since > STALL_SECONDS:
            what = "is closed only after the call that this signal handler or callback interrupted"
            raise Failure("feed", f"{what}: set a flag there, and close the feed afterwards")
        time.sleep(0.01)
    return outcome.result()
