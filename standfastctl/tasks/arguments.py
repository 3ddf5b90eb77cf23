"""Check a `fab` command line before any task runs. A mistake gets one sentence and exit 2.

fabric itself answers some mistakes with a traceback, and others with exit 1. The tasks act on the
whole cluster and exit by themselves, so they would silently ignore `-H` (a choice of hosts) and a
second task.
"""

from __future__ import annotations

import math
import os
import re
import sys
from collections.abc import Callable
from copy import deepcopy
from pathlib import Path

from fabric.main import Fab, program
from invoke import Collection, ParseError, ParserContext
from invoke.parser import Parser

from standfastctl import connect
from standfastctl.cluster.problems import did_you_mean, shown

# invoke's parser tells its errors apart by their messages only.
UNKNOWN = re.compile(r"No idea what '(.*)' is!")
NO_VALUE = re.compile(r"Flag <Argument: ([\w-]+).*")
NO_ARGUMENT = re.compile(r"'(.*)' did not receive required positional arguments: '(.*)'")


def check(tasks: Collection) -> None:
    """Exit with 2 if this process's command line is wrong; put --without in the environment."""
    if sys.stdin is None:  # stdin was closed: nobody can be asked
        sys.stdin = Path(os.devnull).open(encoding="utf-8")  # noqa: SIM115
    if not hasattr(program, "core"):
        return
    asked = read(program, tasks)
    if isinstance(asked, str):
        connect.die(asked, code=2)
    for task in asked:
        # The environment carries --without to what the task starts, such as a deploy or a lock. A
        # task that has no such option looks at all machines.
        if "without" not in task.args:
            os.environ.pop(connect.WITHOUT, None)
        elif task.args.without.value:
            os.environ[connect.WITHOUT] = task.args.without.value


def read(started: Fab, tasks: Collection) -> list[ParserContext] | str:
    """Parse the rest of the command line, whose core options `started` has read. Return the task
    with its options, or a sentence that says what is wrong.
    """
    contexts = deepcopy(tasks).to_contexts()  # a copy: this call consumes the options' help texts
    for argument in (a for context in contexts for a in context.args.values()):
        if argument.kind in (int, float):
            argument.kind = _number(f"--{argument.name}", argument.kind)
    try:
        options, *asked = Parser(contexts, started.initial_context).parse_argv(
            started.core.unparsed
        )
    except ParseError as error:
        return _sentence(str(error), contexts)
    if started.args.hosts.value or options.args.hosts.value:
        return "-H chooses nothing here: the inventory names the machines (fab roll --only=kafka1)"
    if len(asked) > 1:
        return f"one task at a time: fab {asked[0].name}, and then fab {asked[1].name}"
    return asked


def _number(option: str, kind: type[int] | type[float]) -> Callable[[str], float]:
    def read(text: str) -> float:
        try:
            number = kind(text)
        except ValueError:
            number = math.nan
        if not 0 <= number < math.inf:
            what = "whole number" if kind is int else "number"
            raise ParseError(f"{option} must be a {what}, 0 or more, is {shown(text)}")
        return number

    return read


def _sentence(error: str, contexts: list[ParserContext]) -> str:
    if found := UNKNOWN.fullmatch(error):
        names = [name for context in contexts for name in (context.name, *context.flags)]
        return f"{found[1]}: no such task or option{did_you_mean(found[1], names)}"
    if found := NO_VALUE.fullmatch(error):
        return f"--{found[1]} needs a value"
    if found := NO_ARGUMENT.fullmatch(error):
        (task,) = (context for context in contexts if context.name == found[1])
        return f"fab {found[1]} needs a {found[2]}: {task.args[found[2]].help}"
    return error
