"""Jinja2 over templates/, and the forms in which a template puts a value."""

from __future__ import annotations

import json
import textwrap
from collections.abc import Iterable, Iterator
from functools import cache, partial
from itertools import groupby

import yaml
from jinja2 import Environment, FileSystemLoader, StrictUndefined

from standfastctl.cluster.settings.values import Setting
from standfastctl.paths import HOME


@cache
def environment() -> Environment:
    """Return Jinja2's environment: unknown names are errors; filters write comments, TOML, YAML."""
    env = Environment(
        loader=FileSystemLoader(HOME / "templates"),
        undefined=StrictUndefined,
        keep_trailing_newline=True,
    )
    env.filters["comment"] = _comment
    # Strings, lists and numbers are the same in JSON and TOML.
    env.filters["toml"] = partial(json.dumps, ensure_ascii=False)
    env.filters["yaml"] = as_yaml
    env.filters["groupby_in_order"] = _by_section
    return env


def as_yaml(tree: object) -> str:
    """Dump `tree` as YAML, with its keys in their own order and each value on one line."""
    return yaml.dump(tree, Dumper=yaml.CSafeDumper, sort_keys=False, width=10**6).rstrip()


@cache  # every host's files have the same comments
def _comment(text: str) -> str:
    lines = textwrap.wrap(
        " ".join(text.split()), width=98, break_long_words=False, break_on_hyphens=False
    )
    return "\n".join(f"# {line}" for line in lines)


def _by_section(
    rows: Iterable[Setting],
) -> Iterator[tuple[str, list[Setting]]]:
    for section, group in groupby(rows, key=lambda row: row.section):
        yield section, list(group)
