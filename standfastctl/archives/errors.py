"""The one kind of error that a person can cause or cure."""

from __future__ import annotations

from standfastctl.errors import StandfastError


class BuildError(StandfastError):
    """Something a person has to act on.

    `place` names the file, jar or tool; `what` says what is wrong, and what to do.
    """
