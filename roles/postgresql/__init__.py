"""PostgreSQL for the lab's sink; production brings its own."""

from __future__ import annotations

from pyinfra import host
from pyinfra.api import deploy
from pyinfra.api.exceptions import DeployError
from pyinfra.operations import postgres, server
lazy from psycopg.sql import SQL, Identifier

import roles
from roles.base.facts import system
from roles.postgresql.facts import LogsIn
from roles.postgresql.operations import PEM, serve
from standfastctl.cluster.files.render import sha256
from standfastctl.cluster.files.templating import environment
from standfastctl.cluster.model import PostgresqlSink
from standfastctl.connect import cluster


@deploy("PostgreSQL")
def configure() -> None:
    address, release = roles.machine().address, system().apt
    if release is None:
        raise DeployError(f"{host.name}: the lab's database needs Debian or Ubuntu LTS")
    sinks = [
        s for s in cluster().sinks.values() if isinstance(s, PostgresqlSink) and s.host == address
    ]
    # In a lab, a sink's authority is the server's own certificate with its key: lab/certificate.py.
    identity = next((roles.or_stop(s.authority.read_text)() for s in sinks if s.authority), "")
    template = environment().get_template("postgresql/standfast.conf.j2")
    serve(
        name="Configure PostgreSQL's listener, certificate, logins and durable commits",
        version=release.postgresql,
        address=address,
        settings=template.render(pem=PEM, digest=identity and sha256(identity)),
        identity=identity,
        access=[
            f"host {sink.database} {sink.user} {machine.address}/32 scram-sha-256"
            for sink in sinks
            for machine in cluster().hosts.values()
        ],
    )
    for sink in sinks:
        # pyinfra cannot compare a password and would set it each time: so the sink's user tries to
        # log in.
        def refused(sink: PostgresqlSink = sink) -> bool:
            secret = f"{sink.password()}\n"
            return not host.get_fact(LogsIn, sink.user, sink.database, _stdin=secret)

        postgres.role(
            name=f"Create the role {sink.user}",
            role=sink.user,
            _sudo_user="postgres",
            _if=refused,
        )
        alter = SQL("ALTER ROLE {} PASSWORD {};").format(Identifier(sink.user), sink.password())
        server.shell(
            name=f"Set the password of {sink.user}",
            commands="psql -qv ON_ERROR_STOP=1",
            _stdin=alter.as_string(),  # sudo writes whole commands into the journal
            _sudo_user="postgres",
            _if=refused,
        )
        postgres.database(
            name=f"Create the database {sink.database}",
            database=sink.database,
            owner=sink.user,
            _sudo_user="postgres",
            _if=refused,
        )
