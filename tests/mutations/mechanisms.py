"""The list of mechanisms: which text of which file is taken away, and whose tests should notice.

It stands in the .yml files beside this one:

    consumers/standfast/feed/ledger.py:              a file
      tests: [test_ledger, test_feed]           of tests/unit (or ../servers/…), narrow ones first
      without:
        - why: what would happen without it
          text: os.fdatasync(file)              stands in the file exactly once
          becomes: pass                         what replaces it
          harmless: why no test can notice      only where that was shown
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class Mechanism:
    """A `text` in `file` that `becomes` another; `tests` are the files that should notice."""

    file: str
    text: str
    becomes: str
    why: str
    tests: tuple[str, ...]
    harmless: str = ""

    def problem(self, root: Path) -> str:
        """What is wrong with the entry, "" where it fits the repository at `root`."""
        path = root / self.file
        count = path.read_text(encoding="utf-8").count(self.text) if path.is_file() else 0
        return "" if count == 1 else f"{self.file}: found {count} times, not once: {self.text!r}"

    def take_away(self, root: Path) -> None:
        """Change the file below `root`. Raises ValueError where the entry is out of date."""
        if problem := self.problem(root):
            raise ValueError(problem)
        path = root / self.file
        text = path.read_text(encoding="utf-8")
        path.write_text(text.replace(self.text, self.becomes), encoding="utf-8")


def load(files: Sequence[Path] = ()) -> list[Mechanism]:
    """All mechanisms of the list, or those of other `files`."""
    found = []
    for path in files or sorted(Path(__file__).parent.glob("*.yml")):
        for file, of in yaml.load(path.read_bytes(), yaml.CSafeLoader).items():
            tests = tuple(f"tests/unit/{name}.py" for name in of["tests"])
            found += [Mechanism(file=file, tests=tests, **one) for one in of["without"]]
    return found
