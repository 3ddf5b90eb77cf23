"""Merge what is the same on several hosts, so that a plan says it once."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace


@dataclass(frozen=True)
class Told:
    """A row of a plan that applies to `hosts`."""

    hosts: tuple[str, ...]


def folded[T: Told](rows: Iterable[T]) -> list[T]:
    """Merge the rows that differ only in their hosts into one, with all these hosts in order."""
    hosts: dict[T, list[str]] = {}
    for row in rows:
        hosts.setdefault(replace(row, hosts=()), []).extend(row.hosts)
    return [replace(row, hosts=tuple(of)) for row, of in hosts.items()]
