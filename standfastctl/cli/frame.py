"""How a command is declared, and what happens around each: its inventory is chosen, its options
are noted for the line that resumes it, and its errors become a message and an exit code.
"""

from __future__ import annotations

import inspect
import math
import os
import shlex
import sys
from collections.abc import Callable, Mapping
from enum import StrEnum
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click
from click.shell_completion import CompletionItem, get_completion_class

from standfastctl import __version__, project, resume
from standfastctl.errors import CommandError, ending
from standfastctl.paths import HOME

if TYPE_CHECKING:
    from standfastctl.tasks.runner import Operation

PROGRAM, COMPLETE = "standfastctl", "_STANDFASTCTL_COMPLETE"
# Any other value that is left empty, as by an unset shell variable, would select everything, skip
# a check or leave a backup unencrypted.
MAY_BE_EMPTY = ("into", "k", "since", "ssh_config", "to", "until", "user")


class Group(StrEnum):
    """The sections of the help."""

    SET_UP = "Set up"
    EVERY_DAY = "Every day"
    MACHINES = "Machines"
    SECURITY = "Security"
    RECOVERY = "Recovery"


def _checked(context: click.Context, parameter: click.Parameter, value: object) -> object:
    """Refuse the values that click accepts and that nobody means."""
    if isinstance(value, float) and not math.isfinite(value):
        raise click.BadParameter(f"{value} is no number.")
    typed = context.get_parameter_source(str(parameter.name)) is click.ParameterSource.COMMANDLINE
    options = (one for one in context.command.params if isinstance(one, click.Option))
    if typed and isinstance(value, str):
        if any(value.partition("=")[0] in one.opts for one in options):
            raise click.BadParameter(f"it needs one, and {value} is an option.")
        if not value.strip(", \t\n") and parameter.name not in MAY_BE_EMPTY:
            raise click.BadParameter("it is empty.")
    return value


def _completed(_: click.Context, parameter: click.Parameter, typed: str) -> list[CompletionItem]:
    if parameter.name == "inventory":
        names = [one.stem for one in project.nearest() if one.stem.startswith(typed)]
        return [*map(CompletionItem, names)] or [CompletionItem(typed, "file")]
    is_path = (parameter.metavar or str(parameter.name)).upper() in ("FILE", "FILES", "DIR", "KEY")
    return [CompletionItem(typed, "file")] * is_path


def argument(name: str, text: str, shown: str | None = None) -> click.Argument:
    """Declare a positional argument; the help calls it `shown`, or by its name."""
    return click.Argument(
        [name], help=text, metavar=shown, callback=_checked, shell_complete=_completed
    )


def flag(names: str, text: str, name: str = "") -> click.Option:
    """Declare an option without a value. `name` is the function's parameter, if that differs."""
    return click.Option(f"{names} {name}".split(), is_flag=True, help=text)


def option(usage: str, text: str, default: str | float | None = "", least: int = 0) -> click.Option:
    """Declare an option with a value: "--since TIME". It has the type of its `default`."""
    name, metavar = usage.split()
    kind: click.ParamType[Any] = click.STRING
    if isinstance(default, int | float):
        kind = (click.IntRange if isinstance(default, int) else click.FloatRange)(least)
        kind.name = "whole number" if isinstance(default, int) else "number"
    return _Option(
        [name], metavar=metavar, default=default, type=kind,
        help=f"{text} (default: {default})".replace(".0)", ")") if default else text,
        callback=_checked, shell_complete=_completed,
    )  # fmt: skip


class _Option(click.Option):
    def get_help_extra(self, ctx: click.Context) -> click.types.OptionHelpExtra:
        return {}  # no "[x>=0]"


def wait(seconds: int, text: str = "how long a service may take to become healthy") -> click.Option:
    """Declare an operation's --wait."""
    return option("--wait SECONDS", text, seconds, least=1)


YES = flag("-y --yes", "do not ask for confirmation")
DRY = flag("--dry", "show what would be done, and change nothing")
INVENTORY = option(
    "--inventory NAME",
    "an environment or its file; default: $INVENTORY, or the project's only one",
)
INVENTORY.multiple, INVENTORY.default, INVENTORY.callback = True, (), None


class Command(click.Command):
    """A command. `exits` explains its exit codes."""

    def __init__(self, name: str, group: Group, exits: Mapping[int, str], **more: Any) -> None:
        super().__init__(name, **more)
        self.group, self.exits = group, exits
        self.paragraphs = [" ".join(text.split()) for text in str(self.help).split("\n\n")]

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        exits = {0: "success", 1: "failure", **self.exits, 130: "interrupted"}
        exits[2] = f"{exits[2]}; or wrong usage" if 2 in exits else "wrong usage"
        with formatter.section("Exit codes"):
            formatter.write_dl([(str(code), exits[code]) for code in sorted(exits)])


COMMANDS: dict[str, Command] = {}


class _Root(click.Group):
    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for group in Group:
            rows = [(n, one.paragraphs[0]) for n, one in COMMANDS.items() if one.group is group]
            with formatter.section(group):
                formatter.write_dl([(n.ljust(max(map(len, COMMANDS))), text) for n, text in rows])


@click.group(
    cls=_Root, params=[INVENTORY], invoke_without_command=True, subcommand_metavar="COMMAND",
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    epilog=f"\b\nThe manual, which messages cite as docs/..., begins at\n{HOME}/README.md",
)  # fmt: skip
@click.version_option(__version__, "-V", "--version", message="%(prog)s %(version)s")
@click.pass_context
def root(context: click.Context, inventory: tuple[str, ...]) -> None:
    """Install and operate a Kafka cluster that loses no acknowledged record."""
    if not context.invoked_subcommand:
        print(context.get_help())


@root.command("help", hidden=True)
@click.argument("name", required=False)
def _help(name: str | None) -> object:
    return root.main([*filter(None, [name]), "--help"], PROGRAM, standalone_mode=False)


def completion_script(shell: str) -> str:
    """Return click's script for bash, zsh or fish."""
    kind = get_completion_class(shell)
    assert kind
    return kind(root, {}, PROGRAM, COMPLETE).source()


def command(
    group: Group,
    *parameters: click.Parameter,
    exits: Mapping[int, str] | None = None,
    needs_inventory: bool = True,
    closed: int = 1,
) -> Callable[[Callable[..., int]], None]:
    """Declare a command, whose function returns the exit code. `closed` is the exit code if
    stdout's reader has gone.
    """

    def declare(body: Callable[..., int]) -> None:
        name = body.__name__.rstrip("_").replace("_", "-")

        def run(inventory: tuple[str, ...], **given: Any) -> None:
            named = (*click.get_current_context().find_root().params["inventory"], *inventory)
            other = _choose(name, named, needs_inventory)
            if sys.stdin is None:  # it was closed: nobody can be asked
                sys.stdin = Path(os.devnull).open(encoding="utf-8")  # noqa: SIM115
            if "without" not in given:  # such a command acts on all machines
                os.environ.pop("WITHOUT", None)
            elif without := given.pop("without"):
                os.environ["WITHOUT"] = without
            try:
                with ending(name, closed=closed), resume.running(name, parameters, given):
                    sys.exit(body(**given))
            finally:
                if other:
                    same = f"--inventory={shlex.quote(named[0])}"
                    print(f"standfast: add {same} to any command suggested above", file=sys.stderr)

        COMMANDS[name] = Command(
            name, group, exits or {}, params=[*parameters, INVENTORY], callback=run,
            help=inspect.getdoc(body),
        )  # fmt: skip
        root.add_command(COMMANDS[name])

    return declare


def operation(
    group: Group,
    *parameters: click.Parameter,
    exits: Mapping[int, str] | None = None,
    needs_inventory: bool = True,
) -> Callable[[Callable[..., int | Operation]], None]:
    """Declare a command that changes machines. Its function returns an operation for the runner, or
    the exit code of a form that only looks. It gets --dry and --yes, unless `parameters` has them
    with a text of its own. If it waits for services, give it `wait(…)`.
    """
    own = {one.name for one in parameters}
    common = [one for one in (DRY, YES) if one.name not in own]

    def declare(body: Callable[..., int | Operation]) -> None:
        @command(group, *parameters, *common, exits=exits, needs_inventory=needs_inventory)
        @wraps(body)
        def run(**given: Any) -> int:
            taken = {key: given.pop(key) for key in ("dry", "yes", "wait") if key in given}
            if isinstance(result := body(**given), int):
                return result
            from standfastctl.cluster.inventory.environments import keep_apart
            from standfastctl.tasks import runner

            if group is not Group.RECOVERY:  # a mistake in staging's file must not hold that up
                keep_apart(Path(os.environ[project.INVENTORY]))
            return runner.run(str(click.get_current_context().command.name), result, **taken)

    return declare


def _choose(name: str, named: tuple[str, ...], needed: bool) -> bool:
    """Select the inventory. Return whether a command without --inventory would act on another."""
    if len(named) > 1 or any(not one or one.startswith("-") for one in named):
        raise click.UsageError("Give --inventory once, with a name or a file.")
    other = any(map(project.is_another, named))
    try:
        if (inventory := "".join(named) or os.environ.get(project.INVENTORY, "")) or needed:
            project.choose(inventory)
    except CommandError as error:
        error.exit_code = 1 if name == "plan" else 2  # plan's 2 means changes
        raise
    return other
