"""`fab` in a checkout runs the tasks of `standfastctl`: `fab --list`."""

from invoke import Collection

from standfastctl import commands
from standfastctl.tasks import arguments

namespace = Collection.from_module(commands)
arguments.check(namespace)
