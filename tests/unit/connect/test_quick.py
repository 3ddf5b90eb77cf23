"""Compiled templates are kept, and never outlive what they were made of."""

from __future__ import annotations

from pathlib import Path

import pytest
from jinja2 import DictLoader, Environment

from standfastctl.cluster.files import templating
from standfastctl.connect.quick import Compiled


def rendered(folder: Path, text: str, word: str = "old") -> str:
    """As a new command renders it. Jinja works out the filter `word` while it compiles."""
    env = Environment(loader=DictLoader({"one": text}), bytecode_cache=Compiled(folder))
    env.filters["word"] = lambda _: word
    return env.get_template("one").render()


def test_a_template_is_compiled_anew_only_when_it_or_a_filter_changes(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert rendered(tmp_path, "{{ 1 | word }}") == "old"
    assert rendered(tmp_path, "{{ 1 | word }}", "new") == "old", "it was kept"
    assert rendered(tmp_path, "{{ 1 | word }}!") == "old!"
    (changed := tmp_path / "templating.py").write_text("another filter")
    monkeypatch.setattr(templating, "__file__", str(changed))
    assert rendered(tmp_path, "{{ 1 | word }}!", "new") == "new!"


def test_a_folder_that_cannot_be_made_stops_nothing(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    assert rendered(tmp_path / "file" / "folder", "text") == "text"
