"""`standfast SUBCOMMAND …` on a deployed machine: the library's subcommands, and the daemons'."""

from __future__ import annotations

import sys

from standfast import __main__ as library

SUBCOMMANDS = library.SUBCOMMANDS | {
    "probe": "standfastd.probe.probe",
    "canary": "standfastd.probe.canary",
    "events": "standfastd.timeline.journals",
    "page": "standfastd.page.serve",
    "alert": "standfastd.alert.alert",
    "deregister": "standfastd.quorum.deregister",
    "guardian": "standfastd.guardian.guardian",
    "gate": "standfastd.gate.command",
    "ensemble": "standfastd.ensemble.command",
    "format": "standfastd.on_disk.format",
    "copies": "standfastd.on_disk.copies",
    "read-segments": "standfastd.probe.read_segments",
    "salvage": "standfastd.salvage.command",
    "offsite": "standfastd.offsite.command",
    "seed": "standfastd.on_disk.seed",
    "ask": "standfastd.servers.ask",
    "topics": "standfastd.topics.command",
    "find": "standfastd.topics.find",
    "wait": "standfastd.servers.wait",
}

SUMMARIES = """\
  topics      check topics, or create and alter them
  find        search a topic for a key or a text, and print JSON
  wait        wait until this host's broker or voter is ready
  probe       health-check this host's servers, and kill one that hangs
  alert       deliver this host's alarms to a command or a webhook
  canary      send a record through each broker, and print the latency
  events      print this machine's recent events, as JSON
  page        serve the cluster's status page, on a monitor
  gate        block a server from starting on damaged data
  format      format the disk of a KRaft broker or controller, once
  copies      print the end offsets of this broker's replicas
  read-segments
              check this broker's segments, or another's replica, at a bounded rate
  salvage     resend records that this host's broker had to discard
  offsite     keep the off-site copy, check it, or write this broker's replicas from it
  seed        read a broker's copy of KRaft's metadata, or give a controller a snapshot
  ask         query the cluster's brokers and voters, and print JSON
  ensemble    narrow the quorum to the surviving voters, or restore it
  guardian    lower min ISR for the last live replica, and restore it afterwards
  deregister  end a dead broker's session, so that failover starts at once
"""


def main(argv: list[str] | None = None) -> int:
    """Run one subcommand, and return its exit code."""
    return library.main(argv, SUBCOMMANDS, library.SUMMARIES + SUMMARIES)


if __name__ == "__main__":
    sys.exit(main())
