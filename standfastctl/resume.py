"""The command line that resumes the running command. Without its options it would do more than was
asked: restart every service, copy at full speed, or write a backup that is not encrypted.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

import click

_running: list[tuple[list[str], dict[str, object]]] = []  # its words, and its options


@contextmanager
def running(
    name: str, parameters: Sequence[click.Parameter], given: Mapping[str, object]
) -> Iterator[None]:
    """Note the command that runs in this block, with the arguments `given` for its `parameters`."""
    values = {one: given[one.name] for one in parameters if one.name in given}
    words = [str(value) for one, value in values.items() if isinstance(one, click.Argument)]
    options = {
        one.opts[-1].lstrip("-").replace("-", "_"): value
        for one, value in values.items()
        if isinstance(one, click.Option) and value not in (one.default, False)
    }
    if without := os.environ.get("WITHOUT"):  # it may have been set for this one command
        options["without"] = without
    _running.append((["standfastctl", name, *words], options))
    try:
        yield
    finally:
        _running.pop()


def command(**changed: object) -> str:
    """Return the line, with these options `changed`. It omits --yes: the operator is asked anew."""
    if not _running:  # a program calls the task's function
        return "the same command"
    words, options = _running[-1]
    return shlex.join(words) + flags({**options, **changed, "yes": False})


def name() -> str:
    """Return the running command's name, or ""."""
    return _running[-1][0][1] if _running else ""


def kept(*names: str) -> dict[str, object]:
    """Return those of these options that the running command was given, for a following one."""
    options = _running[-1][1] if _running else {}
    return {name: options[name] for name in names if name in options}


def flags(options: Mapping[str, object]) -> str:
    """Return the options as typed in a shell, each after a space. It omits those that are False."""
    return "".join(
        " " + shlex.quote(f"--{key.replace('_', '-')}" + ("" if value is True else f"={value}"))
        for key, value in options.items()
        if value is not False
    )
