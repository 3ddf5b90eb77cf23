"""The process of one of the project's roles: a Job on stdin, and on stdout what came of it."""

from __future__ import annotations

import pyinfra_cli  # type: ignore[import-untyped]  # noqa: F401  # gevent patches first

# isort: split
import json
import logging
import os
import pickle
import signal
import sys
import traceback
from collections.abc import Callable, Iterable
from itertools import islice
from pathlib import Path
from types import FrameType
from typing import Any, NoReturn

import gevent  # type: ignore[import-untyped]
import pyinfra
from pyinfra.api import Config, Inventory, State
from pyinfra.api.connect import connect_all
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.operations import run_ops
from pyinfra.api.state import StateStage
from pyinfra.connectors.util import CommandOutput
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state

from standfastctl import connect
from standfastctl.deployer import end_with
from standfastctl.deployer.own_roles import Job

# As in config.py. `timeout` ends a command that outlives this process, which closing SSH does not.
SHELL = "timeout {} sh -c 'umask 022; PATH=$PATH:/opt/standfast/bin; exec sh \"$@\"' sh"


class RoleState(State):
    """pyinfra's state for one role. It knows the line of each operation, and where each host is."""

    def __init__(self, job: Job) -> None:
        groups: Any = {name: (names, {}) for name, names in job.groups.items() if name != "all"}
        inventory = Inventory((list(job.data.items()), {}), **groups)  # type: ignore[no-untyped-call]
        config = Config(SUDO=True, SHELL=SHELL.format(job.seconds))  # type: ignore[no-untyped-call]
        for context, value in ((ctx_state, self), (ctx_config, config), (ctx_inventory, inventory)):
            context.set(value)  # type: ignore[no-untyped-call]
        limit = [host for host in inventory if host.name in job.machines]
        super().__init__(inventory, config, check_for_changes=False, initial_limit=limit)
        self.job, self.cwd = job, str(job.script.parent)
        self.current_deploy_filename = str(job.script)
        self.places: dict[str, str] = {}  # by operation
        self.at: dict[Host, str] = {}  # the operation that a host has begun, and not ended well
        self.unreachable: list[str] = []
        self.result = os.fdopen(os.dup(1), "w")
        os.dup2(2, 1)  # what the role prints

    def set_op_data_for_host(self, host: Host, op_hash: str, op_data: Any) -> None:
        self.places[op_hash] = self.place(traceback.extract_stack())
        super().set_op_data_for_host(host, op_hash, op_data)

    def trigger_callbacks(self, method_name: str, *args: Any, **kwargs: Any) -> None:
        if method_name == "operation_host_start" and args[1] in self.ops[args[0]]:
            self.at[args[0]] = args[1]
        elif method_name == "operation_host_success":
            self.at.pop(args[0], None)
        elif method_name == "operation_host_error":
            host, op_hash = args[:2]
            if self.ops[host][op_hash].global_arguments["_ignore_errors"]:
                self.at.pop(host, None)

    def place(self, frames: Iterable[traceback.FrameSummary]) -> str:
        """Return FILE:LINE of the innermost of these frames that is the role's, or ""."""
        own = [one for one in frames if self.job.script.parent in Path(one.filename).parents]
        return f"{self.shown(own[-1].filename)}:{own[-1].lineno}" if own else ""

    def shown(self, file: str | Path) -> str:
        """Return a file's name as the user knows it."""
        return os.path.relpath(file, self.job.project)

    def title(self, op_hash: str) -> str:
        """Return an operation's name, and never its arguments: they may hold a secret."""
        return min(self.op_meta[op_hash].names)

    def deploy(self) -> None:
        """Run the role on the machines that answer, or preview it."""
        job = self.job
        code = compile(job.script.read_bytes(), job.script, "exec")
        self.set_stage(StateStage.Connect)
        try:
            connect_all(self)
        finally:
            self.unreachable = sorted(host.name for host in self.failed_hosts)
        self.config.FAIL_PERCENT = 0  # from here on, the first failure stops the role everywhere
        self.set_stage(StateStage.Prepare)
        self.on_each(lambda _: exec(code, {"__file__": str(job.script)}))
        self.set_stage(StateStage.Execute)
        if job.dry:
            self.is_executing = True  # for `_if` to count
            self.on_each(self.preview)
        else:
            run_ops(self)

    def on_each(self, work: Callable[[Host], object]) -> None:
        """Call `work` for all hosts at once, in pyinfra's context. An error ends the process."""

        def one(host: Host) -> None:
            try:
                with ctx_config.use(self.config.copy()), ctx_host.use(host):
                    work(host)
            except BaseException as error:  # noqa: BLE001 (sys.exit too)
                self.failed(error, host)

        self.pool.map(one, self.inventory.get_active_hosts())

    def preview(self, host: Host) -> None:
        """Record each operation as done, with its first command if it has one, and run none. Unlike
        in pyinfra's own preview, `_if=other.did_change` then holds only if the other would change.
        """
        for op_hash in host.op_hash_order:
            if operation := self.ops[host].get(op_hash):
                self.at[host] = op_hash
                first = list(islice(operation.command_generator(), 1))
                operation.operation_meta.set_complete(True, first, CommandOutput([]))
                del self.at[host]

    def failed(self, error: BaseException, host: Host | None = None) -> NoReturn:
        """End with the place and the cause of an error."""
        place = self.place(traceback.extract_tb(error.__traceback__))
        why = f"{type(error).__name__}: {error}"
        if isinstance(error, SyntaxError) and error.filename and error.lineno:
            place, why = f"{self.shown(error.filename)}:{error.lineno}", f"SyntaxError: {error.msg}"
        elif isinstance(error, PyinfraError):  # what a failed command printed has been logged
            why = "failed" if self.failed_hosts & self.activated_hosts else str(error)
        self.end(why, place, [host] if host else list(self.at))

    def timed_out(self, number: int, frame: FrameType | None) -> NoReturn:
        """End with the place at which the role computes or waits."""
        frames = filter(None, [frame, *(greenlet.gr_frame for greenlet in self.pool)])
        places = (self.place(traceback.extract_stack(one)) for one in frames)
        why = f"did not end within the role's timeout of {self.job.seconds} s"
        self.end(why, next(filter(None, places), ""), list(self.at))

    def end(self, why: str = "", place: str = "", hosts: Iterable[Host] = ()) -> NoReturn:
        """Write the result, and exit at once: other greenlets may never end."""
        failure, hosts = [], sorted(hosts, key=str)
        if why:
            op_hash = next((self.at[host] for host in hosts if host in self.at), "")
            place = place or self.places.get(op_hash) or self.shown(self.job.script)
            what = [self.title(op_hash)] if op_hash else []
            on = [f"on {', '.join(map(str, hosts))}"] * bool(hosts)
            failure.append(": ".join(filter(None, [place, " ".join([*what, *on]), why])))
        if self.unreachable:
            failure.append(
                f"{self.shown(self.job.script)}: unreachable: {', '.join(self.unreachable)}"
            )
        changes = [
            (host.name, self.title(op_hash), self.places[op_hash])
            for host, operations in self.ops.items()
            for op_hash, operation in operations.items()
            if operation.operation_meta.is_complete() and operation.operation_meta.did_change()
        ]
        json.dump({"changes": changes, "failure": "; ".join(failure)}, self.result)
        for stream in (self.result, sys.stdout, sys.stderr):
            stream.flush()
        os._exit(0)


def main() -> None:
    """Run the job, and exit."""
    job: Job = pickle.load(sys.stdin.buffer)
    pyinfra.is_cli = True  # operations then take their host from the context
    sys.path.append(str(job.script.parent))  # for the role's own modules
    logging.basicConfig(format="%(message)s")
    pyinfra.logger.setLevel(logging.INFO if job.verbose else logging.WARNING)
    connect.carry_pyinfra(job.ssh)
    gevent.get_hub().exception_stream = None  # a greenlet's error is raised again, and reported
    gevent.spawn(end_with, job.parent)
    state = RoleState(job)
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.signal(signal.SIGALRM, state.timed_out)
    signal.alarm(job.seconds)
    try:
        state.deploy()
    except BaseException as error:  # noqa: BLE001 (sys.exit too)
        state.failed(error)
    state.end()


if __name__ == "__main__":
    main()
