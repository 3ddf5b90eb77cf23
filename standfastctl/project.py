"""Find the inventory that a command acts on, and the project folder that it belongs to."""

from __future__ import annotations

import os
import shlex
from contextlib import suppress
from pathlib import Path

from standfastctl import paths
from standfastctl.cluster.inventory import private_names
from standfastctl.errors import CommandError, UsageError

INVENTORY, PROJECT = "INVENTORY", "STANDFAST_PROJECT"
SUFFIXES = (".yml", ".yaml")
ELSEWHERE = "go to your project folder, give --inventory FILE, or run standfastctl init DIR"
IGNORED = "/inventory/secrets/\n/build/\n/journal/\nbackup-*.tar*\nstandfast-*.run\n__pycache__/\n"
IGNORED += private_names.gitignore()


def choose(named: str) -> None:
    """Select the inventory `named`, or the default, for this process and its children. Call it
    before importing a module that imports paths.PROJECT. Raises CommandError.
    """
    inventory = find(named) if named else default()
    if not os.environ.get(PROJECT):
        if inventory.parent.name == "inventory":
            paths.PROJECT = inventory.parents[1].resolve()
        elif paths.INSTALLED:
            paths.PROJECT = inventory.parent.resolve()
    os.environ[INVENTORY], os.environ[PROJECT] = str(inventory), str(paths.PROJECT)


def find(named: str) -> Path:
    """Return the inventory that a path, or an environment's short name, stands for. Raises
    UsageError for an unknown name, and for a shared file.
    """
    path = Path(os.path.abspath(named))  # noqa: PTH100 (links stay)
    if "/" in named or path.suffix in SUFFIXES or os.path.isfile(path):  # noqa: PTH113
        if path in _files(path.parent.parent) and path not in (own := inventories(path.parents[1])):
            raise UsageError(f"{named} is shared, and no environment; choose one:{_options(own)}")
        return path
    found = nearest()
    if len(fitting := [one for one in found if one.stem == named]) == 1:
        return fitting[0]
    if not found:
        raise UsageError(f"no file {named}, and no project here or above\nnext: {ELSEWHERE}")
    raise UsageError(f"{named} is not one environment of this project; choose:{_options(found)}")


def choose_if_any() -> str:
    """As `choose`, for a command that also works outside a project. Return the inventory, or ""."""
    if not os.environ.get(INVENTORY) and nearest():
        choose("")
    return os.environ.get(INVENTORY, "")


def named() -> str:
    """Return the selected inventory as the user must name it here; "" if it is the default."""
    inventory = os.environ.get(INVENTORY, "")
    with suppress(CommandError):
        if not inventory or Path(inventory).resolve() == default().resolve():
            return ""
    return inventory and _short(Path(inventory))


def _short(path: Path) -> str:
    with suppress(CommandError):
        if find(path.stem).resolve() == path.resolve():
            return path.stem
    return min(os.path.relpath(path), str(path), key=len)


def _options(found: list[Path]) -> str:
    stems = [path.stem for path in found]
    unique = (stems.count(path.stem) == 1 and path in nearest() for path in found)
    names = (p.stem if one else os.path.relpath(p) for p, one in zip(found, unique, strict=True))
    return "".join(f"\n  --inventory {name}" for name in names)


def is_another(named: str) -> bool:
    """Whether a command without --inventory would act on another inventory than `named`."""
    with suppress(CommandError):
        usual = os.environ.get(INVENTORY)
        return find(named).resolve() != (find(usual) if usual else default()).resolve()
    return False


def command(name: str, *options: str) -> str:
    """Return the command line of a hint: on the same inventory, and without the same machines."""
    same = {"inventory": named(), "without": os.environ.get("WITHOUT", "")}
    words = [f"--{option}={value}" for option, value in same.items() if value]
    return shlex.join(["standfastctl", name, *words, *options])


def default() -> Path:
    """Return the only inventory of the nearest project folder; in a checkout, the lab's. Raises
    CommandError if there is none, or several.
    """
    here = Path.cwd()
    for folder in (here, *here.parents):
        lab = folder / "inventory" / "lab.yml"
        if lab.is_file() and (folder / "deploy.py").is_file():
            return lab
        found = inventories(folder)
        if len(found) == 1:
            return found[0]
        if found:
            what = "this project has several environments; choose one"
            raise CommandError(f"{what}:{_options(found)}")
    if not paths.INSTALLED:
        return paths.HOME / "inventory" / "lab.yml"
    raise CommandError(f"no inventory/*.yml in {here} or above it\nnext: {ELSEWHERE}")


def nearest() -> list[Path]:
    """Return the inventories of the project folder that the working directory is in."""
    here = Path.cwd()
    return next(filter(None, map(inventories, (here, *here.parents))), [])


def inventories(folder: Path) -> list[Path]:
    """Return the inventories of a project folder, one for each environment. An example or a hidden
    file is none. Nor is a shared file: one that has no `name`, and that another extends.
    """
    heads = {path: _head(path) for path in _files(folder)}
    bases = {
        os.path.realpath(path.resolve().parent / base)
        for path, head in heads.items()
        if isinstance(base := head.get("extends"), str) and base.isprintable()
    }
    named = [p for p, head in heads.items() if "name" in head or os.path.realpath(p) not in bases]
    return named or list(heads)


def _head(path: Path) -> dict[str, str | None]:
    """Return a file's top-level keys, each with its text. An unreadable one counts as named."""
    import yaml  # not strict_yaml, which would import paths.PROJECT before it is chosen

    words, depth = list[str | None](), 0
    try:
        for event in yaml.parse(path.read_bytes() if path.is_file() else b"", yaml.CBaseLoader):
            if depth == 1 and isinstance(event, yaml.NodeEvent):
                words.append(getattr(event, "value", None))
            depth += isinstance(event, yaml.CollectionStartEvent)
            depth -= isinstance(event, yaml.CollectionEndEvent)
    except OSError, yaml.YAMLError:
        return {"name": None}
    return {str(key): value for key, value in zip(words[::2], words[1::2], strict=False)}


def _files(folder: Path) -> list[Path]:
    return sorted(
        path
        for path in folder.glob("inventory/[!.]*")
        if path.suffix in SUFFIXES and not path.stem.endswith(".example")
    )
