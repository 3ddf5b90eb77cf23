"""What a user's program adds to its consumer's set: its files, its variables and its command."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, field

from standfastctl.cluster.fields import ENV_FILE
from standfastctl.cluster.files.layout import SETS
from standfastctl.cluster.files.unitfile import located
from standfastctl.cluster.inventory.check_programs import check_env_file
from standfastctl.cluster.inventory.program_files import (
    MIGRATIONS,
    MODES,
    SECRETS,
    VARIABLES,
    ProgramFile,
    files_of,
    named,
)
from standfastctl.cluster.model import Program, Script
from standfastctl.paths import PROJECT

LONGEST_SHOWN = 2**16  # bytes of a single text file that is read back from the hosts, for a diff
SHORTEST = 8  # characters from which a part of a secret, or what looks like one, counts as one
GONE = "[removed]"
STEADY = 10  # seconds that a new version must run without a restart


@dataclass
class Own:
    """A program's part of a FileSet, in that class's terms. `migrations` are names, in order."""

    files: dict[str, str] = field(default_factory=dict)
    copies: dict[str, ProgramFile] = field(default_factory=dict)
    secrets: set[str] = field(default_factory=set)
    executables: set[str] = field(default_factory=set)
    unread: str = ""
    migrations: list[str] = field(default_factory=list)

    @property
    def names(self) -> set[str]:
        """The names of all its files."""
        return {*self.files, *self.copies}


def mode(secret: bool, executable: bool) -> int:
    """Return a file's mode on a host."""
    return (0o400, 0o500)[executable] if secret else (0o644, 0o755)[executable]


def own(program: Program) -> Own:
    """Read a program's files and secrets. Raises OSError, but not for a secret: see `unread`."""
    found, modes = Own(), ""
    for name, file in files_of(program, PROJECT).items():
        text = file.text() if file.size <= LONGEST_SHOWN else None
        if text is None:
            found.copies[name] = file
        else:
            found.files[name] = text
        found.migrations += [name] * name.startswith(f"{MIGRATIONS}/")
        found.secrets.update([name] * file.private)
        found.executables.update([name] * file.executable)
        if file.private or file.executable:
            modes += f"{name}={mode(file.private, file.executable):04o}\n"
    if modes:
        found.files[MODES] = modes
    if program.env or program.secrets:  # standfast.common.program.environment reads these two
        found.files[VARIABLES] = _variables(program.env.items(), "\n")
    if program.secrets:
        found.secrets.add(SECRETS)
        try:
            values = program.secret_values()
            check_env_file(program, values)
            found.files[SECRETS] = _variables(values.items(), "\0")
        except OSError as error:
            found.unread = str(error)
    return found


def _variables(variables: Iterable[tuple[str, str]], end: str) -> str:
    return "".join(f"{name}={value}{end}" for name, value in sorted(variables))


def command(script: Script, names: Collection[str], standfast: str) -> list[str]:
    """Return the words of a script's ExecStart; `names` are its files. `standfast run` waits
    while it is paused, loads its variables, and finds a relative path or one on the unit's PATH.
    """
    first, *rest = located(script.command)
    if not first.startswith("/") and named(first) in names:
        first = f"./{named(first)}"
    options = ["--environment", f"{SETS}/{script.name}/current/{VARIABLES}"] * (VARIABLES in names)
    return [standfast, "run", "--hold", *options, "--", first, *rest]


def secret_texts(program: Program) -> set[str]:
    """Return the values of a program's secrets, and what a log may quote of them: each line of one,
    and each value in its private files. Raises OSError.
    """
    values = program.secret_values().values()
    # A .env file has settings too, such as DEBUG=1.
    shortest = SHORTEST if ENV_FILE in program.secrets else 1
    found = {value for value in values if value.isprintable() and len(value) >= shortest}
    parts = {part for value in values for part in re.split("[\r\n\udc80-\udcff]", value)}
    for name, file in files_of(program, PROJECT).items():
        if file.private and file.size <= LONGEST_SHOWN and not name.endswith((".py", ".sh")):
            lines = file.content().decode(errors="replace").splitlines()
            parts |= {re.sub(r"^[\w .\"'-]+[=:](?!//|=*$)", "", line) for line in lines}
    parts = {part.strip(" \t\"',") for part in parts}
    found |= {part for part in parts if len(part) >= SHORTEST}
    return found | {repr(text)[1:-1] for text in found}


def without_secrets(log: str, consumer: object) -> str:
    """Return a consumer's log without its secrets, or a sentence if these cannot be read."""
    if not isinstance(consumer, Program):
        return log
    with suppress(OSError):
        for text in sorted(secret_texts(consumer), key=len, reverse=True):
            log = log.replace(text, GONE)
        return log
    return "not shown, because its secrets cannot be read here"
