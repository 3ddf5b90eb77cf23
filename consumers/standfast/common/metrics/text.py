"""Samples in Prometheus' text format, and the files in which node_exporter finds them.

A service writes into the folder `metrics` of its RuntimeDirectory. That is memory, and systemd
takes it away when the service stops.
The format: prometheus.io/docs/instrumenting/exposition_formats.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from itertools import groupby
from pathlib import Path
from typing import NamedTuple

from standfast import textfile
from standfast.supervision import HOUR, Sparing, say

PREFIX = "standfast_"
CATALOGUE = Path(__file__).with_name("catalogue.toml")
ESCAPED = str.maketrans({"\\": r"\\", '"': r"\"", "\n": r"\n"})
LINE = re.compile(r"^(\w+)(?:\{(.*)\})? ([-+]?(?:\d+\.?\d*(?:e[-+]?\d+)?|inf|nan))$", re.M | re.I)
LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')
_saying = Sparing(HOUR)


class Sample(NamedTuple):
    """One value of a metric."""

    name: str
    value: float
    labels: Mapping[str, str]


def sample(name: str, value: float, **labels: object) -> Sample:
    """A sample of a metric in catalogue.toml; True is 1."""
    return Sample(PREFIX + name, float(value), {key: str(of) for key, of in labels.items()})


@cache
def _meanings() -> dict[str, str]:
    writers = textfile.toml(CATALOGUE).values()
    return {PREFIX + name: means for metrics in writers for name, means in metrics.items()}


def text(samples: Iterable[Sample], meanings: Mapping[str, str] | None = None) -> str:
    """Samples as node_exporter reads them. `meanings` has a sentence for each name, by default the
    catalogue's. Raises KeyError for a name that has none.
    """
    lines = []
    for name, same in groupby(sorted(samples, key=lambda s: s.name), key=lambda s: s.name):
        lines.append(f"# HELP {name} {(meanings or _meanings())[name]}")
        lines.append(f"# TYPE {name} {'counter' if name.endswith('_total') else 'gauge'}")
        for one in same:
            labels = ",".join(f'{k}="{v.translate(ESCAPED)}"' for k, v in one.labels.items())
            lines.append(f"{name}{{{labels}}} {one.value}" if labels else f"{name} {one.value}")
    return "".join(f"{line}\n" for line in lines)


def parsed(content: str, **more: str) -> Iterator[Sample]:
    """The samples in a text, each with `more` labels. A line that is no sample is left out."""
    for name, labels, value in LINE.findall(content):
        found = {key: re.sub(r"\\(.)", _unescaped, of) for key, of in LABEL.findall(labels)}
        yield Sample(name, float(value), found | more)


def _unescaped(found: re.Match[str]) -> str:
    return "\n" if found[1] == "n" else found[1]


def publish(
    name: str, samples: Iterable[Sample], meanings: Mapping[str, str] | None = None
) -> bool:
    """Replace what this service published under `name`, and return whether that was written.
    Does nothing outside a systemd unit.
    """
    if home := os.environ.get("RUNTIME_DIRECTORY"):
        return write(Path(home, "metrics", f"{name}.prom"), text(samples, meanings))
    return False


def write(path: Path, content: str) -> bool:
    """Write a file for everybody to read, by a rename. A failure is logged once an hour and returns
    False: no work stops for its metrics.
    """
    partial = path.with_name(f".{path.name}.new")
    try:
        if not path.parent.is_dir():
            path.parent.mkdir(exist_ok=True)
            path.parent.chmod(0o755)
        partial.write_text(content, "utf-8", "replace")
        partial.chmod(0o644)
        partial.replace(path)
    except OSError as error:
        if _saying.now(str(path), ""):
            say(f"metrics: {path}: {error.strerror}", 4)
        return False
    return True
