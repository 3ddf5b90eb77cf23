"""The steps of pyinfra's own command line, with Standfast's question, output and exit codes."""

from __future__ import annotations

import inspect
import logging
import os
import signal
import sys
import threading
import time
import warnings
from collections.abc import Sequence
from contextlib import ExitStack
from typing import TYPE_CHECKING

import click
import pyinfra
from pyinfra.api import Config, State
from pyinfra.api.connect import connect_all, disconnect_all
from pyinfra.api.exceptions import DeployError, PyinfraError
from pyinfra.api.operations import run_ops
from pyinfra.api.output import set_echo, set_formatter
from pyinfra.api.state import StateStage
from pyinfra.context import ctx_config, ctx_inventory, ctx_state
from pyinfra_cli import inventory as inventories  # type: ignore[import-untyped]
from pyinfra_cli import log, prints, util

from standfastctl import connect, project, request, tasks
from standfastctl.deployer import end_with, report
from standfastctl.errors import INTERRUPTED, CommandError, UsageError, ending
from standfastctl.paths import HOME
from standfastctl.tasks import journal

if TYPE_CHECKING:
    from standfastctl.deployer.own_roles import RolesRun

DEPLOY = str(HOME / "deploy.py")


def main() -> None:
    """Deploy, and exit."""
    asked = request.receive(sys.argv[-1])
    progress = report.Progress(asked.verbose)
    signal.signal(signal.SIGINT, lambda *_: _interrupted(progress, silently=bool(asked.parent)))
    if asked.parent:
        threading.Thread(target=end_with, args=(asked.parent,), daemon=True).start()
    with ending("deploy"), ExitStack() as stack:
        ask = not (asked.yes or asked.dry or connect.cluster().is_lab)
        if ask and not (sys.stdin and sys.stdin.isatty()):
            raise UsageError("there is no terminal to ask for confirmation: give --yes")
        began = time.monotonic()
        state = _load(progress, ask or asked.dry, asked.only)
        try:
            _compare(state, progress)
            from roles.before import stale  # HOME is on the path by now

            own = _own_roles(asked, progress, dry=True) if ask or asked.dry else None
            if proposal := (ask or asked.dry) and report.proposal(state, stale, own):
                progress.clear()
                print(proposal)
                if asked.dry:
                    _require(own, asked)
                    return
                for failure in own.failures.values() if own else ():  # it may work afterwards
                    print(f"warning: {failure}", file=sys.stderr)
                if not tasks.agreed(f"Deploy to {connect.cluster().name}?"):
                    raise CommandError("declined; nothing was changed")
            if proposal or not (ask or asked.dry):
                if not asked.parent:  # else that command writes the journal
                    name = connect.cluster().name
                    record = stack.enter_context(journal.recording(name, asked.command))
                    signal.signal(signal.SIGINT, lambda *_: _interrupted(progress, False, record))
                _execute(state, progress)
                own = _own_roles(asked, progress, dry=False)
        except PyinfraError as error:
            raise _explained(error, state, progress, bool(asked.parent)) from None
        except click.ClickException as error:  # pyinfra's wrapper around an exception in a role
            error.show()
            sys.exit(1)
        finally:
            progress.clear()
            disconnect_all(state)
        if not asked.parent:
            print(report.summary(connect.cluster(), state, stale, time.monotonic() - began, own))
        _require(own, asked)


def _load(progress: report.Progress, preview: bool, limit: Sequence[str]) -> State:
    """Return pyinfra's state, with config.py and inventory/hosts.py read."""
    pyinfra.is_cli = True  # operations then take their host from the context
    warnings.simplefilter("ignore")
    sys.path.insert(0, str(HOME))
    inspect.modulesbyfile[DEPLOY] = "__main__"  # as in config.py
    if progress.verbose:
        set_formatter(click.style)
        set_echo(click.echo)
        log.setup_logging(logging.INFO)
    else:
        pyinfra.logger.addHandler(report.Problems(progress))
        pyinfra.logger.propagate = False
    state, config = State(check_for_changes=preview), Config()  # type: ignore[no-untyped-call]
    state.cwd = str(HOME)
    ctx_state.set(state)  # type: ignore[no-untyped-call]
    ctx_config.set(config)  # type: ignore[no-untyped-call]
    util.exec_file(str(HOME / "config.py"))
    _build_archives()
    inventory = inventories.make_inventory(str(HOME / "inventory" / "hosts.py"), cwd=state.cwd)
    ctx_inventory.set(inventory)  # type: ignore[no-untyped-call]
    only = [host for host in inventory if host.name in limit] if limit else None
    state.init(inventory, config, initial_limit=only)
    state.add_callback_handler(progress)  # type: ignore[no-untyped-call]
    return state


def _build_archives() -> None:
    """Build what is missing before the lock is taken, and before a lab's network is entered."""
    import roles

    try:
        roles.artifacts()
    except DeployError as error:
        raise CommandError(str(error)) from None


def _compare(state: State, progress: report.Progress) -> None:
    progress.show("Connect")
    state.set_stage(StateStage.Connect)
    connect_all(state)
    progress.show("Compare the machines with the inventory")
    state.set_stage(StateStage.Prepare)
    util.load_deploy_file(state, DEPLOY)


def _execute(state: State, progress: report.Progress) -> None:
    state.set_stage(StateStage.Execute)
    run_ops(state)
    if progress.verbose:
        prints.print_results(state)


def _own_roles(asked: request.Request, progress: report.Progress, dry: bool) -> RolesRun | None:
    """Run the project's roles. A command of which this deploy is a step does that itself, last."""
    if asked.parent or not connect.cluster().roles:
        return None
    from standfastctl.deployer import own_roles

    progress.clear()
    return own_roles.run(connect.cluster(), connect.cluster().machines, dry, asked.verbose)


def _require(own: RolesRun | None, asked: request.Request) -> None:
    if own and own.failures:
        again = project.command("deploy", *["--dry"] * asked.dry)
        raise CommandError("\n".join(own.failures.values()), f"fix the cause, then run {again}")


def _explained(
    error: PyinfraError, state: State, progress: report.Progress, step: bool
) -> CommandError:
    """Return the error that ends the deploy. pyinfra has logged each host's own error."""
    if isinstance(error, DeployError) or not state.failed_hosts:
        return CommandError(str(error))
    hosts = ", ".join(sorted(host.name for host in state.failed_hosts))
    if state.current_stage is StateStage.Execute:
        found = CommandError(f"failed on {hosts}: {progress.operation}")
        then = f"fix the cause, then run {project.command('deploy')} to resume"
    else:
        found = CommandError(f"failed on {hosts}, and no host was changed")
        then = f"{project.command('preflight')}; --without skips a machine that is down"
    found.next = "" if step else then
    return found


def _interrupted(
    progress: report.Progress, silently: bool, record: journal.Record | None = None
) -> None:
    """End at once: an exception would land in any greenlet. The lock ends with its connections."""
    if record:
        record.write("stopped", "interrupted")
    if not silently:
        again = f"standfast: next: run {project.command('deploy')} to resume"
        start = report.CLEAR if progress.live else ""
        os.write(2, f"{start}standfast: deploy: interrupted\n{again}\n".encode())
    os._exit(INTERRUPTED)
