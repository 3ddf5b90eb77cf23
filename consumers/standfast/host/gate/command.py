"""Keep a server from starting on a damaged copy while that copy could become everybody's.

  standfast gate kafka       before a broker: where a copy is missing, cut short or damaged it waits
                             until others lead that partition; then Kafka refills it. While the
                             clock is not to be believed it does not start
  standfast gate zookeeper   before a voter: damaged data are put aside once the others serve
                             without it; it starts empty, and its leader sends it everything. One
                             that a last stand left out does not start: fab rejoin brings it back
  standfast gate kafka-controller
                             the same before a KRaft controller. An unformatted one does not start

Exit codes: 0 it may start; 1 it must not, and why; systemd tries again for ever.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

from standfast.errors import Failure
from standfast.host.gate import broker, clock, controller, voter
from standfast.host.quorum import connect

if TYPE_CHECKING:
    import argparse


def add_arguments(parser: argparse.ArgumentParser) -> None:
    kinds = parser.add_subparsers(
        dest="kind", required=True, metavar="kafka|zookeeper|kafka-controller"
    )
    kafka = kinds.add_parser("kafka", help="before a broker starts")
    connect.add_voters(kafka)
    kafka.add_argument("--broker-id", required=True, type=int, metavar="N")
    kafka.add_argument("--flush", action="store_true", help="each record is flushed by default")
    whole = "where this file lies every segment is read; it is removed then"
    kafka.add_argument("--whole", type=Path, metavar="FILE", help=whole)
    ran = "off for longer, it asks whether the clock is right (default: 7)"
    kafka.add_argument("--outage", type=float, default=7.0, metavar="DAYS", help=ran)
    zookeeper = kinds.add_parser("zookeeper", help="before a voter starts")
    zookeeper.add_argument("--log", required=True, type=Path, metavar="DIR", help="its dataLogDir")
    zookeeper.add_argument(
        "--others", required=True, metavar="HOST:PORT,…", help="the other voters"
    )
    zookeeper.add_argument("--id", type=int, metavar="N", help="its number (default: as in myid)")
    kraft = kinds.add_parser("kafka-controller", help="before a KRaft controller starts")
    kraft.add_argument("--others", required=True, metavar="ID@HOST:PORT,…", help="the other voters")
    kraft.add_argument("--id", required=True, type=int, metavar="N", help="its node id")
    for one in (kafka, zookeeper, kraft):
        one.add_argument("--data", required=True, type=Path, metavar="DIR")
        put = "where what is damaged is moved to"
        one.add_argument("--aside", required=True, type=Path, metavar="DIR", help=put)
        bound = "bounds each wait, not the reading of the data (default: 60)"
        one.add_argument("--deadline", type=float, default=60.0, metavar="SECONDS", help=bound)


def run(args: argparse.Namespace) -> int:
    """Run the gate. Returns 0 if the server may start, else 1."""
    if args.kind == "zookeeper":
        if args.id is None:  # older unit files pass no --id
            args.id = _written(args.data / "myid")
        return voter.run(args)
    if args.kind == "kafka-controller":
        return controller.run(args)
    return 1 if clock.holds(args) else broker.run(args)


def _written(myid: Path) -> int:
    """Return the voter's number from ZooKeeper's myid file. Raises Failure."""
    try:
        return int(myid.read_text())
    except (OSError, ValueError) as error:
        raise Failure(str(myid), f"does not say which voter this is: {error}") from error
