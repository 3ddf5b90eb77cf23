"""`python -m tests.mutations [WORDS]`: takes each mechanism away in a copy, and runs its tests.

Exit 0: tests notice each of them. 1: some are missed. 2: wrong usage, an entry that is out of date,
or tests that fail as they are.
"""

from __future__ import annotations

import argparse
import os
import signal
import sys
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from rich.console import Console
from rich.markup import escape
from rich.table import Table

from tests.mutations.mechanisms import ROOT, Mechanism, load
from tests.mutations.trial import TIMED_OUT, Trial

EVERY = 0.1  # seconds between two looks at the tests that run


def sound(root: Path, mechanisms: Sequence[Mechanism], workers: int) -> None:
    """Raises ValueError where a test fails though nothing was taken away."""
    tests = sorted({name for one in mechanisms for name in one.tests})
    trial = Trial(root, ["-p", "xdist", "-n", str(workers), *tests])
    try:
        while not trial.over():
            time.sleep(EVERY)
        if failed := trial.failed():
            raise ValueError(f"{failed} fails though nothing was taken away")
    finally:
        trial.end()


def tried(
    root: Path, mechanisms: Sequence[Mechanism], workers: int
) -> Iterator[tuple[Mechanism, str]]:
    """Each mechanism, as soon as it is known, with the test that fails without it ("": none).

    Raises ValueError where one is not in its file, or its tests cannot be run.
    """
    left, running = list(mechanisms), list[Trial]()
    try:
        while left or running:
            while left and len(running) < workers:
                mechanism = left.pop(0)
                running.append(Trial(root, mechanism.tests, mechanism))
            for trial in [trial for trial in running if trial.over()]:
                failed = trial.failed()
                running.remove(trial)
                trial.end()
                assert trial.without is not None
                yield trial.without, failed
            time.sleep(EVERY)
    finally:
        for trial in running:
            trial.end()


def table(found: Sequence[tuple[Mechanism, str]]) -> Table:
    """What no test misses comes last: there it is seen."""
    shown = Table(box=None, pad_edge=False, padding=(0, 2, 0, 0))
    for title in ("without it, in", "this is not true", "noticed by"):
        shown.add_column(title, overflow="fold", header_style="dim")
    for one, failed in sorted(found, key=lambda pair: (not pair[1], pair[0].file)):
        harmless = one.harmless and f"nothing changes: {one.harmless}"
        shown.add_row(one.file, one.why, escape(failed or harmless) or "[red]no test[/red]")
    return shown


def main(argv: Sequence[str] | None = None) -> int:
    """Returns the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.mutations", description=__doc__)
    parser.add_argument("words", nargs="?", default="", help="only where the file or reason has it")
    parser.add_argument("--workers", type=int, default=os.cpu_count(), help="(default: all cores)")
    args = parser.parse_args(argv)
    chosen = [one for one in load() if args.words in f"{one.file}: {one.why}"]
    if not chosen:
        parser.error(f"no mechanism has {args.words!r} in its file or its reason")
    console, found = Console(highlight=False), list[tuple[Mechanism, str]]()
    real = [one for one in chosen if not one.harmless]
    console.print(f"{len(real)} mechanisms; first their tests as they are")
    for number in (signal.SIGTERM, signal.SIGHUP):  # they take the copies away as well
        signal.signal(number, signal.default_int_handler)
    try:
        sound(ROOT, chosen, args.workers)
        for one, failed in tried(ROOT, real, args.workers):
            found.append((one, failed))
            how = "noticed" if failed else "[red]missed[/red]"
            how += TIMED_OUT if failed.endswith(TIMED_OUT) else ""
            console.print(f"{len(found)}/{len(real)}  {how}  {one.file}: {one.why}", soft_wrap=True)
    except ValueError as error:
        print(f"standfast: mutations: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        print("standfast: mutations: interrupted; nothing is left behind", file=sys.stderr)
        return 130
    console.print(table([*found, *((one, "") for one in chosen if one.harmless)]))
    missed = sum(not failed for _, failed in found)
    console.print(f"{len(found)} taken away, {missed} missed by every test")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
