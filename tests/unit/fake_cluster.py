"""One stated cluster for the tests of commands: the fixture `fake`.

    fake.state("machine-dead")                    # what the machines and servers answer
    fake.on("systemctl restart", restarts)        # what a shell command does, and prints
    done = fake.run("roll --yes")                 # the real command line, runner and operation

It replaces only the doors to the outside: SSH, deploys, the look at the cluster, and time. A
command that no rule answers succeeds, and prints nothing. What a roll sends takes effect in
`answers`. A deploy sends "deploy" to its machines, and stages their services' sets.
"""

import io
import json
import os
import re
import shlex
import sys
import threading
import time
from copy import deepcopy
from dataclasses import replace
from types import SimpleNamespace
from typing import NamedTuple

import pytest

from standfastctl import cli, connect, paths, request, tasks
from standfastctl.cluster.files.layout import ROLLS
from standfastctl.cluster.model import Role
from standfastctl.cluster.plan.plan import RoleChange
from standfastctl.connect import ssh
from standfastctl.deployer import own_roles
from standfastctl.errors import Unreachable
from standfastctl.queries import ask
from standfastctl.tasks import journal, lock
from standfastctl.tasks.roll import step
from tests.unit import snapshots_base, verify_base

OLD = "0123456789abcdef"  # the fingerprint of an outdated set


class Result(NamedTuple):
    code: int
    out: str
    err: str

    @property
    def next(self):
        """The last next step that the command named."""
        return re.findall(r"next: (.*)", self.out + self.err)[-1]


class FakeCluster:
    def __init__(self, monkeypatch, capsys, folder):
        self.patch, self._capsys = monkeypatch.setattr, capsys
        self.cluster = replace(verify_base.lab(), lab=None)  # not a lab: the commands ask
        self.sets = deepcopy(snapshots_base.SETS)
        self.down = set()  # machines that SSH does not reach
        self.holders = {}  # by machine, who has its lock
        self.locked = []  # every machine that was ever locked
        self.sent = []  # (machine, shell command)
        self.deploys = []  # their requests
        self.broken = set()  # fingerprints of sets with which a service does not start
        self.slept = 0.0
        self._rules = []
        self.state("healthy")
        environment = {k: v for k, v in os.environ.items() if k not in ("WITHOUT", "ALLOW")}
        self.patch(os, "environ", environment | {"INVENTORY": f"{folder}/inventory/a.yml"})
        self.patch(paths, "PROJECT", folder)
        self.patch(connect, "cluster", self._chosen)
        self.patch(connect, "begin", lambda *_, **__: self._chosen())
        self.patch(connect, "run", self._ssh)
        self.patch(ssh, "answer", lambda _, names: [n for n in names if n not in self.down])
        self.patch(request, "run", self._deploy)
        self.patch(lock, "_lock", self._lock)
        self.patch(ask, "everything", self._look)
        self.patch(tasks, "render", lambda of, *_, **__: of.there(self.sets))
        self.patch(step, "rejoined", lambda *_: True)
        self.patch(step, "unacknowledged", lambda *_: [])
        self.patch(step, "elect_preferred", lambda *_: None)
        self.patch(step.HandBack, "once", lambda _: 0.0)
        self.patch(step.Stepper, "listens", lambda *_: None)
        self.on(r"def used\(service", {"used": {}, "sets": [], "archives": [], "linked": []})
        monotonic = time.monotonic
        self.patch(time, "monotonic", lambda: monotonic() + self.slept)
        self._earlier = set(threading.enumerate()) - {threading.current_thread()}
        self.patch(time, "sleep", self._sleep)

    def state(self, name, **parts):
        """Answer as the lab did in one of tests/unit/snapshots/. `answers` may then be changed."""
        self.answers = snapshots_base.answers(name, **parts)
        self.down = {n for n, at in self.answers["machines"].items() if "complaint" in at}

    def on(self, pattern, reply=""):
        """Answer the shell commands that match; the last such rule counts. `reply` is text, what
        JSON can hold, an exception, or a function of the machine and the match that gives these.
        """
        self._rules.insert(0, (re.compile(pattern, re.S), reply))

    def outdate(self, service, *names):
        """Let a service run on OLD, on these machines or all: a roll is due. Returns the staged
        fingerprints.
        """
        machines = self.answers["machines"]
        sets = [machines[name].get("sets", {}).get(service) for name in names or machines]
        for here in filter(None, sets):
            here["files"] = {**here["files"], OLD: {}}
            here |= dict.fromkeys(("current", "good", "running", "started"), OLD)
        return {here["staged"] for here in filter(None, sets)}

    def give_role(self, *machines, fails=None):
        """Give the cluster a role `mine`. A run sends "role" to its machines, and a preview finds
        one change. It ends with the failure `fails`, or raises it.
        """

        def run(cluster, role, names, dry, verbose):
            self.sent += [(name, "role") for name in names if not dry]
            if isinstance(fails, BaseException):
                raise fails
            return [RoleChange(tuple(names), role.name, "Do it", "deploy.py:1")], fails or ""

        self.cluster = replace(self.cluster, roles={"mine": Role("mine", machines)})
        self.patch(own_roles, "_run", run)

    def restarted(self, service):
        """The machines on which a roll restarted a service, in order."""
        return self.got(rf"/{service}/\.current.*systemctl restart")

    def run(self, line, *typed):
        """Run a command line. With `typed` answers there is a terminal."""
        self.patch(sys, "stdin", stdin := io.StringIO("".join(f"{one}\n" for one in typed)))
        stdin.isatty = lambda: bool(typed)
        with pytest.raises(SystemExit) as ended:
            cli.main(shlex.split(line))
        return Result(ended.value.code, *self._capsys.readouterr())

    def got(self, pattern):
        """The machines that were sent a matching command, in order."""
        return [name for name, command in self.sent if re.search(pattern, command, re.S)]

    @property
    def journal(self):
        return journal.read(journal.path(self.cluster.name))

    def _chosen(self):
        return replace(
            self.cluster, without=frozenset(re.findall(r"\w+", os.getenv("WITHOUT", "")))
        )

    def _sleep(self, seconds):
        if threading.current_thread() in self._earlier:  # another test has left it behind
            threading.Event().wait(seconds)
        else:
            self.slept += seconds

    def _reach(self, name):
        if name in self.down:
            raise Unreachable(f"{name}: unreachable over SSH: timed out")

    def _ssh(self, _, name, command, *__, **___):
        self._reach(name)
        self.sent.append((name, command))
        for pattern, reply in self._rules:
            if found := pattern.search(command):
                answer = reply(name, found) if callable(reply) else reply
                if isinstance(answer, BaseException):
                    raise answer
                break
        else:
            answer = ""
        self._roll(self.answers["machines"].get(name, {}), command)
        return answer if isinstance(answer, str) else json.dumps(answer)

    def _deploy(self, _, asked, quiet):
        self.deploys.append(asked)
        sets = tasks.render(asked.cluster)
        for name in asked.only:
            self._ssh(asked.cluster, name, "deploy")
            there = self.answers["machines"].get(name, {}).get("sets", {})
            for one in (one for one in sets.get(name, ()) if one.service in there):
                here, files = there[one.service], verify_base.set_seen(one).files[one.fingerprint]
                new = {one.fingerprint: {n: vars(file) for n, file in files.items()}}
                here |= {"staged": one.fingerprint, "files": here["files"] | new}
        return SimpleNamespace(returncode=0)

    def _roll(self, machine, command):
        """Carry out a command of cluster/roll/commands.py."""
        if "journal" in machine and f">> {ROLLS}" in command:
            words = shlex.split(shlex.split(command)[-1])
            machine["journal"].append(json.loads(words[words.index("printf") + 2]))
        for mark, service, link in re.findall(r"ln -sfn (\w+) \S+/([\w-]+)/\.(\w+)", command):
            here = machine["sets"][service]
            here[link] = mark
            if link == "current":
                here["running"] = mark
            for unit in re.findall(r"systemctl restart --no-block ([\w.-]+)", command):
                here["started"] = mark
                state = "failed" if mark in self.broken else "active"
                machine["units"][unit]["ActiveState"] = state

    def _look(self, _, sets, parts=ask.EVERYTHING, *__, **___):
        parts = {*parts, "by", "ends" * ("groups" in parts)}
        found = deepcopy({part: of for part, of in self.answers.items() if part in parts})
        away = {"complaint": "unreachable over SSH: timed out"}
        if machines := found.get("machines"):
            found["machines"] = {n: away if n in self.down else machines[n] for n in sets}
            for name in (name for name in sets if not sets[name] and name not in self.down):
                found["machines"][name] = machines[name] | {"units": {}}  # none was asked for
        return found | {"at": self.answers["at"] + self.slept}

    def _lock(self, _, name, doing):
        self._reach(name)
        if name in self.holders:
            raise lock.Held(f"{self.holders[name]} holds the cluster's lock on {name}")
        self.holders[name] = doing
        self.locked.append(name)
        return SimpleNamespace(
            closed=False, exit_status_ready=lambda: False, sendall=lambda _: None,
            recv=lambda _: b"locked\n", close=lambda: self.holders.pop(name, None),
        )  # fmt: skip
