"""`standfast SUBCOMMAND …`: finds the subcommand's module, and imports that one only.

A command that must be done within a fraction of a second (deregister) does not pay for what
the others import.
"""

from __future__ import annotations

import argparse
import importlib
import os
import sys
from typing import TYPE_CHECKING

from standfast.errors import StandfastError

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

# Each module has add_arguments(parser) and run(args) -> exit code.
SUBCOMMANDS = {
    "collect": "standfast.collector.collect.command",
    "run": "standfast.common.program.run",
    "tally": "standfast.collector.audit.tally",
    "audit": "standfast.collector.audit.audit",
    "prove": "standfast.collector.audit.prove",
    "letters": "standfast.collector.audit.letters_command",
    "trace": "standfast.collector.audit.trace",
    "refill": "standfast.collector.audit.refill_command",
    "sink": "standfast.collector.collect.try_sink",
    "try": "standfast.testing.command",
    "feed": "standfast.feed.command",
    "spool": "standfast.feed.spool_command",
    "relay": "standfast.relay.command",
}

SUMMARIES = """\
  feed        send records that must not be lost: CSV, JSON lines, or a generator
  spool       show the records waiting in a feed's spool, or send them
  relay       accept records over HTTP from local applications, and spool them
  collect     store topics in a durable sink, or call a handler, once for each record
  try         call a handler for each row of a file, without a cluster
  run         start a consumer's own program, with its variables
  tally       print what a sink holds, as JSON
  audit       compare a sink with the log, record by record
  prove       audit a sink for ever; each collector starts this by itself
  refill      copy missing records from the log into a sink
  letters     print a collector's waiting dead letters, or dismiss them
  trace       print whether a collector has stored, handled or rejected a record
  sink        test whether a collector's sink accepts records
"""

HELP = """\
usage: standfast SUBCOMMAND …        (standfast SUBCOMMAND --help has details)

{summaries}
exit codes: 0 done, 1 failed, 2 wrong usage or invalid input, 3 records waiting, 130 interrupted"""


def main(
    argv: Sequence[str] | None = None,
    subcommands: Mapping[str, str] = SUBCOMMANDS,
    summaries: str = SUMMARIES,
) -> int:
    """Run one subcommand; every error of the user's is one line on stderr, never a traceback."""
    arguments = list(sys.argv[1:] if argv is None else argv)
    if not arguments or arguments[0] in ("-h", "--help", "help"):
        print(HELP.format(summaries=summaries))
        return 0 if arguments else 2
    if arguments[0] == "--version":
        from standfast import __version__

        print(f"standfast {__version__}")
        return 0
    name = arguments[0]
    if name not in subcommands:
        known = ", ".join(subcommands)
        print(f"standfast: {name}: no such subcommand; there are {known}", file=sys.stderr)
        return 2
    module = importlib.import_module(subcommands[name])
    parser = argparse.ArgumentParser(prog=f"standfast {name}", description=module.__doc__)
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    module.add_arguments(parser)
    try:
        return int(module.run(parser.parse_args(arguments[1:])))
    except StandfastError as error:
        from standfast.supervision import one_line

        print(f"standfast: {one_line(error)}", file=sys.stderr)
        return error.exit_code
    except KeyboardInterrupt:
        print(f"standfast: {name}: interrupted", file=sys.stderr)
        return 130
    except BrokenPipeError:
        # The reader of our output (head, a pager) is gone: there is nobody left to tell.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return 1


if __name__ == "__main__":
    sys.exit(main())
