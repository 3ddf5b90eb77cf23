"""Validate one inventory entry against its class in cluster.model: keys, types and ranges.

Each entry is checked by itself, so that one mistake does not hide the next. Relations between
entries are checked in cluster/inventory/check_machines.py.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import Any, cast, get_type_hints

from pydantic import BaseModel, ConfigDict, Field, ValidationError, create_model
from pydantic_core import ErrorDetails

from standfastctl.cluster.fields import setting
from standfastctl.cluster.problems import Problem, no_such, shown

STRICT = ConfigDict(strict=True)  # no type is guessed


def keys(entry: type) -> dict[str, Any]:
    """Return an entry's keys with their defaults, except `name`: that is the key above them."""
    found = {}
    for field in dataclasses.fields(entry):
        made = field.default_factory
        default = ... if field.default is dataclasses.MISSING else field.default
        found[field.name] = default if made is dataclasses.MISSING else Field(default_factory=made)
    return {key: default for key, default in found.items() if key != "name"}


@cache
def _model(entry: Any) -> type[BaseModel]:
    types = get_type_hints(entry, include_extras=True)
    fields: Any = {key: (types[key], default) for key, default in keys(entry).items()}
    return create_model(entry.__name__, __config__=STRICT, **fields)


def fit[E](
    entry: type[E], raw: object, path: str, problems: list[Problem], root: Path, **name: str
) -> E | None:
    """Convert `raw` to an `entry`, with its `name` if it has one. If it is invalid, add every
    problem to `problems` and return None. Relative paths begin at `root`.
    """
    known, model = keys(entry), _model(cast(Any, entry))
    if not isinstance(raw, Mapping):
        must = f"must be a mapping with {', '.join(known)}"
        problems.append(Problem(path, f"{must}; is {shown(raw)}"))
        return None
    for key in [key for key in raw if key not in known]:
        what = f"unknown key{no_such(key, known, 'known here:')}"
        problems.append(Problem(f"{path}.{key}", what))
    raw = {key: value for key, value in raw.items() if key in known}
    try:
        found = model.model_validate(raw, context={"root": root})
    except ValidationError as error:
        problems.extend(_problem(e, path, model) for e in error.errors(include_url=False))
        return None
    return entry(**name, **{key: getattr(found, key) for key in known})


def values(raw: object) -> dict[str, str]:
    """Return an entry's `settings` without the invalid values, which fit() reports."""
    settings = raw.get("settings") if isinstance(raw, Mapping) else None
    found: dict[str, str] = {}
    for name, value in settings.items() if isinstance(settings, Mapping) else ():
        try:
            found[str(name)] = setting(value)
        except ValueError:
            continue
    return found


def _problem(error: ErrorDetails, path: str, model: type[BaseModel]) -> Problem:
    for part in error["loc"]:
        path += f"[{part}]" if isinstance(part, int) else f".{part}"
    kind, value, limits = error["type"], error["input"], error.get("ctx", {})
    if kind == "missing":
        should = model.model_fields[str(error["loc"][0])].description
        return Problem(path, "is missing" + (f"; should be {should}" if should else ""))
    if kind == "extra_forbidden":
        return Problem(
            path, "unknown key; inventory/production.example.yml shows what belongs there"
        )
    mapping = "must be a mapping" + " (write `name: value`, not `name=value`)" * ("=" in str(value))
    words: dict[str, str] = {
        "int_type": "must be a whole number",
        "string_type": "must be text",
        "bool_type": "must be true or false",
        "tuple_type": "must be a list",
        "mapping_type": mapping,
        "dict_type": mapping,
        "greater_than_equal": f"must be at least {limits.get('ge')}",
        "less_than_equal": f"must be at most {limits.get('le')}",
        "value_error": str(limits.get("error", "")),
    }
    must, found = words.get(kind, error["msg"]), shown(value) if value != [] else "empty"
    if path in ("alert.webhook", "alert.proxy"):
        return Problem(path, f"{must}; percent-encode a password (the value is not shown)")
    if kind == "int_type" and isinstance(value, str) and value.isdigit():
        found = f"the text {found}"
    elif kind == "string_type" and isinstance(value, int | float) and not isinstance(value, bool):
        found = f"the number {found}; put it into quotes"
    return Problem(path, f"{must}, is {found}")
