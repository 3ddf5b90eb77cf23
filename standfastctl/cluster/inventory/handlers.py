"""Find a handler's function in its files. The user's code is parsed, and never run."""

from __future__ import annotations

import ast
import sys
import warnings
from collections.abc import Collection, Iterator, Mapping

from standfastctl.cluster.inventory.program_files import ProgramFile
from standfastctl.cluster.model import Handler
from standfastctl.cluster.problems import did_you_mean

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
TAKEN = {*sys.stdlib_module_names, "standfast", "psycopg", "confluent_kafka"}


def import_path(handler: Handler, files: Collection[str]) -> list[str]:
    """Return the folders of a handler's set from which it is imported, in order."""
    return [".", *(entry.name for entry in handler.files if entry.name not in files)]


def unusable(handler: Handler, files: Mapping[str, ProgramFile]) -> str:
    """Return why the collector could not call the handler, or ""."""
    module, _, name = handler.handler.partition(":")
    if (top := module.partition(".")[0]) in TAKEN:
        return f"{top} is the name of another Python module; rename yours"
    stem = module.replace(".", "/")
    places = (
        f"{folder}/{stem}{ending}".removeprefix("./")
        for folder in import_path(handler, files)
        for ending in ("/__init__.py", ".py")
    )
    place = next(filter(files.__contains__, places), None)
    if place is None:
        return f"{stem}.py is not in `files`, nor in a folder named there"
    try:
        with warnings.catch_warnings(action="ignore"):
            bound = list(_bindings(ast.parse(files[place].content())))
    except SyntaxError, ValueError, RecursionError:
        return ""  # the hosts' Python may be newer; the deploy shows a real error
    own = [node for known, node in bound if known in (name, "*", "__getattr__")]
    if not own:
        functions = [known for known, node in bound if isinstance(node, FUNCTIONS)]
        return f"{place} has no function {name}{did_you_mean(name, functions)}"
    if len(own) > 1 or not isinstance(own[0], FUNCTIONS) or own[0].name != name:
        return ""
    wrong = _signature(own[0], bool(handler.sink))
    return wrong and f"{place}, line {own[0].lineno}: {wrong}"


def _bindings(node: ast.AST) -> Iterator[tuple[str, ast.AST]]:
    """Yield each name that a module binds at its top level, with the place."""
    for child in ast.iter_child_nodes(node):
        if isinstance(child, (*FUNCTIONS, ast.ClassDef)):
            yield child.name, child
        elif isinstance(child, ast.alias):
            yield child.asname or child.name, child
        elif isinstance(child, ast.Name) and isinstance(child.ctx, ast.Store):
            yield child.id, child
        else:
            yield from _bindings(child)


def _signature(function: ast.FunctionDef | ast.AsyncFunctionDef, sink: bool) -> str:
    decorators = {ast.unparse(one) for one in function.decorator_list}
    if decorators - {"batch", "standfast.batch"}:
        return ""  # another decorator may change the parameters
    if isinstance(function, ast.AsyncFunctionDef):
        return f"{function.name} must be a plain function, without async"
    given, own = ["records" if decorators else "record", *["db"] * sink], function.args
    most = len(own.posonlyargs) + len(own.args)
    fits = most - len(own.defaults) <= len(given) and (own.vararg or len(given) <= most)
    if fits and None not in own.kw_defaults:
        return ""
    how = "with a sink" if sink else "without a `sink`"
    return f"{how} it must be {function.name}({', '.join(given)}), is ({ast.unparse(own)})"
