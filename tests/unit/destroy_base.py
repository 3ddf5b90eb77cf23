"""Machines as folders, onto which the rendered sets are deployed, for the tests of `destroy`.

on_machine.py runs on them as it is. Only the programs that it calls are stand-ins.
"""

import json
import os
import re
import threading
from pathlib import Path

from standfastctl.cluster.files import layout
from standfastctl.cluster.files.hosts_file import with_machines
from standfastctl.cluster.files.render import file_sets
from standfastctl.cluster.renewal.membership import Record
from standfastctl.errors import RemoteError
from standfastctl.tasks.destroy import on_machine, survey
from tests.unit import verify_base

BARE = {
    "etc/passwd": "root:x:0:0:root:/root:/bin/sh\n",
    "etc/shadow": "root:*:1::::::\n",
    "etc/group": "root:x:0:\n",
    "etc/gshadow": "root:*::\n",
    "etc/hosts": "127.0.0.1\tlocalhost\n127.0.1.1\t{0}.corp {0}\n10.0.0.9 kafka3\n::1 localhost\n",
    "etc/systemd/system/multi-user.target.wants/ssh.service": "",
    "etc/systemd/system/sysinit.target.wants/own.service": "",
    "etc/profile.d/own.sh": "",
    "etc/sysctl.d/99-own.conf": "",
    "etc/apt/apt.conf.d/01own": "",
    "proc/self/mountinfo": "",
    "var/lib/dpkg/status": "",
    "opt/own": "",
    "run/own": "",
}
SEGMENT = f"{layout.DATA}/trades-0/00000000000000000000.log"
_rendered = {}


def rendered(cluster, name):
    if (key := (cluster.path, cluster.offsite, cluster.tls, name)) not in _rendered:
        _rendered[key] = file_sets(cluster, cluster.managed[name], verify_base.ARTIFACTS)
    return _rendered[key]


class Folder:
    """One machine. `running` are its active units. A command with the word `fails` does."""

    fails = None

    def __init__(self, root: Path, name: str):
        self.root, self.name, self.running, self.calls = root, name, set(), []
        for path, text in BARE.items():
            self.write(path, text.format(name))

    def __truediv__(self, path):
        return self.root / path.lstrip("/")

    def write(self, path, text="", owner=0, mode="w"):
        (self / path).parent.mkdir(parents=True, exist_ok=True)
        with (self / path).open(mode) as file:
            file.write(text)
        os.chown(self / path, owner, owner)

    def link(self, path, target):
        (self / path).parent.mkdir(parents=True, exist_ok=True)
        (self / path).symlink_to(target)

    def mount(self, path):
        (self / path).mkdir(parents=True, exist_ok=True)
        point = path.replace(" ", r"\040")
        self.write("proc/self/mountinfo", f"1 1 8:1 / {point} rw - ext4 /dev/sdb rw\n", mode="a")

    def ids(self):
        rows = (line.split(":") for line in (self / "etc/passwd").read_text().splitlines())
        return {row[0]: int(row[2]) for row in rows}

    def add_user(self, name, comment, password="!*"):
        if name not in (ids := self.ids()):
            n = 60_000 + len(ids)
            rows = {"passwd": f"x:{n}:{n}:{comment}:/:/bin/false", "group": f"x:{n}:"}
            for table, row in (
                rows | dict.fromkeys(("shadow", "gshadow"), f"{password}::")
            ).items():
                self.write(f"etc/{table}", f"{name}:{row}\n", mode="a")

    def deploy(self, cluster, keys=("first",)):
        """Do what the roles and systemd do with the rendered sets, and let each service write."""
        sets = rendered(cluster, self.name)
        for user, comment in re.findall(
            r'^u (\S+) - "(.*?)"', sets[0].files["sysusers.conf"], re.M
        ):
            self.add_user(user, comment)
        if self.name not in cluster.producers:
            addresses = {name: machine.address for name, machine in cluster.machines.items()}
            self.write("etc/hosts", with_machines((self / "etc/hosts").read_text(), addresses))
        self.write(layout.MEMBERSHIP, Record(cluster.name, tuple(keys)).text)
        for path in (f"{layout.BIN}/python3", layout.STANDFAST, f"{layout.IDENTITIES}/root/key"):
            self.write(path)
        for one in sets:
            for name, text in one.files.items():
                self.write(f"{one.path}/{name}", text)
            for link in ("staged", "current", "good"):
                self.link(f"{layout.SETS}/{one.service}/{link}", one.fingerprint)
            for path, target in one.targets.items():
                self.link(path, target)
            for unit in (name for name in one.files if name.endswith(".service")):
                self._start(unit, one.files[unit], f"{one.path}/{unit}")
        if self.name in cluster.hosts:
            self.write(layout.META, "cluster.id=ours\n", self.ids()["kafka"])
            self.write(SEGMENT, "a record", self.ids()["kafka"])
            self.write(layout.ROLLS)
            (self / layout.METRICS).mkdir()

    def _start(self, unit, text, path):
        self.running.add(unit)
        settings = dict(re.findall(r"^(\w+)=(.*)", text, re.M))
        if target := settings.get("WantedBy"):
            self.link(f"{layout.UNITS}/{target}.wants/{unit}", path)
        owner = self.ids()[settings.get("User", "root")]
        for key, top in (("State", "var/lib"), ("Logs", "var/log"), ("Runtime", "run")):
            for name in settings.get(f"{key}Directory", "").split():
                self.write(f"{top}/{name}/data/file", "kept", owner)
                for folder in (f"{top}/{name}", f"{top}/{name}/data"):
                    os.chown(self / folder, owner, owner)
        for written in re.findall(r"/var/lib/(?:kafka|zookeeper)[\w-]*/[\w.-]+", text):
            if not (self / written).exists() and not written.endswith("/data"):
                self.write(written, owner=owner)

    def files(self):
        """Every path with its content, but the logs."""
        found = {f"/{path.relative_to(self.root)}": path for path in self.root.rglob("*")}
        return {
            name: path.is_file() and not path.is_symlink() and path.read_text()
            for name, path in found.items()
            if not name.startswith("/var/log")
        }

    def orphans(self):
        ids = set(self.ids().values())
        return [p for p in self.root.rglob("*") if {p.lstat().st_uid, p.lstat().st_gid} - ids]

    def run(self, *command, check=True):
        self.calls.append(command)
        if self.fails in command:
            raise OSError(f"{self.fails} was killed")
        match command:
            case ("systemctl", "stop", *units):
                self.running -= {*units}
            case ("systemctl", "show", _, _, _, *units):
                return "\n".join("active" if unit in self.running else "inactive" for unit in units)
            case ("userdel" | "groupdel" as program, name):
                for table in ("passwd", "shadow") if program == "userdel" else ("group", "gshadow"):
                    text = (self / f"etc/{table}").read_text()
                    self.write(f"etc/{table}", re.sub(rf"(?m)^{name}:.*\n", "", text))
            case ("ss", *_):
                return "0 0 [::ffff:198.18.0.11]:9092 [::ffff:198.18.0.2]:40000\n"
        return ""


class Machines(dict):
    """The folders of a fake cluster, by name. `order` has (machine, method, arguments) of each
    call, and `dies` is the method and the number of its call that fails.
    """

    def __init__(self, fake, folder):
        super().__init__({name: Folder(folder / name, name) for name in fake.cluster.machines})
        self.order, self.dies, self._fake, self._turn = [], None, fake, threading.Lock()
        self._sent = []
        fake.patch(survey, "python", self._python)
        fake.on(r"on_machine (\d+)", self._call)

    def _python(self, *words):
        with self._turn:
            self._sent.append(words[3:])
            return f"on_machine {len(self._sent) - 1}"

    def _call(self, name, found):
        method, asked, own = self._sent[int(found[1])]
        with self._turn:
            self.order.append((name, method, own := json.loads(own)))
            if self.dies == (method, sum(one[1] == method for one in self.order)):
                return RemoteError(f"{name}: the connection was lost")
            self._fake.patch(on_machine, "run", self[name].run)
            machine = on_machine.Machine(json.loads(asked), self[name].root)
            return json.dumps(getattr(machine, method)(**own))

    def files(self):
        return {name: one.files() for name, one in self.items()}
