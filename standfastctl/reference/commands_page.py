"""Generates docs/reference/commands.md from the commands' declarations."""

from __future__ import annotations

from collections.abc import Iterable

import click

from standfastctl.cli.frame import COMMANDS, INVENTORY, Group

HEAD = """\
# Commands

<!-- Generated from standfastctl/cli/commands.py by `python -m standfastctl.reference`. -->

```
standfastctl [--inventory NAME] COMMAND [OPTIONS]
```

`standfastctl --help` lists the commands, and `standfastctl COMMAND --help` shows one of them.
`standfastctl --version` prints the version.

## Choosing the inventory

The first of these applies:

1. `--inventory`, before or after the command: a file, or an
   [environment](../operate/environments.md), such as `staging` for `inventory/staging.yml`.
2. The environment variable `INVENTORY`.
3. The only `inventory/*.yml` in the working directory or the nearest folder above it that has one.
   `*.example.yml` and shared files do not count. With several, the command lists them and exits
   with 2. In a checkout the default is the lab, `inventory/lab.yml`.

The project folder is the one above `inventory/`. It holds `build/` and `journal/`, and the
inventory's relative paths begin there. An inventory outside an `inventory/` folder has its own
folder as the project, or the checkout if you run from one. Files on the command line are
relative to the working directory.

| Environment variable | Meaning |
|---|---|
| `INVENTORY` | as `--inventory` |
| `WITHOUT` | as `--without`, for the commands that have it |
| `ALLOW` | as `--allow` of `deploy`; `plan` and the commands that deploy on their way read it too |
| `STANDFAST_PROJECT` | overrides the project folder |

## Commands that change machines

They all work alike. Such a command takes the cluster's lock, looks at the cluster, and shows what
it will do, or refuses and names the next step. It asks where its change calls for that, unless you
give `--yes` or the cluster is a lab. `--dry` stops after the preview, and takes no lock. If the
command stops midway, its last line is the command that resumes it.

Each machine's system log says who ran it, and `journal/CLUSTER.jsonl` in the project has its
steps. `refill` and `rescue` take no lock, because they must not wait for a roll.

## Exit codes

Unless a command lists its own: 0 on success, 1 on failure. Every command exits with 2 on wrong
usage, and with 130 on Ctrl-C. An invalid inventory gives 2, except in `plan`, where 2 means that
there are changes: it exits with 1. A command that would ask a question exits with 2 if standard
input is not a terminal; give `--yes`.

An empty value, as in `--only=$UNSET`, is wrong usage wherever it stands for names.
"""


def text() -> str:
    """Return the page."""
    parts = [HEAD.rstrip()]
    for group in Group:
        commands = {name: one for name, one in COMMANDS.items() if one.group is group}
        rows = ((f"[`{name}`](#{name})", one.paragraphs[0]) for name, one in commands.items())
        parts += [f"## {group}", _table("Command", rows)]
        for name, command in commands.items():
            context = click.Context(command)
            own = [one for one in command.params if one is not INVENTORY]
            words = [word for one in own for word in one.get_usage_pieces(context)]
            usage = ["standfastctl", name, *words, *["[OPTIONS]"] * (len(words) < len(own))]
            parts += [f"### {name}", f"```\n{' '.join(usage)}\n```", *command.paragraphs]
            if options := [row for one in own if (row := one.get_help_record(context))]:
                parts.append(_table("Option", ((f"`{flags}`", text) for flags, text in options)))
            if exits := command.exits:
                parts.append(_table("Exit code", ((str(code), exits[code]) for code in exits)))
    return "\n\n".join(parts) + "\n"


def _table(head: str, rows: Iterable[tuple[str, str]]) -> str:
    lines = (f"| {left} | {text} |" for left, text in rows)
    return "\n".join([f"| {head} | Meaning |", "|---|---|", *lines])
