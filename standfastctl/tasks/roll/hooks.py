"""The inventory's `hooks`: the user's commands on the control node around each step of a roll."""

from __future__ import annotations

import os
import shlex
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from standfastctl import paths, resume
from standfastctl.cluster.model import Cluster, Hooks
from standfastctl.cluster.roll.due import Due
from standfastctl.errors import RefusedError
from standfastctl.tasks.roll.screen import View
from standfastctl.tasks.roll.step import Stopped

# A variable, not an option: it must work for each command that rolls on its way, as `replace` does.
SKIP = "SKIP_HOOKS"
SHOWN_BYTES = 2000  # of the end of a hook's output


class HookFailed(Stopped):
    """A hook could not be started, exited with an error, or took too long."""


def remedy(again: str) -> str:
    """Return the next step after a broken hook; `again` is the line that resumes the roll."""
    return f"fix the hook, and run {again} to resume; or go on without hooks: {SKIP}=1 {again}"


class StepHooks:
    """The hooks of one roll. `before` and `after` are empty if unset or skipped."""

    def __init__(self, cluster: Cluster, view: View) -> None:
        self.cluster, self.view = cluster, view
        self.skipped = bool(cluster.hooks) and os.environ.get(SKIP) == "1"
        hooks = cluster.hooks if cluster.hooks and not self.skipped else Hooks()
        self.before, self.after, self.seconds = hooks.before, hooks.after, hooks.timeout

    def preview(self, again: str) -> list[str]:
        """Return the plan's lines on the hooks, without their arguments, which may hold a token.
        Raises RefusedError for one that is missing: `after` would fail with a pager silenced.
        """
        if self.skipped:
            return [f"no hook runs: {SKIP}=1"]
        commands = {"before": self.before, "after": self.after}
        programs = {when: words[0] for when, words in commands.items() if words}
        for when, program in programs.items():
            if not shutil.which(paths.PROJECT / program if "/" in program else program):
                where = f"from {paths.PROJECT}" if "/" in program else "in PATH"
                why = f"hooks.{when}: {program} is not found {where}, or is not executable"
                raise RefusedError(why, remedy(again))
        return [f"{when} each step: {program}" for when, program in programs.items()]

    @contextmanager
    def around(self, step: Due) -> Iterator[None]:
        """Run `before`, the block, and `after`. That one runs however the others end, since it
        undoes what `before` may have done. Raises HookFailed, unless the block raises.
        """
        try:
            self._run("before", self.before, step)
            yield
        except BaseException as error:
            result = "interrupted" if isinstance(error, KeyboardInterrupt) else "failed"
            with suppress(HookFailed):  # it is shown, and the step's error says more
                self._after(step, result)
            raise
        self._after(step, "ok")

    def _after(self, step: Due, result: str) -> None:
        try:
            self._run("after", self.after, step, STANDFAST_RESULT=result)
        except (HookFailed, KeyboardInterrupt) as error:
            # A resumed roll does not come back to this step.
            variables = self._variables(step) | {"STANDFAST_RESULT": result}
            same = " ".join(f"{name}={shlex.quote(value)}" for name, value in variables.items())
            line = f"{same} {shlex.quote(self.after[0])}{' …' * (len(self.after) > 1)}"
            why = str(error) or "hooks.after was interrupted"
            self.view.console.print(f"{why}; run it by hand: {line}", style="red", soft_wrap=True)
            raise

    def _variables(self, step: Due) -> dict[str, str]:
        return {
            "STANDFAST_CLUSTER": self.cluster.name,
            "STANDFAST_COMMAND": resume.name(),
            "STANDFAST_HOST": step.host,
            "STANDFAST_ADDRESS": self.cluster.machines[step.host].address,
            "STANDFAST_SERVICE": step.service,
            "STANDFAST_ACTION": step.kind,
        }

    def _run(self, when: str, command: tuple[str, ...], step: Due, **more: str) -> None:
        if not command:
            return
        self.view.at(step, f"running hooks.{when}", self.seconds)
        variables = os.environ | self._variables(step) | more
        why, output = _execute(command, variables, self.seconds)
        for line in output.splitlines():
            self.view.say(f"hooks.{when}: {line}", "dim")
        if why:
            raise HookFailed(f"hooks.{when} for {step.name}: {command[0]} {why}")


def _execute(command: tuple[str, ...], variables: dict[str, str], seconds: int) -> tuple[str, str]:
    """Return why a command failed, or "", and the end of its output."""
    with tempfile.TemporaryFile() as output:  # a pipe would wait for what it left in the background
        try:
            # In a session of its own: Ctrl-C is for the roll, and the deadline ends all of it.
            process = subprocess.Popen(
                command, cwd=paths.PROJECT, env=variables, start_new_session=True,
                stdin=subprocess.DEVNULL, stdout=output, stderr=output,
            )  # fmt: skip
        except OSError as error:
            return f"cannot be run in {paths.PROJECT} ({error.strerror})", ""
        try:
            why = f"exited with {code}" if (code := process.wait(seconds)) else ""
        except subprocess.TimeoutExpired:
            why = f"did not end within hooks.timeout, {seconds} s"
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()
        output.seek(max(0, output.seek(0, os.SEEK_END) - SHOWN_BYTES))
        return why, output.read().decode(errors="replace")
