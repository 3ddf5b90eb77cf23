"""The command `standfastctl`."""

from __future__ import annotations

from fabric import Config, Executor
from fabric.main import Fab
from invoke import Collection

from standfastctl import __version__, commands


def main() -> None:
    """Run the command line, and exit."""
    tasks = Collection.from_module(commands)
    Fab(__version__, tasks, "standfastctl", executor_class=Executor, config_class=Config).run()
