"""What a test needs of this machine. Without it the test is skipped; with CI=true it fails."""

import os
import shutil

import pytest


def lacking(reason):
    """End the test. `reason` says what to install or do."""
    __tracebackhide__ = True
    if os.environ.get("CI") == "true":
        pytest.fail(f"with CI=true no test is skipped: {reason}", pytrace=False)
    pytest.skip(reason)


def path():
    """The PATH with the folders that only root has in it."""
    return f"{os.environ['PATH']}:/usr/sbin:/sbin"


def programs(**packages):
    """The test runs these programs; each has its Debian package as its value."""
    __tracebackhide__ = True
    if missing := [name for name in packages if not shutil.which(name, path=path())]:
        install = " ".join(packages[name] for name in missing)
        lacking(f"needs {', '.join(missing)}: sudo apt-get install {install}")
