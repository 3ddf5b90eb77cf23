"""An operator who knows nothing but `status --json`, and does what it says under `next`."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Callable, Collection
from typing import Any

from standfast.supervision import turns
from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.replace.known_hosts import fingerprint
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import fab
from standfastctl.demo.outside import outside
from standfastctl.demo.power import boot
from standfastctl.demo.wait import Overdue
from standfastctl.lab.machine import Lab

PATIENCE = 240.0  # seconds for which the advice may be to wait, or to read a journal
STEPS = 12  # more steps than this are a loop
LONGEST = 1800.0  # seconds for one command, on a slow machine


class Operator:
    """Follows the advice on a lab. `steps` has each piece of advice that it acted on, and
    `statements` the cause that came with it.
    """

    def __init__(
        self, cluster: Cluster, lab: Lab, destroyed: Collection[str], say: Callable[[str], object]
    ) -> None:
        self.cluster, self.lab, self.destroyed, self.say = cluster, lab, set(destroyed), say
        self.steps: list[str] = []
        self.statements: list[str] = []

    def restore(self) -> None:
        """Act until the cluster is full. Raises Overdue if the advice leads nowhere, and
        AssertionError if it loops or names a command that refuses.
        """
        while status := self._advice():
            self.steps.append(status["next"])
            self.statements.append(status["causes"][0]["what"])
            self.say(f"{status['state']}: {self.statements[-1]}\n  next: {status['next']}")
            assert len(self.steps) <= STEPS, f"the advice loops: {self.steps}"
            self._do(status["next"].partition(";")[0])

    def _advice(self) -> dict[str, Any] | None:
        """Return the first status that asks for more than patience, or None once it is full."""
        for _ in turns(PATIENCE, 1):
            text = fab(self.cluster.path, "status", "--json").text
            status: dict[str, Any] = json.loads(text[text.index("{") :])
            if status["state"] == "full":
                return None
            step = status["next"].partition(";")[0]
            if re.match(r"standfastctl (?!status)|make ", step) or self._dark(status["next"]):
                return status
        raise Overdue(f"for {PATIENCE:.0f} s: {status['headline']}; next: {status['next']}")

    def _dark(self, advice: str) -> list[str]:
        """Return the machines that the advice says to switch on, and that are off."""
        named = re.search(r"switch (.+?) on\b", advice)
        words = re.findall(r"[\w-]+", named[1]) if named else []
        with outside():
            off = {one.host for one in self.lab.status() if one.state == "off"} if words else set()
        return [name for name in self.cluster.nodes if name in off and {name, "them"} & {*words}]

    def _do(self, step: str) -> None:
        if step == "standfastctl deploy":
            deployed = deploy(self.cluster.path)
            assert deployed.code == 0, deployed.last_words
        elif step == "standfastctl salvage":
            for option in ("--send=all", "--dismiss"):
                self.say(fab(self.cluster.path, "salvage", option, seconds=LONGEST).text)
        elif step.startswith("standfastctl "):
            words = shlex.split(re.sub(r"FILE,.*", "none", step))[1:]
            done = fab(self.cluster.path, *words, *self._answers(words[0]), seconds=LONGEST)
            connect.read_ssh_anew()  # it may have noted new machines' keys
            self.say(f"  ended with {done.code} after {done.seconds:.0f} s")
            handed_over = re.search(r"next: standfastctl (restore|rescue)|--discard", done.text)
            assert "refused" not in done.text, done.text
            assert done.code == 0 or handed_over, done.text
        else:
            dark = self._dark(self.steps[-1])
            boot(self.lab, set(dark) - self.destroyed, self.say, wait=False)
            for name in self.destroyed.intersection(dark):
                with outside():
                    self.lab.replace(name, bare=False)

    def _answers(self, task: str) -> list[str]:
        """Return the options that answer a task's questions, since there is no terminal."""
        if task == "replace":
            keys = (self.lab.plan.folder / "hostkeys" / f"{name}.pub" for name in self.destroyed)
            known = ",".join(fingerprint(key.read_text()) for key in keys)
            return ["--off", f"--key={known}"] if known else ["--off"]
        return ["--yes"] if task in ("rescue", "restore", "authority", "prune") else []
