"""`fab` in a checkout runs the commands of `standfastctl`: `fab --list`."""

from fabric.main import program
from invoke import Collection, ParseError

from standfastctl import commands
from standfastctl.cli import arguments, usage
from standfastctl.errors import die

namespace = Collection.from_module(commands)
if hasattr(program, "core"):  # it is `fab` that loads this file
    try:
        if topic := arguments.fab_help_topic(program):
            print(usage.of_command(topic))
            raise SystemExit
        arguments.check_fab(program)
    except ParseError as error:
        die(str(error), code=2)
