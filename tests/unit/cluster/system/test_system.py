"""The probe and the finder, run by real shells on folders that stand for machines."""

from __future__ import annotations

import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from standfastctl.cluster.system import needs, shell
from standfastctl.cluster.system.system import System, parse
from tests.unit.system_base import bare
from tests.unit.verify_base import lab

BIN = "opt/standfast/bin"
RHEL = 'ID="rocky"\nID_LIKE="rhel centos fedora"\nVERSION_ID="9.4"\nPRETTY_NAME="Rocky Linux 9.4"\n'
HOST = needs.needs(lab(), "kafka1")


class Root:
    def __init__(self, path: Path) -> None:
        self.path = path

    def file(self, name: str, text: str = "") -> None:
        mask = os.umask(0o022)
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        os.umask(mask)
        (self.path / name).write_text(text)
        (self.path / name).chmod(0o755)

    def python(self, name: str, version: str) -> None:
        minor = int(version.split(".")[1])
        cases = f"*exit*11*) exit {int(minor < 11)};; *exit*) exit {int(minor < 9)};;"
        cases += f" *print*) echo version {version};; *) echo {name};;"
        self.file(name, f"#!/bin/sh\ncase $2 in {cases} esac")

    def java(self, home: str, version: str) -> None:
        said = f"""echo NOTE: Picked up X >&2; echo 'openjdk version "{version}" 2024-01-16' >&2"""
        self.file(f"{home}/bin/java", f"#!/bin/sh\n{said}")

    def link(self, name: str, to: str) -> None:
        self.file(name)
        (self.path / name).unlink()
        (self.path / name).symlink_to(self.path / to)

    def system(self, sh: str = "sh") -> System:
        path = {"PATH": f"{self.path}/first:{os.environ['PATH']}"}
        done = subprocess.run(
            [sh, "-c", shell.probe(str(self.path))], capture_output=True, env=path
        )
        assert (done.returncode, done.stderr) == (0, b"")
        return parse(done.stdout.decode(), str(self.path))

    def chosen(self, name: str) -> str:
        return self.system().programs[name].path.removeprefix(f"{self.path}/")

    def run_python(self) -> subprocess.CompletedProcess[str]:
        """Run the finder where root's PATH has no python3 but this folder's."""
        for tool in ("readlink", "find", "id"):
            self.file(f"tools/{tool}", f'#!/bin/sh\nexec /usr/bin/{tool} "$@"')
        command = ["/bin/sh", "-c", shell.finder(str(self.path)), "python3", "-c", "which"]
        path = f"{self.path}/usr/bin:{self.path}/tools"
        return subprocess.run(command, env={"PATH": path}, capture_output=True, text=True)


@pytest.fixture
def root(tmp_path: Path) -> Root:
    return Root(tmp_path)


@pytest.mark.parametrize("sh", ["sh", "bash"])
def test_on_rhel_the_names_are_chosen_that_outlive_an_update(root: Root, sh: str) -> None:
    root.file("etc/os-release", RHEL)
    root.python("usr/bin/python3.9", "3.9.18")
    root.link("usr/bin/python3", "usr/bin/python3.9")
    root.python("usr/bin/python3.12", "3.12.1")
    root.python("opt/vendor/bin/python3.11", "3.11.4")
    home = "usr/lib/jvm/java-21-openjdk-21.0.3.0.9-1.el9.x86_64"
    root.java(home, "21.0.3")
    root.link("usr/lib/jvm/jre-21", home)
    root.link("usr/bin/java", f"{home}/bin/java")
    root.file("opt/ne-1.8.2/node_exporter", "#!/bin/sh\necho node_exporter, version 1.8.2")
    root.file("usr/lib/systemd/system/chronyd.service")
    found = root.system(sh)
    assert {name: one.path for name, one in found.programs.items()} == {
        "python3": f"{root.path}/usr/bin/python3.12",
        "java": f"{root.path}/usr/lib/jvm/jre-21/bin/java",
        "node_exporter": f"{root.path}/opt/ne-1.8.2/node_exporter",
    }
    assert found.programs["python3"].version == (3, 12, 1)
    assert (found.red_hat, found.apt, found.time_service) == (True, None, "chronyd.service")


def test_a_linked_program_stays_while_it_will_do(root: Root) -> None:
    root.java("usr/lib/jvm/java-17", "17.0.9")
    root.java("usr/lib/jvm/java-21", "21")
    root.link("usr/bin/java", "usr/lib/jvm/java-21/bin/java")
    assert root.chosen("java") == "usr/lib/jvm/java-21/bin/java"
    root.java("srv/my jdk", "17.0.2")
    root.link(f"{BIN}/java", "srv/my jdk/bin/java")
    assert root.chosen("java") == "srv/my jdk/bin/java"
    (root.path / "srv/my jdk/bin/java").unlink()
    assert root.chosen("java") == "usr/lib/jvm/java-21/bin/java"


def test_what_the_services_could_not_run_is_named_with_its_flaw(root: Root) -> None:
    root.java("usr/lib/jvm/java-8", "1.8.0_402")
    root.java("home/me/jdk", "21.0.1")
    root.link(f"{BIN}/java", "home/me/jdk/bin/java")
    root.java("opt/closed", "21.0.1")
    (root.path / "opt/closed").chmod(0o750)
    root.file("usr/bin/python3", "#!/bin/sh\necho No module named _ssl >&2; exit 1")
    root.python("usr/bin/python3.19", "3.19.0")
    java, python = map(str, needs.lacks(root.system(), ["java", "python3"]))
    assert "version 1.8.0 is too old" in java
    assert "the services cannot see /home" in java
    assert "opt/closed (chmod o+rx)" in java
    assert "No module named _ssl" in python and "no wheels" in python


@pytest.mark.parametrize("who", ["everybody", "a group", "unknown"])
def test_a_program_that_others_can_replace_is_never_run(root: Root, who: str) -> None:
    root.file("opt/open/bin/python3.12", f"#!/bin/sh\n: > {root.path}/ran; echo version 3.12.0")
    (root.path / "opt/open").chmod(0o775 if who == "a group" else 0o777)
    if os.getuid() == 0:
        os.chown(root.path / "opt/open", 0, 100)
    if who == "unknown":
        root.file("first/find", "#!/bin/sh\nexit 1")
    (lack,) = needs.lacks(root.system(), ["python3"])
    assert f"others than root can change {root.path}/opt/open" in lack.found
    assert root.run_python().returncode == 127
    assert not (root.path / "ran").exists()


def test_commands_run_the_linked_python_else_roots_else_any_that_is_new_enough(root: Root) -> None:
    root.python("usr/bin/python3", "3.9.18")
    assert root.run_python().stdout == "usr/bin/python3\n"  # it can look at a new machine
    root.python("usr/local/bin/python3.12", "3.12.1")
    assert root.run_python().stdout == "usr/local/bin/python3.12\n"
    root.python("usr/bin/python3", "3.11.2")
    assert root.run_python().stdout == "usr/bin/python3\n"
    root.python("srv/python", "3.13.0")
    root.link(f"{BIN}/python3", "srv/python")
    assert root.run_python().stdout == "srv/python\n"


def test_a_deployed_machine_without_python_does_not_pass_for_a_bare_one(root: Root) -> None:
    done = root.run_python()
    assert (done.returncode, done.stderr.strip()) == (127, shell.NO_PYTHON)
    root.file("opt/standfast/host/current")
    root.python("usr/bin/python3", "3.9.18")
    done = root.run_python()
    assert (done.returncode, done.stderr.strip()) == (1, shell.LOST_PYTHON)


@pytest.mark.parametrize("module", ["ctypes", "json"])
def test_a_python_that_a_power_cut_left_without_its_library_is_none(root: Root, module) -> None:
    lacks = f"import sys; sys.modules['{module}'] = None"
    root.file("usr/bin/python3.11", f'#!/bin/sh\nexec {sys.executable} "$1" "{lacks}; $2"')
    root.link("usr/bin/python3", "usr/bin/python3.11")
    done = root.run_python()
    assert (done.returncode, done.stderr.strip()) == (127, shell.NO_PYTHON)


@pytest.mark.parametrize("state", ["unpacked", "half-configured", "installed"])
def test_a_program_whose_package_was_not_configured_is_installed_again(root: Root, state) -> None:
    root.file("etc/os-release", "ID=debian\nVERSION_CODENAME=bookworm")
    root.file("first/apt-get")
    root.java("usr/lib/jvm/java-17-openjdk-amd64", "17.0.9")
    java, rest = "openjdk-17-jre-headless", "Version: 1\nMaintainer: m\nDescription: d\n"
    root.file(
        "var/lib/dpkg/status",
        f"Package: {java}\nStatus: install ok {state}\nArchitecture: amd64\nMulti-Arch: same\n"
        f"{rest}\nPackage: owners\nStatus: install ok unpacked\nArchitecture: all\n{rest}",
    )
    assert needs.lacks(root.system(), ["java"]) == []
    assert needs.due(root.system(), ["java"]) == ([] if state == "installed" else [java])


def test_debian_gets_apts_programs_unless_a_link_names_another(root: Root) -> None:
    root.file("etc/os-release", "ID=debian\nVERSION_CODENAME=trixie")
    root.file("first/apt-get")
    root.java("opt/agent/jre", "21.0.1")
    root.java("usr/lib/jvm/java-17-openjdk-amd64", "17.0.9")
    root.link(f"{BIN}/java", "usr/lib/jvm/java-17-openjdk-amd64/bin/java")
    root.python("usr/bin/python3.11", "3.11.2")
    root.link(f"{BIN}/python3", "usr/bin/python3.11")
    root.python("usr/bin/python3.13", "3.13.5")
    assert root.chosen("python3") == "usr/bin/python3.13"
    assert needs.packages(needs.lacks(root.system(), ["java"])) == ["openjdk-21-jre-headless"]
    root.link(f"{BIN}/java", "opt/agent/jre/bin/java")
    assert root.chosen("java") == "opt/agent/jre/bin/java"


def test_output_that_is_not_the_probes_is_an_error() -> None:
    with pytest.raises(OSError, match="did not describe the system"):
        parse("This account is not available.")


@pytest.mark.parametrize(
    ("system", "python", "java"),
    [(bare("debian", "bookworm"), "3.11", 17), (bare("ubuntu", "noble"), "3.12", 21)],
)
def test_apt_brings_what_is_missing_and_no_more(system: System, python: str, java: int) -> None:
    lacking = needs.lacks(system, HOST)
    assert needs.remedy(system, lacking) == ""
    assert {"python3", f"openjdk-{java}-jre-headless"} < {*needs.packages(lacking)}
    assert "dbus" not in needs.packages(lacking)
    after = needs.installed(system, HOST)
    assert after.programs["python3"].path == f"/usr/bin/python{python}"
    assert after.programs["java"].path == f"/usr/lib/jvm/java-{java}-openjdk-amd64/bin/java"
    assert needs.lacks(after, HOST) == []


@pytest.mark.parametrize("system", [bare("rhel"), bare("ubuntu", "plucky"), bare("linuxmint")])
def test_any_other_system_gets_nothing_by_apt_even_if_it_has_it(system: System) -> None:
    lacking = needs.lacks(system, HOST)
    assert needs.packages(lacking) == []
    assert needs.installed(system, HOST) == system
    line = "dnf install python3.12 openssl java-21-openjdk-headless"
    assert needs.remedy(system, lacking).startswith(line if system.red_hat else "install what")


def test_what_no_package_can_bring_is_left_to_the_owner() -> None:
    jammy = bare("ubuntu", "jammy")
    assert [one.need for one in needs.lacks(jammy, HOST) if not one.package] == ["node_exporter"]
    old = replace(bare("rhel"), systemd=(239,), glibc=(2, 28))
    lacking = needs.lacks(old, ["systemd", "glibc"])
    assert str(lacking[0]) == "systemd 249 or newer (it has 239)"
    assert needs.remedy(old, lacking).startswith("use a newer system")
