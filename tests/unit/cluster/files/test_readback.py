"""What people write reaches the program that it is for as it was written, and nothing else does."""

from __future__ import annotations

import json
import tomllib
from pathlib import Path
from types import SimpleNamespace

import pytest

from standfastctl.cluster.files import readback, render, unitfile
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import Cluster
from tests.unit.files_base import sets_of
from tests.unit.inventory_base import loaded

WORDS = ["python3", "%Y", "${HOME}", "$HOME", r"\d+", 'a "b" c', "", ";", "it's", "-x=50%", "é"]


def rendered(root: Path, *patches: str) -> dict[str, FileSet]:
    """The sets of kafka1, with a script that lies in the repository."""
    (root / "secret").write_text("pass:wo\\rd\n")
    return sets_of(without_files(loaded(root, *patches)), "kafka1")


def without_files(cluster: Cluster) -> Cluster:
    """Files are read in the repository, and these lie elsewhere."""
    object.__setattr__(cluster.consumers["mine"], "files", ())
    return cluster


def test_a_command_reaches_systemd_word_for_word(tmp_path: Path) -> None:
    words = json.dumps([word for word in WORDS if word and word != "it's"])
    unit = rendered(tmp_path, f"consumers: {{mine: {{command: {words}}}}}")["mine"]
    (line,) = unitfile.directives(unit.files["consumer-mine.service"])["ExecStart"]
    first, _, rest = line.partition(" -- ")[2].partition(" ")
    assert first == "/opt/standfast/bin/python3"
    assert rest == r'"%%Y" "$${HOME}" "$$HOME" "\\d+" "a \"b\" c" ";" "-x=50%%" "é"'


def test_words_are_read_as_systemd_reads_them() -> None:
    assert unitfile.words(unitfile.quoted(WORDS)) == WORDS
    assert unitfile.words('a "%Y" ${HOME} b') == ["a", "", "HOME}", "b"], "replaced"


def test_a_quoted_command_is_found_again_in_what_systemd_says_of_the_unit() -> None:
    unit = f"[Service]\nExecStart={unitfile.quoted(['date', '+%Y  %m', 'a b'])}\n"
    shown = {"ExecStart": "{ path=date ; argv[]=date +%Y  %m a b ; ignore_errors=no }"}
    assert unitfile.differences(unit, shown) == []


def test_quotes_in_a_sink_and_in_a_topics_setting_stay_inside_their_text(tmp_path: Path) -> None:
    name = 'x"\\n[sink]'
    sets = rendered(
        tmp_path,
        f"sinks: {{warehouse: {{database: '{name}'}}}}",
        "topics: {trades: {settings: {leader.replication.throttled.replicas: '\"1:2\"'}}}",
    )
    assert tomllib.loads(sets["collector"].files["collector.toml"])["sink"]["database"] == name
    topic = tomllib.loads(sets["topics"].files["topics.toml"])["topic"][0]
    assert topic["settings"]["leader.replication.throttled.replicas"] == '"1:2"'


def test_a_password_may_have_any_sign_and_serves_each_of_several_servers(tmp_path: Path) -> None:
    sets = rendered(tmp_path, "sinks: {warehouse: {host: 'db1,db2'}}")
    assert sets["collector"].files["pgpass"] == (
        "db1:5432:trades:standfast:pass\\:wo\\\\rd\ndb2:5432:trades:standfast:pass\\:wo\\\\rd\n"
    )


def test_a_command_that_would_reach_systemd_otherwise_is_not_staged(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(render, "quoted", " ".join)
    with pytest.raises(OSError, match=r"consumer\.service: would say something else"):
        rendered(tmp_path, "consumers: {mine: {command: [date, +%Y]}}")


def test_a_setting_that_would_be_a_line_of_its_own_is_not_staged(tmp_path: Path) -> None:
    cluster = without_files(loaded(tmp_path))
    (tmp_path / "secret").write_text("x\n")
    for name, value in (("num.io.threads", "8\nacks=1"), ("a=b", "c"), ("a", "b\\")):
        object.__setattr__(cluster.kafka, "settings", {name: value})
        with pytest.raises(OSError, match=r"server\.properties: would say something else"):
            sets_of(cluster, "kafka1")
    with pytest.raises(OSError, match="is no TOML"):
        readback.check("x.toml", 'a = "b"c"', {})


def test_a_password_or_a_topics_setting_that_would_be_two_is_not_staged() -> None:
    with pytest.raises(OSError, match="pgpass: would say something else"):
        readback.pgpass([("db", "5432", "trades", "standfast", "pass\nword")])
    topic, row = SimpleNamespace(name="trades"), SimpleNamespace(name="a", value="b")
    text = '[[topic]]\nname = "trades"\nsettings = {a = "b"}\n'
    readback.check("topics.toml", text, {"topics": [(topic, [row])]})
    with pytest.raises(OSError, match=r"topics\.toml: would say something else"):
        readback.check("topics.toml", text.replace("}", ', c = "d"}'), {"topics": [(topic, [row])]})


@pytest.mark.parametrize(
    ("text", "says"),
    [("root:x:0\nme:y:1\n", "must hold the password alone, on one line"), (" \n", "is empty")],
)
def test_a_file_that_is_no_password_is_refused(tmp_path: Path, text: str, says: str) -> None:
    cluster = without_files(loaded(tmp_path))
    (tmp_path / "secret").write_text(text)
    with pytest.raises(OSError, match=rf"sinks\.warehouse\.password_file: \S+ {says}"):
        sets_of(cluster, "kafka1")
