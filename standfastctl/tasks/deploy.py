"""The project's own deploy, for tasks that need one on their way."""

from __future__ import annotations

import os
import sys
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import replace

from standfastctl import deployer, project, request, resume
from standfastctl.cluster.model import Cluster, Role
from standfastctl.connect import ssh
from standfastctl.errors import RemoteError
from standfastctl.request import Part, Request
from standfastctl.tasks import lock
from standfastctl.tasks.runner import Step


def deploy(
    cluster: Cluster,
    only: Sequence[str] = (),
    quiet: bool = False,
    part: Part = Part.ALL,
    staging: bool = False,
    relays: bool = True,
    repeatable: bool = True,
) -> None:
    """Deploy `cluster` as it is given, on every machine or `only` on some. With `quiet`, print only
    on failure. Raises OSError if the deploy fails. Monitors and `relays` are deployed too, and
    their failure stops nothing. A refusal names the running command again if that is `repeatable`.
    """
    asked = Request(
        cluster, part=part, yes=True, parent=os.getpid(), locked=lock.is_held(), staging=staging,
        command=resume.command() if repeatable else "",
    )  # fmt: skip

    def attempt(names: Sequence[str], what: str) -> None:
        try:
            if names:
                _run(asked, names, True)
        except OSError:
            later = "later: standfastctl deploy"
            print(f"standfast: continuing without {what}; {later}", file=sys.stderr)

    # Monitors first: one may hold the database that a new host must reach.
    attempt(list(cluster.there(cluster.monitors)), "the monitor")
    apart = {*cluster.monitors, *cluster.producers}
    others = [name for name in cluster.there(cluster.machines) if name not in apart]
    _run(asked, only or others, quiet)
    if part is Part.ALL and relays:  # last: a relay needs its ACLs, and delays no recovery
        down = _silent_producers(cluster)
        attempt([name for name in cluster.there(cluster.producers) if name not in down], "a relay")


class OwnRoles:
    """The project's roles on machines that a command has brought up. They come last, and neither
    their failure nor Ctrl-C ends the command. `left` has the roles that are not complete.
    """

    def __init__(self, cluster: Cluster, names: Collection[str]) -> None:
        self.cluster, self.names = cluster, names
        self.left: list[str] = []

    def steps(self) -> list[Step]:
        """Return the step that runs them, if these machines have any."""
        self.left = list(self.cluster.roles_on(self.names))
        return [Step(f"run your own roles: {', '.join(self.left)}", self._run)] * bool(self.left)

    def _run(self) -> None:
        from standfastctl.deployer import own_roles

        print("running your own roles; Ctrl-C skips them", flush=True)
        with suppress(KeyboardInterrupt):
            failures = own_roles.run(self.cluster, self.names).failures
            self.left = list(failures)
            for failure in failures.values():
                print(f"standfast: {failure}", file=sys.stderr)
        self.remind()

    def complete(self) -> dict[str, Role]:
        """Return the roles that have run well, each with only the machines that it has run on."""
        ran = self.cluster.roles_on(self.names).items()
        roles = self.cluster.roles
        return {n: replace(roles[n], machines=tuple(on)) for n, on in ran if n not in self.left}

    def remind(self) -> None:
        """Say which roles are left to do, if any."""
        if self.left:
            what = f"continuing without the roles {', '.join(self.left)}"
            print(f"standfast: {what}; later: {project.command('deploy')}", file=sys.stderr)


def _silent_producers(cluster: Cluster) -> list[str]:
    """Return the producers that do not answer, and say that the task goes on without them."""
    names = cluster.there(cluster.producers)
    down = sorted(names.keys() - set(ssh.answer(cluster, names)))
    for name in down:
        print(f"standfast: {name} is down; when it is back: standfastctl deploy", file=sys.stderr)
    return down


def _run(asked: Request, names: Sequence[str], quiet: bool) -> None:
    done = request.run(deployer.PROGRAM, replace(asked, only=tuple(names)), quiet)
    if done.returncode:
        sys.stderr.write(done.stderr or "")
        raise RemoteError(
            f"the deploy failed with exit code {done.returncode}: see its output above"
        )
