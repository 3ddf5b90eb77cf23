"""A command line that makes no sense ends with one sentence, before any of it runs."""

from __future__ import annotations

import pytest
from fabric.main import make_program
from invoke import Collection

import fabfile
from standfastctl.tasks import arguments


def mistake(line: str) -> str | None:
    """What `fab` says of its arguments, by fabric's own parser."""
    program = make_program()
    program.create_config()
    program.parse_core(["fab", *line.split()])
    asked = arguments.read(program, Collection.from_module(fabfile))
    return asked if isinstance(asked, str) else None


@pytest.mark.parametrize(
    ("line", "says"),
    [
        ("-H kafka1 roll", "-H chooses nothing here"),
        ("roll -H kafka1", "-H chooses nothing here"),
        ("plan status", "one task at a time: fab plan, and then fab status"),
        ("roll --wait abc", "--wait must be a whole number, 0 or more, is abc"),
        ("roll --wait=-1", "--wait must be a whole number, 0 or more, is -1"),
        ("refill --rate=nan", "--rate must be a number, 0 or more, is nan"),
        ("staus", "staus: no such task or option; did you mean status?"),
        ("plan --jsn", "--jsn: no such task or option; did you mean --json?"),
        ("last-stand", "fab last-stand needs a host: a host or a witness that is left"),
        ("patch", "fab patch needs a host: a host or a witness, or all"),
        ("roll --wait", "--wait needs a value"),
    ],
)
def test_a_command_line_that_makes_no_sense_is_refused(line: str, says: str) -> None:
    assert (mistake(line) or "").startswith(says)


@pytest.mark.parametrize(
    "line",
    [
        "",
        "plan --json",
        "roll --only kafka1 -y --wait 60",
        "refill --rate=0.5 --topic trades",
        "last-stand kafka1 --off=kafka2,kafka3",
        "rescue --elect=all --gone kafka2",
        "--help roll",
    ],
)
def test_one_that_does_is_not(line: str) -> None:
    assert mistake(line) is None
