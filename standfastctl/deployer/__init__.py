"""`standfastctl deploy`: run deploy.py through pyinfra's API, and show progress and a summary.

pyinfra needs gevent to patch the standard library before anything else is imported, so the deploy
always gets a new Python process: `python -m standfastctl.deployer`.
"""

from __future__ import annotations

import os
import sys
from typing import NoReturn

# -P: the working directory is the user's, and its files must not shadow a module.
PROGRAM = (sys.executable, "-P", "-m", __name__)


def become(yes: bool, verbose: bool, allow: str) -> NoReturn:
    """Replace this process with the deploy."""
    if allow:
        os.environ["ALLOW"] = allow
    os.execv(sys.executable, [*PROGRAM, *["--yes"] * yes, *["--verbose"] * verbose])
