"""How PostgreSQL is configured, whether it runs so, and whether it lets the sink's user in."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from pyinfra.api import FactBase, QuoteString, StringCommand

BORDER = "# and then:"


@dataclass(frozen=True)
class Served:
    """`settings` and `access` are the lines of our settings file and of pg_hba.conf. `so` says
    whether the server listens, and started after its files last changed.
    """

    settings: list[str]
    access: list[str]
    so: bool


class Serving(FactBase[Served]):
    """The state of the PostgreSQL whose files are in `folder`, and that should use `address`."""

    def command(self, folder: str, settings: str, address: str) -> str:
        return (
            f"cat {folder}/{settings}; echo '{BORDER}'; cat {folder}/pg_hba.conf; echo '{BORDER}'; "
            f"ss -Hltn 'sport = :5432' | grep -qE '(0\\.0\\.0\\.0|{address}):5432' && "
            f'[ -z "$(find {folder} -newer /run/postgresql/.s.PGSQL.5432.lock)" ] && '
            "echo yes || echo no"
        )

    def process(self, output: Iterable[str]) -> Served:
        settings, access, so = "\n".join(output).split(f"{BORDER}\n")
        return Served(settings.splitlines(), access.splitlines(), "yes" in so)


class LogsIn(FactBase[bool]):
    """True where `user` can log in to `database` over TCP, as the collectors do. It reads the
    password from standard input: sudo writes whole commands into the journal.
    """

    default = bool

    def command(self, user: str, database: str) -> StringCommand:
        secret = "IFS= read -r PGPASSWORD; export PGPASSWORD;"
        login = ("psql -h 127.0.0.1 -tAc 'SELECT 1' -U", QuoteString(user), "-d")
        return StringCommand(secret, *login, QuoteString(database), "2>/dev/null || true")

    def process(self, output: Iterable[str]) -> bool:
        return "1" in output
