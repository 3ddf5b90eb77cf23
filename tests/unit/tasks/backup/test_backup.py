"""A backup is a new file with whole data in it, or no file at all."""

from __future__ import annotations

import gzip
import io
import json
import re
import shutil
import stat
import subprocess
import tarfile
import tempfile
from dataclasses import replace
from pathlib import Path

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.connect import authority
from standfastctl.errors import CommandError, UsageError
from standfastctl.tasks.backup import archive, backup, encrypt, restore, tree
from standfastctl.tasks.recovery import ensemble
from tests import needs
from tests.unit.inventory_base import loaded
from tests.unit.programs_base import put

TREE = {"/cluster/id": {"id": "xyz"}, "/brokers/topics/trades": {}, "/config": "a text"}


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    """Its ZooKeeper holds TREE; kafka3 is away."""
    (tmp_path / "secret").write_text("a password\n")
    of = loaded(tmp_path)

    def run(_: Cluster, name: str, command: str, seconds: float = 30) -> str:
        if name == "kafka3":
            raise OSError("kafka3: is away")
        return "kafka/current abc\nkafka/staged def\n"

    monkeypatch.setattr(connect, "begin", lambda _: of)
    monkeypatch.setattr(connect, "run", run)
    monkeypatch.setattr(backup, "PROJECT", tmp_path)
    monkeypatch.setattr(ensemble, "serving", lambda _: ["10.0.0.11:2181"])
    monkeypatch.setattr(tree, "read", lambda _: TREE)
    return of


def test_a_backup_holds_the_tree_the_inventory_and_the_sets(
    cluster: Cluster, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "it.tar"
    assert backup.main(str(file), "") == 0
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    found = archive.unpack(file.read_bytes(), "it.tar")
    assert found.tree == TREE
    assert found.about["name"] == "test"
    assert found.sets["kafka1"] == {"kafka/current": "abc", "kafka/staged": "def"}
    assert found.files["test.yml"] == cluster.path.read_bytes()
    assert "secret" not in found.files
    assert "scripts/mine.py" in found.files
    said = capsys.readouterr().out
    assert "3 nodes, 1 topics" in said
    assert "not those of kafka3: kafka3: is away" in said
    assert "not the passwords and private files, secret" in said


def test_a_plain_backup_has_a_programs_folder_and_not_its_secrets(
    cluster, tmp_path, monkeypatch, capsys
):
    for name in ("app/a.py", "app/deep/b.py", "key"):
        put(tmp_path, name)
    keys = "command: [python3, app/a.py], files: [app], secrets: {A: key, B: missing}"
    of = loaded(tmp_path, f"consumers: {{mine: {{{keys}}}}}")
    backup.make(of, str(tmp_path / "it.tar"), "")
    found = archive.unpack((tmp_path / "it.tar").read_bytes(), "it.tar")
    assert found.files.keys() == {"test.yml", "ca.pem", "app/a.py", "app/deep/b.py"}
    said = capsys.readouterr().out
    assert "test.yml, ca.pem and app/\n" in said and "secret, key and missing" in said


@pytest.mark.parametrize("recipient", ["", "age1qqq"])
def test_only_an_encrypted_backup_holds_any_secret(recipient, cluster, tmp_path, monkeypatch):
    private = {"secret": 0o644, "old": 0o644, "token": 0o644, "pager.yml": 0o644}
    private |= {"app/.env": 0o644, "app/db.ini": 0o600, "with-key.crt": 0o644}
    for name, mode in private.items():
        put(tmp_path, name, "-----BEGIN PRIVATE KEY-----PLANTED", mode)
    of = loaded(
        tmp_path,
        "consumers: {mine: {files: [scripts/mine.py, app]}}",
        "applications: {old: {reads: [trades], password_file: old}}",
        "producers: {app1: {address: 10.0.1.31, topics: [trades], token_file: token}}",
        "monitors: {watch: {address: 10.0.0.41, alertmanager: pager.yml}}",
        "sinks: {warehouse: {authority: with-key.crt}}",
        "alert: {webhook: 'https://hooks.example.com/PLANTED'}",
    )
    user = {"version": 1, "config": {"SCRAM-SHA-512": "PLANTED", "producer_byte_rate": "1"}}
    monkeypatch.setattr(tree, "read", lambda _: {**TREE, "/config/users/old": user})
    monkeypatch.setattr(backup, "encrypted", lambda content, _: content)
    backup.make(of, str(file := tmp_path / "it"), recipient)
    assert gzip.decompress(file.read_bytes()).count(b"PLANTED") == (9 if recipient else 0)
    found = archive.unpack(file.read_bytes(), "it")
    assert set(found.about.get("left_out", private)) == private.keys()
    assert found.tree["/config/users/old"]["config"]["producer_byte_rate"] == "1"


def test_a_restore_names_what_a_plain_backup_lacks_before_it_changes_anything(
    cluster, tmp_path, monkeypatch, request
):
    put(tmp_path, "app/.env")
    put(tmp_path, "app/main.py")
    of = loaded(tmp_path, "consumers: {mine: {files: [scripts/mine.py, app]}}")
    backup.make(of, file := str(tmp_path / "it"), "")
    monkeypatch.setattr(restore, "PROJECT", tmp_path)
    fake = request.getfixturevalue("fake")
    fake.cluster, fake.holders = cluster, {"kafka1": "a roll"}
    for name, code in (("app/.env", 1), ("secret", 2)):
        (tmp_path / name).unlink()
        done = fake.run(f"restore {file} --yes")
        assert done.code == code and f"it lacks {name}:" in done.out + done.err


def test_a_file_that_is_there_stays_as_it_is(cluster: Cluster, tmp_path: Path) -> None:
    file = tmp_path / "it.tar"
    file.write_text("older")
    with pytest.raises(UsageError):
        backup.main(str(file), "")
    with pytest.raises(FileExistsError):  # it came into being after that look
        backup.write(file, b"newer")
    assert file.read_text() == "older"
    assert [path.name for path in tmp_path.glob("*it.tar*")] == ["it.tar"]


def test_without_a_quorum_it_says_what_to_do(
    cluster: Cluster,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def none(_: Cluster) -> None:
        raise ensemble.NoQuorum(["kafka1"])

    monkeypatch.setattr(ensemble, "serving", none)
    with pytest.raises(CommandError) as ended:
        backup.main(str(tmp_path / "it.tar"), "")
    assert "standfastctl last-stand kafka1" in ended.value.next
    assert not list(tmp_path.glob("*it.tar*"))


def test_an_empty_zookeeper_is_no_backup(
    cluster: Cluster,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(tree, "read", lambda _: {"/brokers": ""})
    with pytest.raises(CommandError, match="ZooKeeper has no cluster"):
        backup.main(str(tmp_path / "it.tar"), "")
    assert not list(tmp_path.glob("*it.tar*"))


def test_a_disk_that_gives_back_something_else_leaves_no_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Path, "read_bytes", lambda _: b"else")
    with pytest.raises(OSError, match="differs from"):
        backup.write(tmp_path / "it.tar", b"content")
    assert not list(tmp_path.iterdir())


def test_what_is_no_backup_is_said_with_its_place() -> None:
    other = io.BytesIO()
    with tarfile.open(fileobj=other, mode="w:gz") as tar:
        tar.addfile(tarfile.TarInfo("something"))
    whole = archive.pack(archive.Backup({"at": 0.0}, {"/a": "b" * 999}, {}, {}))
    contents = (b"", b"age-encryption.org/v1", other.getvalue(), whole[:-40])
    for content in contents:
        with pytest.raises(OSError, match=r"(?s)it.tar: not a backup, .* decrypt it first"):
            archive.unpack(content, "it.tar")


def test_a_backup_has_a_format_and_a_newer_one_is_refused_with_the_remedy():
    packed = archive.pack(archive.Backup({"at": 1.0}, {}, {}, {}))
    with tarfile.open(fileobj=io.BytesIO(packed)) as tar:
        assert json.load(tar.extractfile("backup.json")) == {"format": 1, "at": 1.0}
    with pytest.raises(OSError, match=r"it: has format 3, .* update standfastctl"):
        archive.unpack(archive.tar_of({"backup.json": b'{"format": 3}'}, 1.0), "it")


def test_an_inventory_outside_the_project_is_backed_up(cluster, tmp_path, monkeypatch):
    project = tmp_path / "project"
    (project / "scripts").mkdir(parents=True)
    (project / "scripts/mine.py").write_text("mine")
    monkeypatch.setattr(backup, "PROJECT", project)
    assert backup.main(str(project / "it"), "") == 0
    files = archive.unpack((project / "it").read_bytes(), "it").files
    assert files[str(cluster.path).lstrip("/")] == cluster.path.read_bytes()
    assert files["scripts/mine.py"] == b"mine"


# --- encrypted ---


@pytest.mark.parametrize("recipient", ["", "age1qqq"])
def test_only_an_encrypted_backup_holds_the_authority(
    recipient, cluster, tmp_path, monkeypatch, capsys
):
    folder = authority.operator(cluster).parent
    monkeypatch.setattr(backup, "encrypted", lambda content, _: content[::-1])
    file = tmp_path / "it"
    assert backup.main(str(file), recipient) == 0
    files = archive.unpack(file.read_bytes()[:: -1 if recipient else 1], "it").files
    held = {tmp_path / name: of for name, of in files.items() if name.startswith("authority/")}
    whole = {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    assert {folder / "cluster.key", folder / "passphrase"} <= whole.keys()
    assert held == (whole if recipient else {})
    assert ("not the authority folder" in capsys.readouterr().out) == (not recipient)


@pytest.fixture
def gpg(monkeypatch):
    """Runs gpg on an empty keyring, which looks no key up."""
    needs.programs(gpg="gnupg")
    home = tempfile.mkdtemp(dir="/tmp")  # its agent's socket has a short name, or none
    Path(home, "gpg.conf").write_text("no-auto-key-locate\ndisable-dirmngr\n")
    monkeypatch.setenv("GNUPGHOME", home)
    yield lambda *words: subprocess.check_output(["gpg", "--batch", "--passphrase=", *words])
    subprocess.run(["gpgconf", "--kill", "all"])
    shutil.rmtree(home, ignore_errors=True)


def new_key(gpg, user, *options, expires="never"):
    words = ("--yes", "--status-fd=1", *options, "--quick-gen-key", user, "future-default")
    return re.findall(r"KEY_CREATED \w (\w+)", gpg(*words, "default", expires).decode())[0]


def test_only_the_recipients_key_opens_it(cluster, gpg, tmp_path, capsys):
    file = tmp_path / "it.tar.gpg"
    stranger = new_key(gpg, "ops@example.com <devops@example.com>")
    with pytest.raises(CommandError, match="no valid key for exactly"):
        backup.main(str(file), "ops@example.com")
    assert not file.exists()
    key = new_key(gpg, "ops@example.com")
    assert backup.main(str(file), "ops@example.com") == 0
    assert key in capsys.readouterr().out
    with pytest.raises(OSError, match="decrypt it first"):
        archive.unpack(file.read_bytes(), "it")
    gpg("--yes", "--delete-secret-keys", stranger)
    assert archive.unpack(gpg("-d", str(file)), "it").tree == TREE


def test_a_recipient_is_one_valid_key_by_a_whole_name(gpg):
    user = "Ops: Zürich (backups) <ops@example.com>"
    new_key(gpg, user, "--faked-system-time=20200101T000000", expires="1d")
    key = new_key(gpg, user)
    for name in (user, "OPS@example.com", "<ops@example.com>", "Ops: Zürich", f"0x{key[-16:]}"):
        assert encrypt.key_of(name) == key, name
    assert encrypt.key_of(f"{key}!") == f"{key}!"
    for part in ("example.com", "nobody@example.com", "--version"):
        with pytest.raises(OSError, match="no valid key for exactly"):
            encrypt.key_of(part)
    second = new_key(gpg, "<ops@example.com>")
    with pytest.raises(OSError, match=f"name one of {key}, {second}"):
        encrypt.encrypted(b"content", "ops@example.com")


@pytest.mark.parametrize(
    ("recipient", "name"),
    [("age1qqq", "age"), ("ssh-ed25519 AAAA", "age"), ("ops@example.com", "gpg"), ("0xAB", "gpg")],
)
def test_without_its_program_it_says_how_to_get_it(
    recipient: str, name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(OSError, match=f"{name} is not installed here: apt-get install {name}"):
        encrypt.encrypted(b"content", recipient)


@pytest.mark.parametrize("recipient", ["", "age1qqq"])
def test_it_has_the_roles_and_hooks_and_names_what_is_missing(
    recipient, cluster, tmp_path, monkeypatch, capsys
):
    plain, secret = {"roles/a/deploy.py", "roles/a/t/x.j2", "quiet.sh"}, {"roles/a/key", "token"}
    for name in (*plain, *secret):
        put(tmp_path, name)
    roles = "roles: {gone: {}, a: {secrets: {k: roles/a/key, t: token, l: lost}}}"
    of = loaded(tmp_path, roles, "hooks: {before: [sh, ./quiet.sh, /etc/passwd, .]}")
    monkeypatch.setattr(backup, "encrypted", lambda content, _: content)
    without = backup.files(replace(of, roles={}, hooks=None)) | backup.secret_files(cluster)
    backup.make(of, str(file := tmp_path / "it"), recipient)
    found = archive.unpack(file.read_bytes(), "it").files.keys() - without.keys()
    assert found == (plain | secret if recipient else plain)
    said = capsys.readouterr().out
    assert "not the role gone" in said and "not a secret of the role a" in said
