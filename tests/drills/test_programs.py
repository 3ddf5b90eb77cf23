"""A Python package, a jar and a shell script deploy, roll, roll back and are removed.

The tests go on from each other, in the order of this file.
"""

from __future__ import annotations

import hashlib
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.demo import hosts
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import fab, roll
from standfastctl.paths import HOME
from tests.drills.common import staged, went_well
from tests.lab.common import inventory_with

AT = Path("build/drills/programs")  # in the project's folder
PACKAGE = """\
import time, distro
from app.billing.rules import VERSION
print("version", VERSION, distro.__version__)
time.sleep(86400)
"""
JAR = """\
public class Main {{
    public static void main(String[] words) throws Exception {{
        System.out.println("version " + Integer.parseInt("{}"));
        Thread.sleep(86400000);
    }}
}}
"""
SHELL = """\
#!/bin/sh -e
version=$(expr {} + 0)
echo "version $version $MODE $(printf %s "$TOKEN" | sha256sum)"
exec sleep 86400
"""
CONSUMERS = {
    "package": {
        "command": ["python3", "-m", "app"],
        "files": [f"{AT}/app"],
        "requirements": f"{AT}/requirements.lock",
    },
    "jar": {"command": ["java", "-jar", "app.jar"], "files": [f"{AT}/app.jar"], "memory": "512MB"},
    "shell": {
        "command": ["./run.sh"],
        "files": [f"{AT}/run.sh"],
        "env": {"MODE": "live"},
        "secrets": {"TOKEN": f"{AT}/token"},
    },
}
ERRORS = {"package": "NameError", "jar": "NumberFormatException", "shell": "non-integer argument"}
pytestmark = pytest.mark.lab("deployed", zookeeper="long", spoils=True)


def token(version: str) -> str:
    return f"s3cret $HOME 'of' \"version\" {version}"


def write(version: str) -> None:
    """The three programs. Each crashes unless its version is a number."""
    at = connect.ROOT / AT
    (at / "app/billing").mkdir(parents=True, exist_ok=True)
    (at / "app/__main__.py").write_text(PACKAGE)
    (at / "app/billing/rules.py").write_text(f"VERSION = {version}\n")
    locked = re.search(
        r"(?m)^distro==.*\n( +--hash.*\n)+", (HOME / "requirements.lock").read_text()
    )
    (at / "requirements.lock").write_text(locked[0])
    (at / "Main.java").write_text(JAR.format(version))
    for tool in (
        "jdk.compiler/com.sun.tools.javac.Main -source 17 -target 17 -nowarn Main.java",
        "jdk.jartool/sun.tools.jar.Main cfe app.jar Main Main.class",
    ):  # a JRE has the JDK's tools as modules
        subprocess.run(["java", "-m", *tool.split()], cwd=at, check=True, timeout=120)
    (at / "run.sh").write_text(SHELL.format(version))
    (at / "run.sh").chmod(0o755)
    (at / "token").write_text(f"{token(version)}\n")


def running(cluster: Cluster, name: str) -> list[str]:
    """The last version line of an active consumer, on each host."""
    unit, found = f"consumer-{name}.service", []
    for host in cluster.hosts:
        assert hosts.unit(cluster, host, unit).state == "active"
        found += re.findall(r"(?m)^version \d.*", hosts.journal(cluster, host, unit, 1000))[-1:]
    return found


def all_run(cluster: Cluster, version: str) -> None:
    digest = hashlib.sha256(token(version).encode()).hexdigest()
    for name, more in {"package": " 1.9.0", "jar": "", "shell": f" live {digest}  -"}.items():
        assert running(cluster, name) == [f"version {version}{more}"] * len(cluster.hosts)


@pytest.fixture(scope="module")
def inventory(cluster, tmp_path_factory):
    shutil.rmtree(connect.ROOT / AT, ignore_errors=True)
    consumers = {name: one | {"topics": ["trades"]} for name, one in CONSUMERS.items()}
    return inventory_with(cluster, tmp_path_factory.mktemp("programs"), consumers=consumers)


def test_a_deploy_fails_with_the_errors_of_new_programs_and_the_next_corrects_them(
    cluster, inventory
):
    write("broken")
    failed = deploy(inventory)
    print(failed.text)
    assert failed.code == 1
    assert [error for error in ERRORS.values() if error not in failed.text] == []
    write("1")
    staged(inventory)
    all_run(cluster, "1")


def test_new_versions_and_a_new_secret_are_rolled_and_the_secret_shows_nowhere(cluster, inventory):
    write("2")
    said = fab(inventory, "plan").text
    assert "shell" in said
    staged(inventory)
    said += went_well(roll(inventory)).text
    all_run(cluster, "2")
    host = next(iter(cluster.hosts))
    jar = hosts.unit(cluster, host, "consumer-jar.service").pid
    # sudo puts the command line into the environment.
    search = "grep -ras s3cr.t /etc/standfast /run/standfast /proc/[0-9]*/environ"
    assert "s3cret" in connect.run(cluster, host, f"sh -c '{search}; true'"), "root finds it"
    for who in ("runuser -u nobody --", f"nsenter -at {jar} -S $(id -u standfast)"):
        said += connect.run(cluster, host, f"sh -c '{who} sh -c \"{search}; true\"'")
    said += connect.run(cluster, host, "journalctl -q -o cat -u 'consumer-*' -u standfast-probe")
    said += connect.run(cluster, host, "systemctl show consumer-shell.service")
    assert re.findall(".{0,200}s3cret", said) == []


def test_a_version_that_crashes_is_rolled_back(cluster, inventory):
    write("broken")
    staged(inventory)
    for name, error in ERRORS.items():
        done = fab(inventory, "roll", "--yes", "--only", name, tracebacks=True)
        print(done.text)
        assert (done.code, "rolled back, and is healthy" in done.text) == (1, True)
        assert error in done.text
    all_run(cluster, "2")


def test_removed_programs_are_stopped_and_keep_their_state(cluster, inventory):
    assert "shell" in fab(cluster.path, "plan").text
    staged(cluster.path)
    print(went_well(roll(cluster.path)).text)
    for host in cluster.hosts:
        assert "consumer-shell" not in connect.run(cluster, host, "systemctl list-unit-files")
        assert hosts.unit(cluster, host, "consumer-jar.service").state == "inactive"
        assert "shell" in connect.run(cluster, host, "ls /var/lib/standfast").split()
    went_well(fab(cluster.path, "verify"))
    assert deploy(cluster.path).changes == 0
