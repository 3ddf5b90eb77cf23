"""`standfastctl deploy`: run deploy.py through pyinfra's API, and show progress and a summary.

pyinfra needs gevent to patch the standard library before anything else is imported, so the deploy
always gets a new Python process: `python -m standfastctl.deployer`.
"""

from __future__ import annotations

import os
import sys
import time
from dataclasses import replace
from typing import NoReturn

from standfastctl import resume
from standfastctl.request import Request, names, sent

# -P: the working directory is the user's, and its files must not shadow a module.
PROGRAM = (sys.executable, "-P", "-m", __name__)


def become(yes: bool, verbose: bool, allow: str, dry: bool) -> NoReturn:
    """Replace this process with the deploy. `allow` takes the place of ALLOW."""
    asked = Request(yes=yes, verbose=verbose, dry=dry, command=resume.command())
    with sent(replace(asked, allow=names(allow) or asked.allow)) as descriptor:
        os.execv(sys.executable, [*PROGRAM, "--request", str(descriptor)])


def end_with(parent: int) -> None:
    """End when the command that holds the lock does: two deploys at once would collide."""
    while os.getppid() == parent:
        time.sleep(0.1)
    os._exit(1)
