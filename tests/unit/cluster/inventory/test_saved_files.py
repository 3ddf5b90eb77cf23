"""Inventories, passwords and settings as editors and PowerShell save them."""

import pytest

from standfast import clients
from standfastctl.cluster import fields
from standfastctl.cluster.inventory.load import load
from standfastctl.cluster.inventory.strict_yaml import read
from standfastctl.cluster.problems import InventoryError
from tests.unit.inventory_base import write

ENCODINGS = ["utf-8", "utf-16-le", "utf-16-be"]


def tree(tmp_path, text, encoding="utf-8"):
    (tmp_path / "saved.yml").write_bytes(text.encode(encoding))
    return read(tmp_path / "saved.yml")


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_a_byte_order_mark_is_no_content(tmp_path, encoding):
    path = tmp_path / "saved"
    path.write_bytes("\ufeffsécret\r\n".encode(encoding))
    assert fields.password(path, "key", "user") == "sécret"
    path.write_bytes("\ufeffacks=all\r\n".encode(encoding))
    assert clients.read_properties(path) == {"acks": "all"}
    assert tree(tmp_path, "\ufeffa: é\r\n", encoding) == {"a": "é"}


def test_a_decrypted_password_may_have_a_byte_order_mark(tmp_path):
    (tmp_path / "saved").write_bytes("\ufeffsecret\n".encode())
    assert fields.password(tmp_path / "saved", "key", "user", ("cat",)) == "secret"


@pytest.mark.parametrize(
    "saved",
    [
        lambda text: text.replace("\n", "\t\n"),
        lambda text: text.replace("\n", "\t# a comment\r\n\t\r\n"),
        lambda text: text.replace(": ", ":\t"),
        lambda text: f"---\n{text}---\n# the end\n",
        lambda text: f"{text}...\n",
    ],
)
def test_tabs_that_do_not_indent_and_a_closing_marker_change_nothing(tmp_path, saved):
    path = write(tmp_path)
    assert tree(tmp_path, saved(path.read_text())) == read(path)


def test_a_tab_in_a_value_stays(tmp_path):
    assert tree(tmp_path, "a: |\n  x\t\n  ---\nb: 'y\t'\t\n") == {"a": "x\t\n---\n", "b": "y\t"}


def test_true_in_capitals_sets_a_switch_and_is_text_elsewhere(tmp_path):
    path = write(tmp_path)
    path.write_text(path.read_text() + "metrics: {jmx: False}\n")
    assert load(path, tmp_path).metrics.jmx is False
    found = tree(tmp_path, "watchdog: TRUE\nsettings: {a.b: True}\njmx: 'True'\n")
    assert found == {"watchdog": True, "settings": {"a.b": "True"}, "jmx": "True"}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a: 1\n---\nb: 2\n", "line 2, column 1: is not YAML: a second document"),
        ("a:\n  b: 1\n  \tc: 2\n", "line 3, column 3: is not YAML: a tab; indent with blanks"),
        ("a:\xa01\nb: 2\n", "line 1 has a no-break space"),
    ],
)
def test_what_cannot_be_read_is_named(tmp_path, text, message):
    with pytest.raises(InventoryError, match=message):
        tree(tmp_path, text)
