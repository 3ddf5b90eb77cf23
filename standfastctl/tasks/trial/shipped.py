"""A handler's files and libraries in a temporary folder, as a host has them."""

from __future__ import annotations

import ast
import platform
import sys
import tarfile
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from importlib import metadata
from pathlib import Path

from packaging.requirements import Requirement

from standfastctl.archives import pytree
from standfastctl.archives.artifacts import script_archive
from standfastctl.archives.errors import BuildError
from standfastctl.cluster.files.program import mode
from standfastctl.cluster.inventory import locks
from standfastctl.cluster.inventory.handlers import import_path
from standfastctl.cluster.inventory.program_files import files_of
from standfastctl.cluster.model import Handler
from standfastctl.paths import DAEMONS, PROJECT


@dataclass(frozen=True)
class Host:
    """`folder` has the handler's files, and is its working directory. `libraries` has those of
    every host. `import_path`, which has its requirements too, comes before them.
    """

    folder: Path
    libraries: Path
    import_path: list[Path]
    state: Path


def lay_out(handler: Handler, root: Path) -> Host:
    """Fill the empty folder `root`. Raises BuildError, OSError."""
    folder, libraries, state = root / "current", root / "lib", root / "state"
    for made in (folder, libraries, state):
        made.mkdir()
    files = files_of(handler, PROJECT)
    for name, file in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(file.content())
        (folder / name).chmod(mode(file.private, file.executable))
    # This installation's own copies: to build the hosts' tree would need a network.
    for package in (pytree.CONSUMERS / "standfast", DAEMONS):
        (libraries / package.name).symlink_to(package)
    _link_packages((one.package for one in locks.entries(pytree.LOCK.read_text())), libraries)
    path = [folder / name for name in import_path(handler, files)]
    if handler.requirements:
        path.append(_unpack_requirements(handler, root / "requirements"))
    return Host(folder, libraries, path, state)


@contextmanager
def read_only(top: Path) -> Iterator[None]:
    """Meanwhile, nobody but root can write in the tree `top`. What its links lead to is exempt."""
    modes = {path: path.stat().st_mode for path in (top, *top.rglob("*")) if not path.is_symlink()}
    for path, bits in modes.items():
        path.chmod(bits & ~0o222)
    try:
        yield
    finally:
        for path, bits in modes.items():
            with suppress(FileNotFoundError):
                path.chmod(bits)


def tests_of(handler: Handler) -> dict[str, Path]:
    """Return the tests in its folders and beside its single files, by their names in the copy."""
    files = files_of(handler, PROJECT)
    beside = (PROJECT / f.with_name(f"test_{f.name}") for f in handler.files if f.suffix == ".py")
    patterns = ("test_*.py", "*_test.py")
    found = {name: one.path for name, one in files.items() if any(map(Path(name).match, patterns))}
    return found | {path.name: path for path in beside if path.is_file()}


def add_tests(handler: Handler, host: Host, tests: Mapping[str, Path]) -> None:
    """Add pytest and the tests, with the project's conftest.py and the files that they name."""
    needs = map(Requirement, metadata.requires("pytest") or ())
    needed = [one.name for one in needs if not one.marker or one.marker.evaluate({"extra": ""})]
    _link_packages(["pytest", *needed], host.libraries)
    for name, path in tests.items():
        (host.folder / name).write_bytes(path.read_bytes())
    for place in (*(PROJECT / entry.parent for entry in handler.files), Path.cwd(), PROJECT):
        conftest = place / "conftest.py"
        for name in (conftest.name, *_strings([*tests.values(), conftest])):
            with suppress(OSError, ValueError):  # most strings are no file's name
                link = (host.folder / name).resolve()
                if link.is_relative_to(host.folder) and (place / name).exists():
                    link.parent.mkdir(parents=True, exist_ok=True)
                    link.symlink_to(place / name)


def _strings(modules: Iterable[Path]) -> Iterator[str]:
    """Yield the string literals of Python files. pytest reports one that does not parse."""
    for module in modules:
        with suppress(FileNotFoundError, SyntaxError, ValueError):
            for node in ast.walk(ast.parse(module.read_bytes())):
                if isinstance(node, ast.Constant) and isinstance(node.value, str):
                    yield node.value


def _link_packages(names: Iterable[str], folder: Path) -> None:
    """Link what these packages have installed in this Python into `folder`. Raises BuildError."""
    for name in names:
        try:
            package = metadata.distribution(name)
        except metadata.PackageNotFoundError:
            raise BuildError(name, "this Python lacks it: install standfastctl again") from None
        for top in {file.parts[0] for file in package.files or ()} - {"..", "__pycache__"}:
            with suppress(FileExistsError):
                (folder / top).symlink_to(str(package.locate_file(top)))


def _unpack_requirements(handler: Handler, folder: Path) -> Path:
    """Return the folder of its requirements, built as for a host with this Python and glibc."""
    python = f"{sys.version_info.major}.{sys.version_info.minor}"
    libc, version = platform.libc_ver()
    glibc = int(version.split(".")[1]) if libc == "glibc" else pytree.GLIBC
    with tarfile.open(script_archive(handler, python, pytree.PROCESSOR, glibc)) as archive:
        archive.extractall(folder)
    return folder / "lib"
