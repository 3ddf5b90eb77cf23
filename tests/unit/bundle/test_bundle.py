"""A bundle of tiny wheels: it is written, installed by `sh`, and its archives are used."""

import fcntl
import hashlib
import platform
import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from zipfile import ZipFile

import pytest

from standfastctl import bundle
from standfastctl.archives import artifacts, offline, pytree, stamp
from standfastctl.archives.errors import BuildError
from standfastctl.errors import RefusedError, UsageError

PYTHON, MACHINE = "{}.{}".format(*sys.version_info), platform.machine()
MODULES = {
    "standfastctl/__main__.py": "import sys, confluent_kafka as k; print(k.SAYS, *sys.argv[1:])",
    "standfastctl/cli.py": "",
    "paramiko.py": "",
}


def make(folder, library="SAYS = 'first'", processor=MACHINE):
    with ZipFile(wheel := folder / "all-1-py3-none-any.whl", "w") as packed:
        for name, text in {**MODULES, "all-1.data/platlib/confluent_kafka.py": library}.items():
            packed.writestr(name, text)
    (archive := folder / "host.tar").write_text("a tree")
    stamp.note(archive, "its inputs")
    options = {"python": [PYTHON], "processor": [processor], "requirements": []}
    with (folder / "a bundle.run").open("w+b") as file:
        bundle.write(file, options, {processor: [wheel]}, [archive])
    return folder / "a bundle.run"


@pytest.fixture
def home(tmp_path):
    (tmp_path / "the user's home").mkdir()
    return tmp_path / "the user's home"


def install(file, home, *options):
    environment = {"HOME": str(home), "PATH": "/usr/bin:/bin", "PYTHON": sys.executable}
    done = subprocess.run(
        ["sh", file, *options], env=environment, capture_output=True, text=True, timeout=60
    )
    return done.returncode, done.stdout + done.stderr


def says(prefix):
    command = [prefix / "bin/standfastctl", "a b"]
    return subprocess.check_output(command, env={}, text=True, timeout=60)


def releases(prefix):
    return sorted(prefix.glob("share/standfast/release-*"))


def test_it_installs_and_updates_and_a_failed_update_changes_nothing(tmp_path, home):
    prefix = home / ".local"
    code, said = install(make(tmp_path), home)
    assert (code, says(prefix)) == (0, "first a b\n")
    assert "export PATH=" in said
    (first,) = releases(prefix)
    assert install(make(tmp_path, "SAYS = 'second'"), home)[0] == 0
    assert says(prefix) == "second a b\n"
    both = releases(prefix)
    assert first in both

    code, said = install(make(tmp_path, "raise ImportError('GLIBC_2.99 not found')"), home)
    assert (code, says(prefix), releases(prefix)) == (1, "second a b\n", both)
    assert "nothing was installed" in said
    assert "GLIBC_2.99" in said

    assert install(make(tmp_path), home)[0] == 0
    assert (len(releases(prefix)), first.exists()) == (2, False)


def test_a_failed_first_installation_leaves_no_command(tmp_path, home):
    assert install(make(tmp_path, "syntax error"), home, "--prefix", home)[0] == 1
    assert [path.name for path in home.rglob("*") if not path.is_dir()] == ["lock"]
    assert releases(home) == []


@pytest.mark.parametrize(
    ("spoil", "words"),
    [
        (lambda data: data[:-1], "a bundle.run: is incomplete"),
        (lambda data: data[: data.index(b"PK\3\4")], "a bundle.run: is incomplete"),
        (lambda data: data.replace(b"first", b"fir5t"), "a bundle.run: is damaged"),
        (lambda data: data + b"\n", "a bundle.run: is damaged"),
    ],
)
def test_a_spoilt_file_is_named_before_anything_is_written(tmp_path, home, spoil, words):
    file = make(tmp_path)
    file.write_bytes(spoil(file.read_bytes()))
    code, said = install(file, home)
    assert (code, said.count("\n"), list(home.iterdir())) == (1, 1, [])
    assert words in said


def test_a_bundle_for_another_processor_names_the_option(tmp_path, home):
    code, said = install(make(tmp_path, processor="z80"), home)
    assert (code, f"--processor=z80,{MACHINE}" in said, list(home.iterdir())) == (1, True, [])


def test_a_control_node_with_another_python_is_told_which_it_needs(tmp_path, home, monkeypatch):
    monkeypatch.setattr(bundle, "CONTROL_PYTHON", "3.99")
    code, said = install(make(tmp_path), home)
    assert (code, "found no Python 3.99" in said, list(home.iterdir())) == (1, True, [])


def test_another_installations_command_is_left_alone(tmp_path, home):
    (theirs := home / ".local/bin/standfastctl").parent.mkdir(parents=True)
    theirs.symlink_to("/pipx/standfastctl")
    code, said = install(make(tmp_path), home)
    assert (code, theirs.readlink()) == (1, Path("/pipx/standfastctl"))
    assert "pipx uninstall standfastctl" in said


def test_two_installations_do_not_run_at_once(tmp_path, home):
    (home / "share/standfast").mkdir(parents=True)
    with (home / "share/standfast/lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        assert "another installation" in install(make(tmp_path), home, "--prefix", home)[1]


def test_every_wheel_and_archive_has_its_checksum(tmp_path):
    with ZipFile(make(tmp_path)) as packed:
        names = [name for name in packed.namelist() if "/" in name]
        sums = [f"{hashlib.sha256(packed.read(name)).hexdigest()}  {name}" for name in names]
        assert packed.read("SHA256SUMS").decode().splitlines() == sums
    assert len(sums) == 2


@pytest.fixture
def out(tmp_path, monkeypatch):
    """An archive's place in a new project, for a Standfast that was installed from a bundle."""
    ZipFile(make(tmp_path)).extractall(tmp_path / "bundle")
    monkeypatch.setattr(offline, "MANIFEST", tmp_path / "bundle/manifest.json")
    monkeypatch.setattr(stamp, "CACHE", tmp_path / "project/cache")
    return tmp_path / "project/dist/tree.tar"


def test_an_archive_comes_from_the_bundle_and_replaces_an_older_one(out):
    out.parent.mkdir(parents=True)
    out.write_text("older")
    stamp.note(out, "older inputs")
    assert stamp.make(out, "its inputs", pytest.fail)
    assert out.read_text() == "a tree"
    assert not stamp.make(out, "its inputs", pytest.fail)


def test_what_the_bundle_lacks_is_not_built_and_the_error_has_the_command(out):
    with pytest.raises(BuildError, match=r"tree\.tar: is not in the bundle") as raised:
        stamp.make(out, "other", pytest.fail, python="3.99", requirements="mine.txt")
    options = f"--python={PYTHON},3.99 --processor={MACHINE} --requirements=mine.txt"
    assert f"`standfastctl bundle {options}`" in str(raised.value)


@pytest.mark.parametrize("name", ["archives/host.tar", "manifest.json"])
@pytest.mark.parametrize("spoil", [Path.unlink, lambda path: path.write_text("rot")])
def test_a_file_that_was_spoilt_after_the_installation_is_not_used(out, name, spoil):
    spoil(offline.MANIFEST.parent / name)
    with pytest.raises(BuildError, match="is damaged: install the bundle again"):
        stamp.make(out, "its inputs", pytest.fail)
    assert list(out.parent.glob("*")) == []


def test_a_scripts_tree_for_one_glibc_does_not_hide_the_bundles(out, monkeypatch):
    monkeypatch.setattr(artifacts, "OUT", out.parents[2])
    monkeypatch.setattr(pytree, "build_tree", lambda _file, _python, tree, *_: tree.name)
    (artifacts.OUT / "mine-glibc2.36-cp311.tar").touch()  # from a control node with a network
    script = SimpleNamespace(name="mine", requirements="mine.txt")
    assert artifacts.script_archive(script, "3.11", MACHINE, 36) == "mine-cp311.tar"


def test_an_installation_from_a_bundle_makes_none(out):
    with pytest.raises(RefusedError, match="cannot download"):
        bundle.main("", "", "", "", "")


@pytest.mark.parametrize(
    "given",
    [{"python": "2.7"}, {"python": ","}, {"processor": "arm64"}, {"requirements": "gone.txt"},
     {"to": "/no/such/folder/x.run"}],
)  # fmt: skip
def test_a_wrong_option_is_named_before_any_download(given):
    options = dict.fromkeys(("to", "python", "requirements", "processor", "inventory"), "")
    with pytest.raises(UsageError, match=f"--{next(iter(given))}: "):
        bundle.main(**options | given)


def test_a_failure_leaves_the_old_bundle_and_no_other_file_is_replaced(tmp_path, monkeypatch):
    def fail(_):
        raise BuildError("pip", "no network")

    monkeypatch.setattr(bundle.wheels, "own", fail)
    file = make(tmp_path)
    before = {path: path.read_bytes() for path in tmp_path.iterdir()}
    with pytest.raises(BuildError):
        bundle.main(str(file), "", "", "", "")
    with pytest.raises(RefusedError, match="is no bundle"):
        bundle.main(str(tmp_path / "host.tar"), "", "", "", "")
    assert {path: path.read_bytes() for path in tmp_path.iterdir()} == before
