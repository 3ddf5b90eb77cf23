"""The finding: a fault that a health check reports."""

from __future__ import annotations

from dataclasses import dataclass

DEPLOY = "standfastctl deploy"  # the remedy of many findings


@dataclass(frozen=True)
class Finding:
    """One fault, described for a person.

    `what` names the faulty thing; `look` says where to look or what to do. `settable` is False if
    the machine cannot fix it (an unprivileged container): the check neither passes nor fails.
    """

    what: str
    expected: str
    found: str
    look: str
    settable: bool = True

    def __str__(self) -> str:
        return f"{self.what}: expected {self.expected}, found {self.found}; {self.look}"
