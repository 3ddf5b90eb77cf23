"""A project with a user's program, and a folder that stands for a host's /etc/standfast."""

import base64
import os
import pwd
import subprocess
from dataclasses import replace

from standfastctl.cluster.observed.seen import FileSeen, SetSeen
from standfastctl.queries import look
from tests.unit.files_base import sets_of
from tests.unit.inventory_base import loaded

HANDLER = """
consumers:
  billing: {handler: "billing:handle", files: [app], topics: [trades],
            dead_letter: trades.dead-letter}
"""


def put(root, name, content="x\n", mode=0o644):
    path = root / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content if isinstance(content, bytes) else content.encode())
    path.chmod(mode)
    return path


def project(root, monkeypatch):
    """Make `root` the project folder, with the sink's password and the handler's module."""
    monkeypatch.setattr("standfastctl.cluster.files.program.PROJECT", root)
    put(root, "secret", "sink-password\n", 0o600)
    put(root, "app/billing.py", "def handle(record, db=None): pass\n")
    return root


def mine(root, keys):
    """The set of the script `mine`, with these keys of the inventory."""
    return sets_of(loaded(root, f"consumers: {{mine: {{{keys}}}}}"), "kafka1")["mine"]


def staged(wanted, etc):
    """Stage a set in `etc` by the deploy's commands; return what a look shows of it."""
    from roles.sets.operations import archive, unpack

    here = replace(wanted, user=pwd.getpwuid(os.getuid()).pw_name)
    line = " && ".join(unpack([here])).replace("/etc/standfast", str(etc))
    command = ["sh", "-c", f"umask 022; sync() {{ :; }}; {line}"]
    subprocess.run(command, input=base64.b64encode(archive([here])), check=True, timeout=60)
    return looked(wanted, etc)


def looked(wanted, etc):
    files = look.files(etc / wanted.service / "staged", sorted(wanted.secrets))
    mark = wanted.fingerprint
    return SetSeen(*[mark] * 5, {mark: {name: FileSeen(**of) for name, of in files.items()}})
