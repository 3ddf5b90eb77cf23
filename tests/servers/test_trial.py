"""A handler's trial with SQL: in a throw-away PostgreSQL, and in a database of the user's."""

import subprocess
import sys

import pytest
from psycopg.conninfo import make_conninfo

from standfast import Record
from standfast.errors import UserError
from standfast.testing import Trial, database
from standfastctl.paths import HOME
from tests.servers import handler_base
from tests.servers.handler_base import TABLES, add, add_all, trade

books = handler_base.books  # a fixture


def block(language, n=0):
    page = (HOME / "docs/develop/handlers.md").read_text()
    return page.split(f"```{language}\n")[n + 1].partition("```")[0]


def test_the_manuals_handler_runs_on_a_file_and_its_server_ends_with_the_process(
    postgresql, tmp_path, monkeypatch
):
    monkeypatch.delenv(database.DSN, raising=False)
    (tmp_path / "billing.py").write_text(block("python"))
    (tmp_path / "trades.csv").write_text("account,quantity\nA1,5\nA1,many\nA1,2\n")
    (tmp_path / "tables.sql").write_text("CREATE TABLE accounts AS SELECT 'A1' id, 0 shares")
    before = set(postgresql[0].parent.glob("standfast-*/data/postmaster.pid"))
    options = ["--csv", "trades.csv", "--sql", "tables.sql", "--query", "TABLE accounts"]
    done = subprocess.run(
        [sys.executable, "-m", "standfast", "try", "billing:handle", *options],
        cwd=tmp_path, capture_output=True, text=True, timeout=200,
    )  # fmt: skip
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.splitlines() == [
        "record 2: rejected by the handler: not a trade",
        "trades.csv: 2 handled, 1 dead letters",
        "A1\t7",
    ]
    assert set(postgresql[0].parent.glob("standfast-*/data/postmaster.pid")) <= before


def test_the_manuals_test_passes(books, monkeypatch):
    monkeypatch.setenv(database.DSN, make_conninfo(**books.connect))
    page = {}
    exec(block("python") + block("python", 2).replace("from billing import handle", ""), page)
    page["test_a_trade_adds_its_shares"]()


@pytest.mark.parametrize("handler", [add, add_all])
def test_in_the_users_database_new_tables_vanish_and_the_collectors_rules_hold(books, handler):
    schemas = books.db.execute("SELECT nspname FROM pg_namespace").fetchall()
    with Trial(handler, sql=TABLES, dsn=make_conninfo(**books.connect)) as trial:
        resent = Record(trade(4), feed="f", sequence=1)
        trial.send(trade(1), {"account": "a", "amount": -2}, resent, resent)
        with pytest.raises(KeyError, match="account"):
            trial.send(trade(8), {}, trade(16))
        assert trial.rows("TABLE balances") == [("a", 13)]
        assert (trial.handled, [r.offset for r, _ in trial.rejected]) == (3, [1])
    assert books.balances() == {}
    assert books.db.execute("SELECT nspname FROM pg_namespace").fetchall() == schemas


def test_without_a_server_it_names_both_remedies(monkeypatch):
    monkeypatch.delenv(database.DSN, raising=False)
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr(database, "PLACES", ())
    with pytest.raises(UserError, match=r"apt-get install postgresql.*STANDFAST_TRIAL_DSN"):
        Trial(add)
