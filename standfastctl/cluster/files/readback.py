"""Parse rendered files as their programs would, and compare the result with what was meant.

No value may become a line, a setting or an option of its own. The inventory is validated when it is
loaded; this is the last check before a file is staged. Each function raises OSError with a
sentence.
"""

from __future__ import annotations

import re
import tomllib
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from standfastctl.cluster.files import unitfile
from standfastctl.cluster.settings.legal import NAME


def check(name: str, text: str, values: Mapping[str, Any]) -> None:
    """Check that the `text` rendered from the template `name` says what `values` meant."""
    if name.endswith(".properties") and "log4j" not in name:
        meant = [(row.name, row.value) for row in values["settings"]]
        _same(name, _properties(text), meant)
    elif name.endswith(".toml"):
        try:
            found = tomllib.loads(text)
        except tomllib.TOMLDecodeError as error:
            raise OSError(f"{name}: is no TOML: {error}; this is a mistake of Standfast") from None
        if "topics" in values:
            rows = {t.name: {row.name: row.value for row in rows} for t, rows in values["topics"]}
            _same(name, {t["name"]: t.get("settings", {}) for t in found["topic"]}, rows)
        if values.get("sink"):
            there = {
                key: getattr(values["sink"], key, value) for key, value in found["sink"].items()
            }
            _same(name, found["sink"], there)
    elif values.get("command"):
        (line,) = unitfile.directives(text)["ExecStart"]
        _same(name, unitfile.words(line), values["words"])


def pgpass(logins: Sequence[Sequence[str]]) -> str:
    """libpq's password file: a line for each login (host, port, database, user, password)."""
    text = "".join(
        ":".join(re.sub(r"([\\:])", r"\\\1", field) for field in login) + "\n" for login in logins
    )
    fields = [re.findall(r"(?:\\.|[^\\:])+", line) for line in text.splitlines()]
    found = [[re.sub(r"\\(.)", r"\1", field) for field in line] for line in fields]
    _same("pgpass", found, [list(login) for login in logins])
    return text


def _properties(text: str) -> Iterable[tuple[str, str]]:
    """Names and values; Java and librdkafka agree on them where there are no escapes."""
    lines = [line for line in re.split(r"[\r\n]", text) if line.strip() and line[0] != "#"]
    rows = [line.partition("=")[::2] for line in lines]
    return [(n, v) for n, v in rows if NAME.fullmatch(n) and "\\" not in v and v.isascii()]


def _same(name: str, found: object, meant: object) -> None:
    if found != meant:
        raise OSError(
            f"{name}: would say something else than the inventory; this is a mistake of Standfast"
        )
