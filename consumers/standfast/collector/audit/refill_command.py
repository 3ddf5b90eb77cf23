"""Copy records from the log into a sink: the offsets given as JSON, or the sink's dead letters.

    standfast refill collector.toml --offsets '{"trades": {"0": [[17, 17], [2000, 2999]]}}'
    standfast refill collector.toml --dead-letters

Each batch is one transaction, and records already in the sink are skipped: a second run resumes.
Prints {"stored", "seen", "gone": offsets no longer in the log, "unfit": rejected by the sink},
and with --dead-letters "left": how many remain.
"""

from __future__ import annotations

import argparse
import json
from pathlib import Path

from standfast.collector.audit import revive
from standfast.collector.audit.refill import Wanted, refill
from standfast.collector.collect.config import Config, load
from standfast.common.servers.leaders import require_agreement
from standfast.errors import UserError
from standfast.ranges import Ranges


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast refill`."""
    parser.add_argument("config", type=Path, metavar="collector.toml")
    what = parser.add_mutually_exclusive_group(required=True)
    offsets = "by topic and partition, [first, last] each"
    what.add_argument("--offsets", metavar="JSON", help=offsets)
    what.add_argument(
        "--dead-letters", action="store_true", help="retry the records that the sink rejected"
    )
    conflicts = "if the sink has other content at one of the offsets, keep both records"
    parser.add_argument("--conflicts", action="store_true", help=conflicts)
    parser.add_argument("--topic", default="", help="only this topic's dead letters")
    rate = "limit, in records per second (default: none)"
    parser.add_argument("--rate", type=float, default=0.0, help=rate)


def run(args: argparse.Namespace) -> int:
    """Refill, and say what became of it."""
    config = load(args.config)
    require_agreement(config.bootstrap, [*config.topics, config.dead_letter])
    told: dict[str, object] = {}
    if args.dead_letters:
        done = revive.revive(config, args.topic, args.rate)
        told["left"] = sum(map(len, revive.letters(config, args.topic).values()))
    else:
        done = refill(config, read(args.offsets, config), args.rate, args.conflicts)
    told["gone"] = {place: offsets.pairs() for place, offsets in done.gone.items()}
    told["unfit"] = {place: gather.ranges().pairs() for place, gather in done.unfit.items()}
    print(json.dumps({"stored": done.stored, "seen": done.seen, **told}))
    return 0


def read(text: str, config: Config) -> Wanted:
    """Parse --offsets. Raises UserError for bad JSON, or a topic that `config` does not read."""
    try:
        content = json.loads(text)
        found = {
            str(topic): {
                int(number): Ranges((int(first), int(last)) for first, last in pairs)
                for number, pairs in partitions.items()
            }
            for topic, partitions in content.items()
        }
    except (ValueError, TypeError, AttributeError) as error:
        raise UserError("--offsets", f"is no list of offsets: {error}") from error
    if unknown := set(found) - set(config.topics):
        topics = ", ".join(config.topics)
        raise UserError(min(unknown), f"{config.name} does not read it; it reads {topics}")
    return found
