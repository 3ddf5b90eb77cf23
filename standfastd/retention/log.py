"""What retention asks the brokers. A partition is named "trades-0"."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress

from standfast.common.formats import place_of, topic_of
from standfast.common.kraft.schemas import DESCRIBE_CONFIGS
from standfast.common.protocol import requests
from standfast.common.protocol.answer import parsed
from standfast.common.protocol.flexible import (
    INT16,
    INT32,
    INT64,
    Structure,
    Values,
)
from standfast.common.protocol.responses import by_topic
from standfast.common.servers import group_offsets
from standfast.common.servers.group_offsets import Commits
from standfastd.offsite.brokers import Brokers, Offsets, answered
from standfastd.on_disk.batches import CONTROL, batches
from standfastd.on_disk.segments import LEAST
from standfastd.salvage.leader import OFFSETS
from standfastd.servers import reassignments
from standfastd.servers.retention import AGES_GROUP

ANSWER_SECONDS = 10.0
SETTINGS = ("retention.ms", "cleanup.policy")
OF_TOPIC = 1  # the source of a setting that the topic has itself
DELETED: Structure = {
    "throttle": INT32, "topics": by_topic({"partition": INT32, "start": INT64, "error": INT16}),
}  # fmt: skip


class Log(Brokers):
    """As for Brokers, what a leader does not answer is left out of a result."""

    def settings(self) -> dict[str, dict[str, str]]:
        """Return each topic's effective SETTINGS; "own" is there if it has its own retention. Each
        leader speaks for its topics, and of two answers the longer retention counts.
        """

        def request(names: list[str]) -> requests.Request:
            return requests.describe_topic_configs({topic_of(name) for name in names}, SETTINGS)

        found: dict[str, dict[str, str]] = {}
        for (answer,) in self._ask(self._by_leader(self.partitions, request)).values():
            for topic in parsed(answer, DESCRIBE_CONFIGS)["resources"]:
                its = {one["name"]: one["value"] for one in topic["settings"]}
                sources = {one["name"]: one["source"] for one in topic["settings"]}
                its |= {"own": "true"} if sources.get("retention.ms") == OF_TOPIC else {}
                if not topic["error"]:
                    both = its, found.get(topic["name"], its)
                    found[topic["name"]] = max(both, key=lambda of: int(of["retention.ms"]) % 2**64)
        return found

    def offsets_at(self, names: Collection[str], unix_ms: int) -> Offsets:
        """Return the first offset with a timestamp from then on; -1 where there is none."""
        return {name: of["offset"] for name, of in self._from_time(names, unix_ms).items()}

    def first_timestamps(self, names: Collection[str]) -> dict[str, int]:
        """Return the timestamp (Unix ms) of each first record; -1 where the leader finds none."""
        return {name: of["timestamp"] for name, of in self._from_time(names, 0).items()}

    def _from_time(self, names: Collection[str], unix_ms: int) -> dict[str, Values]:
        def request(its: list[str]) -> requests.Request:
            return requests.offsets_for_time([place_of(name) for name in its], unix_ms)

        return answered(self._ask(self._by_leader(names, request), ANSWER_SECONDS), OFFSETS)

    def without_records(self, spans: Mapping[str, tuple[int, int]]) -> set[str]:
        """Return the partitions whose span has only transaction markers and empty batches, past
        which a reader need not commit.
        """
        found = set()
        for name, (content, _) in self.fetch({n: span[0] for n, span in spans.items()}).items():
            with suppress(OSError):
                there = [batch for batch in batches(content) if batch.base < spans[name][1]]
                empty = all(
                    one.attributes & CONTROL or one.after - one.at == LEAST for one in there
                )
                if there and empty and there[-1].end >= spans[name][1]:
                    found.add(name)
        return found

    def delete(self, starts: Offsets) -> Offsets:
        """Move the start of these partitions, and return where they start then."""

        def request(names: list[str]) -> requests.Request:
            return requests.delete_records({place_of(n): starts[n] for n in names}, ANSWER_SECONDS)

        found = answered(self._ask(self._by_leader(starts, request), ANSWER_SECONDS + 2), DELETED)
        return {name: of["start"] for name, of in found.items()}

    def disks(self) -> list[reassignments.Disk]:
        """Return the disks of the live brokers. Raises OSError."""
        return [reassignments.disk(at) for at in self.live().values()]

    def all_commits(self) -> dict[str, Commits]:
        """Return the commits of every group that may hold records. Raises OSError."""
        return group_offsets.of_all_groups([*self.live().values()], ANSWER_SECONDS, [AGES_GROUP])

    def commits(self, group: str) -> Commits:
        """Needs no `look`. Raises OSError."""
        return group_offsets.of_group(
            group, [*{**self.live(), **self._addresses}.values()], ANSWER_SECONDS
        )

    def commit(self, group: str, commits: Commits) -> None:
        """Raises OSError."""
        group_offsets.commit(group, commits, [*self.live().values()], ANSWER_SECONDS)
