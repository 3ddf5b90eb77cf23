"""Skips a test for a program that this machine lacks. With CI=true conftest.py fails it then."""

import os
import shutil

import pytest


def path():
    """The PATH with the folders that only root has in it."""
    return f"{os.environ['PATH']}:/usr/sbin:/sbin"


def programs(**packages):
    """The test runs these programs; each has its Debian package as its value."""
    __tracebackhide__ = True
    if missing := [name for name in packages if not shutil.which(name, path=path())]:
        install = " ".join(packages[name] for name in missing)
        pytest.skip(f"needs {', '.join(missing)}: sudo apt-get install {install}")
