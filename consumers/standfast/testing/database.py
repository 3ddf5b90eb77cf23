"""A trial's PostgreSQL: a schema in the user's database, or a database on a throw-away server."""

from __future__ import annotations

import atexit
import os
import shutil
import subprocess
import tempfile
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psycopg
from psycopg.conninfo import make_conninfo

from standfast.collector.sinks.handled import schema_of
from standfast.errors import Failure, UserError
from standfast.supervision import turns

if TYPE_CHECKING:
    from collections.abc import Iterator

DSN = "STANDFAST_TRIAL_DSN"
NOBODY = 65534  # PostgreSQL does not run as root
SECONDS = 60  # for the server to be made, to start, and to stop
PLACES = ("usr/lib/postgresql/*/bin/initdb", "usr/pgsql-*/bin/initdb")  # Debian's and Red Hat's
# The server lives until its stdin closes, which happens however this process ends.
SERVE = """"$0" -D data -k "$PWD" -c listen_addresses= -c fsync=off &
read -r _; kill -QUIT $!; wait; rm -rf "$PWD"
"""


@contextmanager
def database(dsn: str, name: str) -> Iterator[tuple[str, psycopg.Connection[Any]]]:
    """Yield a DSN under which new tables vanish afterwards, and a connection to it. `name` is a new
    identifier. Without `dsn`, the server is a throw-away one. Raises UserError, Failure.
    """
    with _connected(dsn or _server()) as admin:
        if dsn:
            ((path,),) = admin.execute("SHOW search_path")
            escaped = path.replace("\\", "\\\\").replace(" ", "\\ ")
            own = make_conninfo(dsn, options=f"-c search_path={name},{escaped}")
            make = f"CREATE SCHEMA {name}"
            drop = f"DROP SCHEMA IF EXISTS {name}, {schema_of(name)} CASCADE"
        else:
            own = make_conninfo(_server(), dbname=name)
            make, drop = f"CREATE DATABASE {name}", f"DROP DATABASE {name} WITH (FORCE)"
        try:
            admin.execute(make.encode())
        except psycopg.Error as error:
            remedy = "name a writable database in which this user may create a schema"
            raise UserError("the trial's database", f"{error}; {remedy}") from None
        try:
            with _connected(own) as connection:
                yield own, connection
        finally:
            admin.execute(drop.encode())


def _connected(dsn: str) -> psycopg.Connection[Any]:
    try:
        return psycopg.connect(dsn, autocommit=True, connect_timeout=10)
    except psycopg.Error as error:
        said = " ".join(str(error).split())
        remedy = "give a DSN such as postgresql://USER@HOST/DATABASE, or none"
        raise UserError("the trial's database", f"{said}; {remedy}") from None


def _initdb() -> Path:
    found = [shutil.which("initdb"), *(p for of in PLACES for p in sorted(Path("/").glob(of))[-1:])]
    for path in (Path(one).resolve() for one in found if one):
        if path.with_name("postgres").exists():
            return path
    raise UserError(
        "PostgreSQL",
        "a handler with db needs one, and no server is installed here; next: install it (sudo "
        f"apt-get install postgresql), or set {DSN}=postgresql://USER@HOST/DATABASE",
    )


@cache
def _server() -> str:
    """Start this process's server, which has only a private socket, and return its DSN."""
    initdb = _initdb()
    folder = Path(tempfile.mkdtemp(prefix="standfast-"))
    how: dict[str, Any] = {"cwd": folder, "stderr": subprocess.STDOUT}
    how["env"] = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
    if os.geteuid() == 0:
        os.chown(folder, NOBODY, NOBODY)
        how |= {"user": NOBODY, "group": NOBODY, "extra_groups": []}
    options = ["-D", "data", "-A", "trust", "-U", "trial", "-E", "UTF8", "--locale=C", "--no-sync"]
    dsn = make_conninfo(host=str(folder), port=5432, user="trial", dbname="postgres")
    with tempfile.TemporaryFile("w+") as log:
        try:
            subprocess.run([initdb, *options], stdout=log, timeout=SECONDS, check=True, **how)
        except (OSError, subprocess.SubprocessError) as error:
            shutil.rmtree(folder, ignore_errors=True)
            print(error, file=log)
        else:
            server = subprocess.Popen(
                ["sh", "-c", SERVE, initdb.with_name("postgres")],
                stdin=subprocess.PIPE, stdout=log, start_new_session=True, **how,
            )  # fmt: skip
            atexit.register(server.communicate, timeout=SECONDS)
            for _ in turns(SECONDS, 0.02):
                with suppress(psycopg.OperationalError), psycopg.connect(dsn):
                    return dsn
        log.seek(0)
        said = " ".join(log.read().split())[-500:]
    raise Failure("PostgreSQL", f"did not start: {said}; next: set {DSN} to a database of yours")
