"""See whether a collector will be able to store what it reads, and a new consumer stays up."""

from __future__ import annotations

import json
import textwrap
from collections.abc import Iterator, Sequence
from pathlib import Path

from pyinfra import host, logger
from pyinfra.api import FunctionCommand, State, StringCommand, operation
from pyinfra.api.host import Host

from roles.sets.facts import read
from standfastctl import request
from standfastctl.cluster.files.program import STEADY, without_secrets
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.roll.commands import applied_lines, link, prepare_sink
from standfastctl.cluster.system.shell import python, sh
from standfastctl.connect import cluster

WATCH = Path(__file__).with_name("steady.py")


@operation()
def try_sink(wanted: FileSet, tool: str) -> Iterator[FunctionCommand]:
    """Try a collector's sink once from this host and run a handler's migrations, unless it was
    healthy with these files before. Fails with the sink's answer and what to do.
    """
    seen = read(host)
    good = seen and seen.set_of(wanted.service).good
    if good == wanted.fingerprint:
        host.noop("it was healthy with this sink")
        return
    command = prepare_sink(wanted.service, wanted.fingerprint, tool, cluster().tls)
    # A restored site gets its sink here or never. Only a whole deploy has seen Kafka serve.
    if not good and request.current().part is request.Part.ALL:
        command += " --claim"
    yield FunctionCommand(_prepare, (wanted.service, command), {})


def _prepare(state: State, host: Host, name: str, command: str) -> bool:
    """Run `standfast sink`, and log what it applied and why it failed. It has no time limit here:
    the host limits each migration. pyinfra passes the first two arguments.
    """
    done, output = host.run_shell_command(StringCommand(sh(command)), _sudo=True)
    for line in applied_lines(output.stdout):
        logger.getChild("done").warning(f"{name}: {line}")
    if not done:
        why = without_secrets(output.stderr, cluster().consumers[name])
        logger.error(f"[{host.name}] {why or f'the test of the sink of {name} was killed'}")
    return done


@operation()
def stay_up(sets: Sequence[FileSet]) -> Iterator[FunctionCommand]:
    """Wait until each consumer that was never healthy here has stayed up. Fails with its log."""
    if new := _new(sets):
        yield FunctionCommand(_watch, (new,), {})
    else:
        host.noop("none is new")


@operation()
def mark_good(sets: Sequence[FileSet]) -> Iterator[str]:
    """Point `good` to the new consumers' sets. From then on only a roll changes them."""
    if new := _new(sets):
        yield " && ".join([*(link(s.service, s.fingerprint, "good") for s in new), "sync"])
    else:
        host.noop("none is new")


def _new(sets: Sequence[FileSet]) -> list[FileSet]:
    seen = read(host)
    return [s for s in sets if not (seen and seen.set_of(s.service).good)]


def _watch(state: State, host: Host, sets: Sequence[FileSet]) -> bool:
    """Run steady.py, and log its findings; False if there are any. pyinfra passes the first two."""
    # A plain collector reports that it is ready, and has no code of the user's.
    wanted = {s.service: (s.fingerprint, STEADY * (s.service in cluster().programs)) for s in sets}
    command = StringCommand(python("-c", WATCH.read_text(), json.dumps(wanted)))
    done, output = host.run_shell_command(command, _sudo=True)
    if not done:
        logger.error(f"[{host.name}] standfast: cannot watch the new consumers: {output.stderr}")
        return False
    failed = json.loads(output.stdout)
    for name, (why, log) in failed.items():
        shown = textwrap.indent(without_secrets(log, cluster().consumers[name]), "    ")
        logger.error(f"[{host.name}] standfast: consumer {name} {why}. Its last run:\n{shown}")
    return not failed
