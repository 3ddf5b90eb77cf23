"""Reads YAML without its traps: no key twice, `on` and `no` are words, 010 is not eight."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import is_dataclass
from pathlib import Path
from typing import Any

import yaml

from standfastctl.cluster import fields, model
from standfastctl.cluster.problems import InventoryError, Problem

_MAP, _LIST, _TEXT = (f"tag:yaml.org,2002:{kind}" for kind in ("map", "seq", "str"))
_NULL, _BOOL, _INT, _FLOAT = (
    f"tag:yaml.org,2002:{kind}" for kind in ("null", "bool", "int", "float")
)


Key = tuple[str, ...]  # the names that lead to a value; that of a list's first item is "[0]"
MOST_VALUES = 100_000
# libyaml and PyYAML read some texts with these characters differently.
ODD = re.compile(r"[\t\ufeff]|^[^#\n]*[?!%]|[|>][-+0-9]*#", re.MULTILINE)
CLOSING = re.compile(r"^---(?!\S)(?:\s|#[^\r\n]*+)*\Z", re.MULTILINE)  # with nothing below it
INDENTING_TAB = re.compile(r"(?<![^\r\n]) *\t[ \t]*+[^#\r\n\0]")
# Under these keys True is true. Elsewhere it stays a text: a setting reaches the hosts as typed.
SWITCHES = {
    key
    for entry in vars(model).values()
    if isinstance(entry, type) and is_dataclass(entry)
    for key, kind in entry.__annotations__.items()
    if kind == "bool"
}
CAPITALS = {"True": True, "TRUE": True, "False": False, "FALSE": False}
SENTENCES = {  # PyYAML's messages, and ours in their place
    r"mapping values are not allowed here": "a colon too many, or not indented as the line above",
    r"expected <block end>.*": "not indented as the lines above",
    r"found character '\\t'.*": "a tab; indent with blanks",
    r"found character '(.)'.*": r"a value that begins with \1; quote it",
    r"(found undefined alias|expected alphabetic).*": "a value that begins with * or &; quote it",
    r"found unexpected end of stream": "a quote that is never closed",
    r"but found another document": "a second document; remove this ---",
    r"expected ',' or '(.)'.*": r"a list or a mapping without its \1",
}


class _Composer(yaml.SafeLoader):
    """Only `true` and `false` are booleans and only plain decimals are numbers, as in YAML 1.2."""

    yaml_implicit_resolvers: dict[Any, Any] = {}  # noqa: RUF012  (PyYAML's own way to say it)

    def scan_to_next_token(self) -> None:
        """Also pass over tabs that do not indent, as YAML allows and PyYAML does not."""
        skip: Callable[[], None] = super().scan_to_next_token
        skip()
        while self.buffer[self.pointer] == "\t":
            if INDENTING_TAB.match(self.buffer, self.pointer - self.column):
                return
            self.forward()
            skip()


for _tag, _pattern, _first in (
    (_NULL, r"|~|null", ["", "~", "n"]),
    (_BOOL, r"true|false", list("tf")),
    (_INT, r"-?(0|[1-9][0-9]*)", list("-0123456789")),
    (_FLOAT, r"-?(0|[1-9][0-9]*)\.[0-9]+", list("-0123456789")),
):
    _Composer.add_implicit_resolver(_tag, re.compile(rf"^({_pattern})$"), _first)


class _Quick(_Composer):
    """libyaml parses, ten times faster. Python still composes: libyaml crashes on deep nesting."""

    def __init__(self, text: str) -> None:
        super().__init__("")
        parser = yaml.CSafeLoader(text)
        for name in ("check_event", "peek_event", "get_event"):
            setattr(self, name, getattr(parser, name))


def _node(text: str) -> yaml.Node | None:
    """Compose the text's one document. Odd or wrong texts go to PyYAML, as SENTENCES expects."""
    if not ODD.search(text):
        with suppress(yaml.YAMLError):
            return _Quick(text).get_single_node()
    return _Composer(text).get_single_node()


def read(path: Path, shown_as: Path | str | None = None) -> dict[str, Any]:
    """The mapping in the file `path`.

    Raises InventoryError where the file is missing, empty, not YAML (with line and column), not a
    mapping, or names a key twice.
    """
    problems: list[Problem] = []
    node = _composed(path)
    if isinstance(node, Problem):
        problems.append(node)
    elif _values(node, {}) > MOST_VALUES:
        problems.append(Problem("", f"repeats itself (&, *) to more than {MOST_VALUES} values"))
    elif isinstance(tree := _value(node, "", problems, ()), dict) and not problems:
        return tree
    no_mapping = Problem("", "must be a mapping such as inventory/production.example.yml")
    raise InventoryError(problems or [no_mapping], shown_as or path)


def nodes(path: Path) -> dict[Key, tuple[int, yaml.Node]]:
    """Return the line and the node of each key in a file that `read` has accepted."""

    def walk(node: object, above: Key) -> Iterator[tuple[Key, tuple[int, yaml.Node]]]:
        for index, item in enumerate(node.value if isinstance(node, yaml.CollectionNode) else ()):
            first, value = item if isinstance(item, tuple) else (item, item)
            key = (*above, first.value if isinstance(item, tuple) else f"[{index}]")
            yield key, (first.start_mark.line + 1, value)
            yield from walk(value, key)

    return dict(walk(_composed(path), ()))


def _composed(path: Path) -> yaml.Node | Problem:
    """The file as PyYAML's tree of nodes, or why it has none."""
    try:
        node = _node(CLOSING.sub("", fields.read(path)))
    except FileNotFoundError:
        return Problem("", "no such file; name an inventory that exists")
    except UnicodeDecodeError as error:
        return Problem("", f"must be UTF-8 text, is not at byte {error.start}")
    except OSError as error:
        return Problem("", f"cannot be read: {error.strerror}")
    except yaml.MarkedYAMLError as error:
        return _no_yaml(error)
    except RecursionError:
        return Problem("", "is nested too deep")
    except yaml.YAMLError as error:  # a character that YAML does not allow
        return Problem("", f"is not YAML: {' '.join(str(error).split())}")
    return node or Problem(
        "", "is empty; inventory/production.example.yml shows what belongs there"
    )


def _no_yaml(error: yaml.MarkedYAMLError) -> Problem:
    """Describe a syntax error, and where it began: a quote may be open for many lines."""
    mark, began, what = error.problem_mark, error.context_mark, str(error.problem)
    for pattern, ours in SENTENCES.items():
        if found := re.fullmatch(pattern, what):
            what = found.expand(ours)
            break
    above = (mark.buffer or "").splitlines()[: mark.line + 1] if mark else []
    if odd := [n for n, line in enumerate(above, start=1) if "\xa0" in line.partition("#")[0]]:
        what += f"; line {odd[-1]} has a no-break space in place of a blank"
    open_there = re.search("flow|scalar", error.context or "")
    if open_there and began and mark and began.line != mark.line:
        what += f"; it begins on line {began.line + 1}"
    where = f"line {mark.line + 1}, column {mark.column + 1}" if mark else ""
    return Problem(where, f"is not YAML: {what}")


def _values(node: yaml.Node, known: dict[int, int]) -> int:
    """Count a node's values, with all aliases expanded."""
    if id(node) not in known:
        known[id(node)] = 1  # the node may contain itself, which _value reports later
        below = node.value if isinstance(node, yaml.CollectionNode) else []
        nodes = [n for one in below for n in (one if isinstance(one, tuple) else [one])]
        known[id(node)] = 1 + sum(_values(n, known) for n in nodes)
    return known[id(node)]


def _value(node: yaml.Node, path: str, problems: list[Problem], above: tuple[int, ...]) -> Any:
    line = node.start_mark.line + 1
    if id(node) in above:
        problems.append(Problem(path, f"must not contain itself (line {line})"))
        return None
    above = (*above, id(node))
    if isinstance(node, yaml.MappingNode) and node.tag == _MAP:
        return _mapping(node, path, problems, above)
    if isinstance(node, yaml.SequenceNode) and node.tag == _LIST:
        return [
            _value(item, f"{path}[{index}]", problems, above)
            for index, item in enumerate(node.value)
        ]
    if isinstance(node, yaml.ScalarNode):
        if node.tag == _TEXT:
            return node.value
        try:
            if node.tag == _NULL:
                return None
            if node.tag == _BOOL:
                return {"true": True, "false": False}[node.value]
            if node.tag == _INT:
                return int(node.value)
            if node.tag == _FLOAT:
                return float(node.value)
        except KeyError, ValueError:
            pass  # an explicit tag on something else: refused below
    problems.append(Problem(path, f"must be plain YAML, has the tag {node.tag} (line {line})"))
    return None


def _mapping(
    node: yaml.MappingNode, path: str, problems: list[Problem], above: tuple[int, ...]
) -> dict[str, Any]:
    tree: dict[str, Any] = {}
    lines: dict[str, int] = {}
    for key, value in node.value:
        line = key.start_mark.line + 1
        if not isinstance(key, yaml.ScalarNode):
            problems.append(Problem(path, f"a key must be a plain word (line {line})"))
            continue
        name = key.value  # `1:` and `true:` are names like any other
        place = f"{path}.{name}" if path else name
        if name in lines:
            problems.append(Problem(place, f"stands twice, on lines {lines[name]} and {line}"))
            continue
        lines[name] = line
        tree[name] = _value(value, place, problems, above)
        if name in SWITCHES and isinstance(value, yaml.ScalarNode) and not value.style:
            tree[name] = CAPITALS.get(value.value, tree[name])
    return tree
