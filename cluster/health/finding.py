"""What a check found that is not as it should be."""

from __future__ import annotations

from dataclasses import dataclass

DEPLOY = "make deploy"  # the remedy of many findings


@dataclass(frozen=True)
class Finding:
    """One thing that is not as it should be, for a person.

    `what` says of what, `look` where to look or what to do. `settable` is False where the machine
    cannot be brought to it (a container without the right): neither passed nor failed.
    """

    what: str
    expected: str
    found: str
    look: str
    settable: bool = True

    def __str__(self) -> str:
        return f"{self.what}: expected {self.expected}, found {self.found}; {self.look}"
