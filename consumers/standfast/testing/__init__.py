"""Try a handler without a cluster: `Trial` in a test, or `standfast try` on a file."""

from standfast.testing.trial import Trial

__all__ = ["Trial"]
