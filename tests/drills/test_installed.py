"""Getting started from pipx, without root, Maven or Java.

The commands are read from docs/start/getting-started.md. The lab's network has no way
out, so what downloads runs outside it: the installation, and the build of the archives.
"""

import os
import pwd
import re
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import nullcontext, suppress
from pathlib import Path

import pytest

from standfastctl.demo.outside import outside
from tests.lab.states import anew
from tests.unit.wheel_base import ROOT, copy_checkout

pytestmark = pytest.mark.lab("deployed", zookeeper="long", spoils=True)
PAGE = (ROOT / "docs/start/getting-started.md").read_text()
INSTALL, INIT, *STEPS = re.findall(r"(?ms)^```sh\n(.*?)^```", PAGE)
INHERITED = re.compile(r"(?i)PIP_.*|SSL_CERT_.*|.*_CA_BUNDLE|.*_PROXY|STANDFAST_MAVEN_.*|LANG")
PYTHON = "~/pipx/venvs/standfastctl/bin/python"


class User:
    """An account of the test's own, with every program of this machine but Java's and Maven."""

    def __init__(self, name, home):
        self.account, self.home = pwd.getpwnam(name), home
        (home / "bin").mkdir()
        for program in Path("/usr/bin").iterdir():
            if not program.name.startswith(("java", "mvn")):
                (home / "bin" / program.name).symlink_to(program)
        (home / "bin/python3.15").unlink(missing_ok=True)
        (home / "bin/python3.15").symlink_to(Path(sys.executable).resolve())
        self.environment = {k: v for k, v in os.environ.items() if INHERITED.fullmatch(k)}
        self.environment |= {"HOME": str(home), "USER": name, "LOGNAME": name}
        self.environment |= {"PATH": f"{home}/.local/bin:{home}/bin", "PIPX_HOME": f"{home}/pipx"}

    def give(self, path):
        owner = f"{self.account.pw_uid}:{self.account.pw_gid}"
        subprocess.run(["chown", "-hR", owner, path], check=True)

    def run(self, script, folder="", online=False):
        """Run shell commands, each of which must succeed. Returns their output."""
        with outside() if online else nullcontext():
            done = subprocess.run(
                ["bash", "-ex", "-c", script],
                cwd=self.home / folder, env=self.environment, stdin=subprocess.DEVNULL,
                user=self.account.pw_uid, group=self.account.pw_gid, extra_groups=[],
                capture_output=True, text=True, timeout=1200,
            )  # fmt: skip
        print(done.stderr, done.stdout, sep="", flush=True)
        assert done.returncode == 0, done.stderr + done.stdout
        return done.stdout

    def hang_up(self):
        """End what this account still runs: ssh keeps its shared connections open."""
        for process in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                if f"\nUid:\t{self.account.pw_uid}\t" in (process / "status").read_text():
                    os.kill(int(process.name), signal.SIGKILL)


@pytest.fixture(scope="module")
def user():
    """The user, after the page's installation from a clone, which is then moved away."""
    name = f"standfast-test-{os.getpid()}"
    with tempfile.TemporaryDirectory(prefix="sf-") as home:
        subprocess.run(["useradd", "--no-create-home", "--home-dir", home, name], check=True)
        user = None
        try:
            user = User(name, Path(home))
            copy_checkout(user.home / "clone")
            user.give(home)
            tools = (
                "python3 -m venv tools; tools/bin/pip install -q pipx; ln -s ~/tools/bin/pipx bin"
            )
            user.run(f"{tools}; cd clone\n{INSTALL}mv ~/clone ~/moved", online=True)
            yield user
        finally:
            if user:
                user.hang_up()
            subprocess.run(["userdel", "--force", name], check=True)


def test_a_git_url_installs_the_same_files(user):
    commit = "git -c user.name=test -c user.email=test@example.invalid commit -qm test"
    user.run(f"git init -q; git add .; {commit}", "moved")
    script = """python3.15 -m venv venv
        venv/bin/pip install -q --no-compile "git+file://$HOME/moved"
        venv/bin/standfastctl init from-git
        diff -r -x __pycache__ {venv,pipx/venvs/*ctl}/lib/*/site-packages/standfastctl
    """
    assert "inventory/production.yml" in user.run(script, online=True)


def test_the_package_finds_nothing_to_do_after_a_deploy_from_the_checkout(user, cluster):
    command = [user.home / ".local/bin/standfastctl", "--inventory", cluster.path, "plan"]
    done = subprocess.run(command, cwd="/", capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture
def bare(user, cluster, lab):
    """New hosts with Python, which the user reaches by ~/.ssh/config."""
    anew(cluster, cluster.path, bare=list(cluster.databases))
    ssh = user.home / ".ssh"
    ssh.mkdir(0o700)
    for name in ("id_ed25519", "known_hosts"):
        shutil.copy(lab.plan.folder / name, ssh)
    config = (lab.plan.folder / "ssh_config").read_text()
    config = re.sub(r"(?m)^ *(Control|IdentityFile|UserKnownHostsFile).*\n", "", config)
    (ssh / "config").write_text(config)
    user.give(ssh)
    yield
    user.hang_up()


def test_the_getting_started_page_works(user, cluster, bare):
    def adapted(block):
        for number, node in enumerate(cluster.nodes.values(), 11):
            block = block.replace(f"10.0.0.{number}", node.address)
        assert "10.0.0." not in block
        return re.sub(r"(?m)^standfastctl (deploy|roll)$", r"\g<0> --yes", block)

    user.run(f"test $(id -u) != 0; test -z $(type -p java mvn)\n{adapted(INIT)}")
    user.run(f"{PYTHON} -m standfastctl.archives", "my-cluster", online=True)
    for block in STEPS:
        user.run(adapted(block), "my-cluster")
    heap = 'ssh kafka1 "sudo grep -ao Xmx640M /proc/\\$(systemctl show -P MainPID kafka)/cmdline"'
    assert "Xmx640M" in user.run(heap)
    written = "find pipx/venvs/standfastctl -type f -newer my-cluster/.gitignore ! -name '*.pyc'"
    assert user.run(written) == ""
