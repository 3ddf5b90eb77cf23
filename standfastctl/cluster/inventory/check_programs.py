"""Check the consumers that run the user's own code: refuse what cannot run on a host."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from itertools import dropwhile, islice
from pathlib import Path

from standfastctl.cluster import fields
from standfastctl.cluster.inventory import handlers, locks, program_files
from standfastctl.cluster.inventory.draft import Draft
from standfastctl.cluster.inventory.program_files import LARGEST_TEXT, ProgramFile, below, named
from standfastctl.cluster.model import Handler, PostgresqlSink, Program, Script, SqliteSink
from standfastctl.cluster.problems import did_you_mean, shown
from standfastctl.cluster.sizes import show_size

Files = Mapping[str, ProgramFile]
# systemd interprets some prefixes of a program's name: + means "run as root".
PROGRAM = re.compile(r"[\w./][\w./+@:=,-]*")
# What a consumer's folder already holds, or will.
RENDERED = (
    "consumer.properties", "producer.properties", "collector.toml", "pgpass",
    program_files.VARIABLES, program_files.SECRETS, program_files.MODES, program_files.DIGESTS,
    program_files.MIGRATIONS, program_files.VERSION,
)  # fmt: skip
# Every look at a host lists the files, and a deploy holds them in memory.
MOST_FILES, MOST_BYTES = 5000, 256 * 10**6
# Programs whose first argument is a file, each with the options that may stand before it.
INTERPRETERS = {"python3": r"-[BEIOSbqsu]+", "sh": r"-[eux]+", "bash": r"-[eux]+"}
OURS = re.compile(
    r"(STANDFAST|WATCHDOG)_.*|(PYTHON)?PATH|NOTIFY_SOCKET|JOURNAL_STREAM|(STATE|RUNTIME)_DIRECTORY"
)
UNDOING = (".down.sql", ".rollback.sql")  # as other tools name what reverts a migration
LEAST_MEMORY = {Script: 16 * 10**6, Handler: 128 * 10**6}


def check_program(d: Draft, program: Handler | Script, path: str) -> None:
    """Add the problems of a script's or a handler's own keys to the draft."""
    files = _files(d, program, path)
    if isinstance(program, Script):
        _command(d, program, files, f"{path}.command")
    else:
        _handler(d, program, files, path)
    if program.requirements is not None:
        _requirements(d, f"{path}.requirements", program.requirements)
    for key, names in (("env", program.env), ("secrets", _secret_names(program))):
        for name in names:
            if wrong := _no_variable(program, name):
                d.problem(f"{path}.{key}.{name}", wrong)
    for name in program.env.keys() & program.secrets.keys():
        d.problem(f"{path}.env.{name}", "is under `secrets` too; keep one of them")
    if program.decrypt and not program.secrets:
        d.problem(f"{path}.decrypt", "is of no use without secrets; take it out")
    if program.memory and program.memory < (least := LEAST_MEMORY[type(program)]):
        sizes = f"{show_size(least)}, is {show_size(program.memory)}"
        d.problem(f"{path}.memory", f"must be at least {sizes}")


def _secret_names(program: Program) -> list[str]:
    return [name for name in program.secrets if name != fields.ENV_FILE]


def check_env_file(program: Program, names: Iterable[str]) -> None:
    """Raise OSError if the program's .env file has a variable that the inventory could not give."""
    for name in names:
        twice = "is under `env` too; keep one of them" if name in program.env else ""
        if wrong := _no_variable(program, name) or twice:
            raise OSError(f"consumers.{program.name}.secrets: {name} {wrong}")


def _files(d: Draft, program: Program, path: str) -> Files | None:
    """Return the program's files by their names on a host, or None if they have a problem."""
    ours = [*RENDERED, f"consumer-{program.name}.service"]
    taken = dict.fromkeys([*ours, *["sink-ca.crt"] * isinstance(program, Handler)], "Standfast")
    found: dict[str, ProgramFile] = {}
    before = len(d.problems)
    for index, entry in enumerate(program.files):
        place = f"{path}.files[{index}]"
        try:
            found |= _entry(d, entry, program.secrets.get(fields.ENV_FILE))
        except OSError as error:
            what = f"cannot be read ({error.strerror}): {error.filename}"
            d.problem(place, what if error.strerror else str(error))
        if entry.name in taken:
            by = taken[entry.name]
            d.problem(place, f"the name {entry.name} is taken by {by}: all files lie in one folder")
        taken[entry.name] = str(entry)
    if len(found) > MOST_FILES:
        remedy = "name libraries under `requirements`, or pack them into an archive"
        d.problem(f"{path}.files", f"are more than {MOST_FILES} files; {remedy}")
    elif (size := sum(file.size for file in found.values())) > MOST_BYTES:
        sizes = f"{show_size(size)}, more than {show_size(MOST_BYTES)}"
        d.problem(f"{path}.files", f"have {sizes}; install the largest on the hosts by other means")
    return found if len(d.problems) == before else None


def _entry(d: Draft, entry: Path, env_file: Path | None) -> Files:
    """Return the files of one entry of `files`, which may hold the program's own `env_file` if that
    is private. Raises OSError.
    """
    if not entry.name:
        raise OSError("is the whole repository; name the program's own folder")
    found = dict(islice(below(d.root, entry), MOST_FILES + 1))
    if not found:
        raise OSError(f"the folder has no files: {entry}")
    secrets = _secrets(d) if (d.root / entry).is_dir() else []
    for file in found.values():
        if not os.access(file.path, os.R_OK):
            raise OSError(f"cannot be read (Permission denied): {file.path.relative_to(d.root)}")
        real = os.path.realpath(file.path) + "/" if secrets else ""
        own = file.private and file.path == env_file
        if not own and any(real.startswith(f"{secret}/") for secret in secrets):
            place = file.path.relative_to(d.root)
            raise OSError(f"would copy a secret of the inventory, {place}; move it out of {entry}")
    return found


def _secrets(d: Draft) -> list[str]:
    """Return the real paths of the inventory's secret files, and of its authority folder."""
    paths = [s.password_file for s in d.sinks.values() if isinstance(s, PostgresqlSink)]
    paths += [a.password_file for a in d.applications.values() if a and a.password_file]
    paths += [p for c in d.consumers.values() if isinstance(c, Program) for p in c.secrets.values()]
    paths += [p.token_file for p in d.producers.values() if p and p.token_file]
    paths += [d.offsite.secret_file] if d.offsite and d.offsite.secret_file else []
    paths += [d.security.authority] if d.security else []
    return [os.path.realpath(path) for path in paths]


def _command(d: Draft, script: Script, files: Files | None, path: str) -> None:
    first, *rest = script.command
    if not PROGRAM.fullmatch(first):
        what = f"must be a program's name or path, such as python3, is {shown(first)}"
        d.problem(f"{path}[0]", what)
        return
    if files is None:
        return
    if named(first) in files:
        if wrong := _cannot_start(files[named(first)], d.root):
            d.problem(f"{path}[0]", wrong)
        return
    needed = first if "/" in first and not first.startswith("/") else ""
    if first in INTERPRETERS:
        needed = next(dropwhile(re.compile(INTERPRETERS[first]).fullmatch, rest), "")
        needed = needed if needed.endswith((".py", ".pyz", ".sh")) else ""
    elif first == "java" and "-jar" in rest[:-1]:
        needed = rest[rest.index("-jar") + 1]
    name = named(needed)
    if needed and name not in files and not needed.startswith(("-", "/", "..")):
        flat = Path(name).name
        hint = f"; a single file loses its folder: write {flat}, or name the folder in `files`"
        hint = hint if flat in files else did_you_mean(name, files) or "; add it there"
        d.problem(f"{path}[{script.command.index(needed)}]", f"{needed} is not in `files`{hint}")


def _cannot_start(file: ProgramFile, root: Path) -> str:
    """Return why Linux would not start a file, or ""."""
    place = file.path.relative_to(root)
    with file.path.open("rb") as opened:
        line = opened.readline(256)
    if not line.startswith((b"#!", b"\x7fELF")):
        return f"{place} must begin with a line such as #!/bin/sh; or name its interpreter first"
    if line.startswith(b"#!") and line.endswith(b"\r\n") and file.text() is None:
        return f"{place} has Windows line endings (CRLF); save it with LF"
    return "" if file.executable else f"{place} is not executable: chmod +x {place}"


def _handler(d: Draft, handler: Handler, files: Files | None, path: str) -> None:
    if files is not None and (wrong := handlers.unusable(handler, files)):
        d.problem(f"{path}.handler", wrong)
    if isinstance(d.sinks.get(handler.sink), SqliteSink):
        why = "each host has its own file, so a record could take effect twice"
        d.problem(f"{path}.sink", f"{handler.sink} is SQLite: {why}; name a PostgreSQL, or no sink")
    if handler.migrations and not handler.sink:
        d.problem(f"{path}.migrations", "need a `sink`, in whose database they run; name one")
    try:
        _migrations(d, handler)
    except OSError as error:
        what = f"cannot be read ({error.strerror}): {error.filename}"
        d.problem(f"{path}.migrations", what if error.strerror else str(error))


def _migrations(d: Draft, handler: Handler) -> None:
    """Raise OSError for the first migration that a host could not run."""
    taken: dict[str, Path] = {}
    for name, file in program_files.migrations_of(handler, d.root):
        place = file.path.relative_to(d.root)
        if name in taken:
            why = "the database knows a migration by its file name; rename the newer one"
            raise OSError(f"{taken[name]} and {place} have the same name: {why}")
        if name.endswith(UNDOING):
            raise OSError(f"{place} would run like any other; list only those that lead forward")
        if file.text() is None:
            raise OSError(f"{place} must be UTF-8 text of at most {show_size(LARGEST_TEXT)}")
        taken[name] = place


def _no_variable(program: Program, name: str) -> str:
    """Return why a program cannot have a variable of this name, or ""."""
    if not fields.VARIABLE.fullmatch(name):
        return "must be a variable's name: letters, digits and underscores, and no digit first"
    if OURS.fullmatch(name):
        return "is set by Standfast or systemd; take another name"
    if isinstance(program, Handler) and name.startswith(("PYTHON", "LD_")):
        return "has no effect on a handler, whose Python has started before; take it out"
    if isinstance(program, Handler) and program.sink and re.fullmatch(r"PG[A-Z]+", name):
        return "would change the collector's own connection to its sink; take another name"
    return ""


def _requirements(d: Draft, place: str, file: Path) -> None:
    try:
        if not (d.root / file).is_file():
            raise OSError(f"no such file in the repository: {file}")
        next(below(d.root, file))
        text = fields.read(d.root / file, LARGEST_TEXT)
    except UnicodeDecodeError:
        d.problem(place, f"must be UTF-8 text: {file}")
        return
    except OSError as error:
        what = f"cannot be read ({error.strerror}): {file}"
        d.problem(place, what if error.strerror else str(error))
        return
    for entry in locks.entries(text):
        if entry.package and "--hash=sha256:" not in entry.hashes:
            d.problem(
                place,
                f"{file}: {entry.package} (entry on line {entry.number}) has no --hash=sha256:…;"
                " make the file with pip-compile --generate-hashes",
            )
