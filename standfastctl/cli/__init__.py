"""The command line `standfastctl`: it runs the Fabric tasks of commands.py.

It uses Fabric's parser, but not its program `fab`, whose options (-H, -i) and configuration files
(fabric.yml) mean nothing to a command that acts on an inventory.
"""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Sequence

from standfastctl import __version__, project
from standfastctl.errors import CommandError, die, ending


def main() -> None:
    """Run the command line, and exit."""
    words = sys.argv[1:]
    if words in (["--version"], ["-V"]):
        print(f"standfastctl {__version__}")
        return
    with ending("standfastctl", closed=0):
        _run(words)


def _run(words: Sequence[str]) -> None:
    from invoke import Context, ParseError  # late, as the next two: --version needs none of them

    from standfastctl.cli import arguments, usage
    from standfastctl.commands import COMMANDS

    if words[:2] == ["--complete", "--"]:  # from the script that `completion` prints
        print(*usage.candidates(words[3:]), sep="\n")
        return
    try:
        inventory, words = arguments.without_inventory(words)
        topic = arguments.help_topic(words)
        if topic is not None:
            print(usage.of_command(topic) if topic else usage.overview())
            return
        (asked,) = arguments.parse(words, "standfastctl")
    except ParseError as error:
        die(str(error), code=2)
    command = COMMANDS[str(asked.name)]
    option, inventory = inventory, inventory or os.environ.get(project.INVENTORY, "")
    other = option and project.is_another(option)
    try:
        if inventory or command.needs_inventory:
            project.choose(inventory)
    except CommandError as error:
        die(str(error), code=1 if asked.name == "plan" else 2)  # plan's 2 means changes
    try:
        command.task(Context(), **asked.as_kwargs)
    finally:
        if other:
            same = f"--inventory={shlex.quote(option)}"
            print(f"standfast: add {same} to any command suggested above", file=sys.stderr)
