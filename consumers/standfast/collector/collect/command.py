"""Store topics in a durable sink, without loss or duplicates, or call a handler for each record."""

from __future__ import annotations

import gc
from pathlib import Path
from typing import TYPE_CHECKING

from standfast import textfile
from standfast.collector.collect import strangers
from standfast.collector.collect.collector import Collector
from standfast.collector.collect.config import Config, load
from standfast.collector.collect.handling import HandlingCollector
from standfast.collector.collect.loading import load_handler
from standfast.collector.collect.takeover import Takeover
from standfast.common.program.hold import Hold
from standfast.common.servers import dead_hosts
from standfast.errors import UserError
from standfast.supervision import Starts, Stop, Watchdog, say

if TYPE_CHECKING:
    import argparse


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast collect`."""
    parser.add_argument("config", type=Path, metavar="collector.toml")


def run(args: argparse.Namespace) -> int:
    """Collect until SIGTERM."""
    config = load(args.config)
    if not config.state.is_dir():
        raise UserError(str(config.state), "is not a directory; the state is kept there")
    config.bootstrap.sort(key=dead_hosts.read().__contains__)  # the brokers are asked in turn
    hold = Hold(config.name, config.bootstrap, args.config.parent)
    handler = load_handler(config)  # also on hold, so that a roll sees whether it loads
    hold.wait()
    stop, watchdog = Stop().install(), Watchdog()
    hold.watch(stop)
    starts = Starts(config.state / "starts.json")
    crashes = starts.begin()
    session = int(config.consumer.get("session.timeout.ms", "45000")) / 1000
    if crashes >= Starts.LIMIT:
        say(
            f"{crashes} starts without progress: staying away for {2 * session:.0f} s, "
            "so that the others take these partitions",
            priority=3,
        )
        stop.wait(2 * session, watchdog, "staying away after a crash loop")
    leave_for_other_topics(config, stop, watchdog, 2 * session)
    if not stop:
        strangers.watch(config.bootstrap, config.group, config.name)
        collector: Collector
        if handler:
            stop.not_in_children()
            gc.freeze()  # its garbage is collected as usual, without a search through the modules
            collector = HandlingCollector(config, stop, watchdog, starts, handler)
        else:
            gc.set_threshold(100_000)  # or Python searches each batch for cycles, dozens of times
            collector = Collector(config, stop, watchdog, starts)
        collector.auditor.start(args.config.absolute())
        with Takeover(config).watching():
            collector.run()
    if stop.failed:
        return 1
    starts.progress()  # stopped because it was asked to
    return 0


def leave_for_other_topics(config: Config, stop: Stop, watchdog: Watchdog, seconds: float) -> None:
    """Stay away for `seconds` where the last start had other topics. A static member that is back
    within its session gets its old partitions again, whatever it asks for now.
    """
    noted, topics = config.state / "topics", " ".join(sorted(config.topics))
    try:
        before = noted.read_text(errors="replace") if noted.exists() else None
        if before not in (None, topics):
            say(f"other topics: staying away for {seconds:.0f} s, so that the group shares anew")
            stop.wait(seconds, watchdog, "staying away for other topics")
        if before != topics and not stop:
            textfile.write(noted, topics)
    except OSError as error:  # a full disk must not stop a collector whose sink is remote
        say(f"{noted}: {error.strerror}", priority=4)
