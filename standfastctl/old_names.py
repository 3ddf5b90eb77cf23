"""Keep the modules importable under their names before 1.0: `import connect`, `python -m lab`.

`install()` is called for a user's own checks, and by a .pth file in a checkout's .venv.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import find_spec
from types import CodeType, ModuleType

# An old name, and the new one below `standfastctl`. The first that matches counts.
MOVED = {
    "asking": "queries",
    "cluster.docs": "cluster.settings.pages",
    "cluster.securing": "cluster.secure",
    "cluster": "cluster",
    "connect": "connect",
    "dist": "archives",
    "drills": "drills",
    "lab": "lab",
    "sshsettings": "connect.sshsettings",
    "tasks.reassign": "tasks.reassignment",
    "tasks": "tasks",
} | {
    f"tests.verify.{name}": f"verify.{name}"
    for name in (
        "__main__", "canary", "ground", "looks", "machines", "outcome", "own", "preflight",
        "strangers", "table",
    )
}  # fmt: skip


class _Alias(SourceFileLoader):
    """Finds an old name, and loads it as the very module of the new one."""

    @classmethod
    def find_spec(
        cls, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        old = next((old for old in MOVED if f"{name}.".startswith(f"{old}.")), None)
        if old is None or _taken(name, path):
            return None
        real = find_spec(f"standfastctl.{MOVED[old]}{name.removeprefix(old)}")
        if not (real and real.origin):
            return None
        package = real.submodule_search_locations is not None
        return ModuleSpec(name, cls(real.name, real.origin), origin=real.origin, is_package=package)

    def exec_module(self, module: ModuleType) -> None:
        sys.modules[module.__name__] = import_module(self.name)

    def get_code(self, fullname: str) -> CodeType | None:
        """For `python -m`."""
        return super().get_code(self.name)


def _taken(name: str, path: Sequence[str] | None) -> bool:
    """Whether another module has this name: a user's own `tasks.py`, or an older checkout's. A
    folder that a `git pull` left with only its `__pycache__` is none.
    """
    parent = sys.modules.get(name.rpartition(".")[0])
    if parent and parent.__name__.startswith("standfastctl."):
        return False
    if parent and parent.__name__ != "tests.verify":
        return True
    found = PathFinder.find_spec(name, path)
    return bool(found and found.origin)


def install() -> None:
    """Make the old names importable in this process."""
    if _Alias not in sys.meta_path:
        sys.meta_path.insert(0, _Alias)
