"""Become a consumer's program, with its variables. A name without a slash is found on the PATH."""

from __future__ import annotations

import os
import shutil
import signal
from pathlib import Path
from typing import TYPE_CHECKING

from standfast.common.program import environment
from standfast.common.program.hold import Hold
from standfast.errors import Failure

if TYPE_CHECKING:
    import argparse


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--environment", type=Path, metavar="FILE", help="its variables")
    parser.add_argument("--hold", action="store_true", help="first wait while it is paused")
    parser.add_argument("command", nargs="+", help="the program and its arguments, after --")


def run(args: argparse.Namespace) -> int:
    """Replace this process with the program, which keeps its id. Raises Failure or UserError."""
    if args.hold:
        brokers = os.environ["STANDFAST_BOOTSTRAP"].split(",")
        Hold(os.environ["STANDFAST_NAME"], brokers, Path()).wait()
        if "WATCHDOG_USEC" not in os.environ:  # the socket was there for the hold alone
            os.environ.pop("NOTIFY_SOCKET", None)
    if args.environment:
        environment.load(args.environment)
    program = args.command[0]
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them; a pipeline needs them
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execvp(program, args.command)
    except FileNotFoundError:
        what = "no such program in `files`, in `requirements` or on this host"
        if shutil.which(program):
            what = "the interpreter that it names is not on this host; install it, or name another"
        raise Failure(program, what) from None
    except OSError as error:
        raise Failure(program, f"cannot be started ({error.strerror})") from None
