"""Standfast on the control node: the command `standfastctl`, and all that it runs."""

import sys

from standfastctl.paths import HOME

__version__ = "2.0.0"

# The control node runs the same `standfast` that it deploys, whichever other one is installed.
if str(HOME / "consumers") not in sys.path:
    sys.path.insert(0, str(HOME / "consumers"))
