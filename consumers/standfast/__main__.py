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
    from collections.abc import Sequence

# Each module has add_arguments(parser) and run(args) -> exit code.
SUBCOMMANDS = {
    "collect": "standfast.collector.collect.collector",
    "tally": "standfast.collector.audit.tally",
    "audit": "standfast.collector.audit.audit",
    "refill": "standfast.collector.audit.refill_command",
    "sink": "standfast.collector.collect.try_sink",
    "feed": "standfast.feed.command",
    "spool": "standfast.feed.spool_command",
    "relay": "standfast.relay.command",
    "probe": "standfast.host.probe.probe",
    "canary": "standfast.host.probe.canary",
    "events": "standfast.host.timeline.journals",
    "page": "standfast.host.page.serve",
    "alert": "standfast.host.alert.alert",
    "deregister": "standfast.host.quorum.deregister",
    "guardian": "standfast.host.guardian.guardian",
    "gate": "standfast.host.gate.command",
    "ensemble": "standfast.host.ensemble.command",
    "format": "standfast.host.on_disk.format",
    "copies": "standfast.host.on_disk.copies",
    "salvage": "standfast.host.salvage.command",
    "seed": "standfast.host.on_disk.seed",
    "ask": "standfast.common.servers.ask",
    "topics": "standfast.host.topics.command",
    "wait": "standfast.common.servers.wait",
}

HELP = """\
usage: standfast SUBCOMMAND …        (standfast SUBCOMMAND --help says more)

  feed        send records that must not be lost: CSV, JSON lines, or a generator
  spool       show what waits in a feed's spool, or send it
  relay       take records over HTTP from this machine's applications, and spool them
  collect     read topics into a durable sink, nothing lost and nothing twice
  tally       print what a sink holds, as JSON
  audit       hold a sink against the log, record by record
  refill      bring what a sink lacks from the log into it
  sink        try once whether a collector's sink takes records
  topics      check topics, or create and alter them
  wait        wait until this host's broker or voter is ready
  probe       watch this host's servers, and end one that hangs
  alert       hand this host's alarms on: to a command, or a webhook
  canary      send a record through each broker, and print how long that took
  events      print what happened on this machine, as JSON
  page        serve the cluster's page, on a monitor
  gate        keep a server from starting on a damaged copy
  format      format the disk of a KRaft broker or controller, once
  copies      print how far this broker's copies of partitions go
  salvage     send records again that this host's broker had to discard
  seed        read a broker's copy of KRaft's metadata, or give a controller a snapshot
  ask         print what the cluster's brokers and voters say, as JSON
  ensemble    narrow the quorum to the voters that are left, and end that
  guardian    let the last broker alive take writes alone, and end that again
  deregister  end a dead broker's session, so that the others take over at once

exit codes: 0 done, 1 failed, 2 wrong usage or invalid input, 3 records wait, 130 interrupted"""


def main(argv: Sequence[str] | None = None) -> int:
    """Run one subcommand; every error of the user's is one line on stderr, never a traceback."""
    arguments = list(sys.argv[1:] if argv is None else argv)
    if not arguments or arguments[0] in ("-h", "--help", "help"):
        print(HELP)
        return 0 if arguments else 2
    if arguments[0] == "--version":
        from standfast import __version__

        print(f"standfast {__version__}")
        return 0
    name = arguments[0]
    if name not in SUBCOMMANDS:
        known = ", ".join(SUBCOMMANDS)
        print(f"standfast: {name}: no such subcommand; there are {known}", file=sys.stderr)
        return 2
    module = importlib.import_module(SUBCOMMANDS[name])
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
