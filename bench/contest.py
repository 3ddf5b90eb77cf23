"""A contest: the contestants take turns, round after round, so that a machine's moods hit them all.

    publish("intake-small", hold({"with TLS": one, "without": other}, rounds=5), against="without")

A contestant is a function that measures once. `publish` keeps every figure in bench/results/, and
puts a table and a plot into docs/performance.md.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from statistics import median

from connect import ROOT

Figures = dict[str, float]  # by a name that has the unit; the contest is about the first
Rounds = dict[str, dict[str, list[float]]]  # by contestant and figure, a value for each round
BUSY, STOLEN = "cores busy, %", "stolen, %"
PAGE, RESULTS = "docs/performance.md", "bench/results"


def parser(module: str, doc: str, rounds: int = 5) -> argparse.ArgumentParser:
    """The command line of `python -m bench.MODULE`, with --rounds."""

    def count(text: str) -> int:
        if not text.isdecimal() or int(text) < 1:
            raise argparse.ArgumentTypeError(f"must be a number from 1 up, is {text!r}")
        return int(text)

    made = argparse.ArgumentParser(f"python -m bench.{module}", description=doc.split("\n")[0])
    made.add_argument("--rounds", type=count, default=rounds)
    return made


def hold(
    contestants: Mapping[str, Callable[[], Figures]],
    rounds: int,
    warm_up: int = 0,
    before: Callable[[], None] = lambda: None,
) -> Rounds:
    """Measure each contestant once a round, after `warm_up` rounds that do not count.

    Each round begins with another contestant, and `before` runs before each turn. BUSY and STOLEN
    (by a hypervisor) are added to the figures: shares of all cores during the turn. Raises what a
    contestant raises.
    """
    names = list(contestants)
    found: Rounds = {name: {} for name in names}
    for number in range(-warm_up, rounds):
        first = number % len(names)
        for name in names[first:] + names[:first]:
            before()
            began = _ticks()
            figures = contestants[name]()
            busy, stolen, whole = (now - then for now, then in zip(_ticks(), began, strict=True))
            figures |= {BUSY: 100 * busy / (whole or 1), STOLEN: 100 * stolen / (whole or 1)}
            said = "; ".join(f"{what} {_number(n)}" for what, n in figures.items())
            print(f"{number + 1 if number >= 0 else 'warm-up'}: {name}: {said}", file=sys.stderr)
            for what, figure in figures.items() if number >= 0 else ():
                found[name].setdefault(what, []).append(round(figure, 3))
    return found


def table(found: Rounds, against: str = "") -> str:
    """The medians in Markdown; the first figure has its least and its most beside it.

    `against` names a contestant: the others' first figure is divided by its own, round by round.
    """
    first, *others = dict.fromkeys(what for of in found.values() for what in of if what != STOLEN)
    rows = [["", first, *(["ratio"] if against else []), *others]]
    rows.append(["---", *["---:"] * (len(rows[0]) - 1)])
    for name, of in found.items():
        row = [name, _spread(of[first])]
        if against:
            pairs = zip(of[first], found[against][first], strict=True)
            row.append("1" if name == against else _spread([own / its for own, its in pairs]))
        rows.append(row + [_number(median(of[what])) if what in of else "" for what in others])
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def publish(name: str, found: Rounds, against: str = "", root: Path = ROOT) -> None:
    """Print the table, write NAME.json and NAME.svg, and renew what the page has between
    `<!-- NAME -->` and `<!-- end -->`; a page without these gets them at its end. Raises OSError.
    """
    text, day, cores = table(found, against), time.strftime("%Y-%m-%d"), os.cpu_count()
    print(f"\n{name}\n{text}\n", flush=True)
    (folder := root / RESULTS).mkdir(parents=True, exist_ok=True)
    kept = json.dumps({"day": day, "cores": cores, "against": against, "rounds": found}, indent=1)
    (folder / f"{name}.json").write_text(re.sub(r"\n {4}|\n {3}(?=\])", " ", kept) + "\n")
    first, values = next(iter(next(iter(found.values())).items()))
    _plot(folder / f"{name}.svg", first, {who: of[first] for who, of in found.items()})
    note = f"[{len(values)} rounds](../{RESULTS}/{name}.json) on {cores} cores, {day}."
    if stolen := [share for of in found.values() for share in of.get(STOLEN, ())]:
        note += f" The hypervisor took {max(stolen):.0f} % of them at most."
    begin, end = f"<!-- {name} -->\n", "<!-- end -->\n"
    above, _, rest = (root / PAGE).read_text().partition(begin)
    block = f"{text}\n\n{note}\n\n![{first}](../{RESULTS}/{name}.svg)\n"
    (root / PAGE).write_text(above + begin + block + end + rest.partition(end)[2])


def _plot(path: Path, what: str, values: Mapping[str, Sequence[float]]) -> None:
    """A bar for each median, and a dot for each round."""
    from matplotlib import rc_context
    from matplotlib.figure import Figure

    figure = Figure(figsize=(8, 0.8 + 0.3 * len(values)), layout="constrained")
    axes = figure.subplots()
    axes.barh(list(values), [median(own) for own in values.values()], color="#9ecae1")
    for row, own in enumerate(values.values()):
        axes.plot(own, [row] * len(own), ".", color="#08306b")
    axes.invert_yaxis()
    axes.set_xlabel(what)
    axes.xaxis.set_major_formatter("{x:,.10g}")
    axes.locator_params("x", nbins=5)
    axes.spines[["top", "right"]].set_visible(False)
    with rc_context({"svg.fonttype": "none", "svg.hashsalt": path.name}):
        figure.savefig(path, metadata={"Date": None, "Creator": None})


def _ticks() -> tuple[int, int, int]:
    """What all cores did since the boot: busy, stolen, in all."""
    ticks = [int(n) for n in Path("/proc/stat").read_text().split()[1:9]]
    idle, stolen = ticks[3] + ticks[4], ticks[7]
    return sum(ticks) - idle - stolen, stolen, sum(ticks)


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 10 else f"{value:.2f}".removesuffix(".00")


def _spread(values: Sequence[float]) -> str:
    return f"{_number(median(values))} ({_number(min(values))} to {_number(max(values))})"
