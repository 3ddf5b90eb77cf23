"""A cluster in memory, with what standfastd.retention.log.Log asks of it."""

from collections import defaultdict
from typing import NamedTuple

from standfast.common.servers import proofs
from standfast.common.servers.group_offsets import Commit
from standfastd.offsite.brokers import Partition
from standfastd.retention.retention import Retention
from standfastd.servers.reassignments import Disk
from standfastd.servers.retention import AGES_GROUP, HOLD

NAME, PLACE = "trades-0", ("trades", 0)
HOSTS = {"kafka1": 1, "kafka2": 2, "kafka3": 3}
RETENTION, TURN = 600, 30
RECORD_BYTES, FREE_BYTES = 1000, 10**9


class Record(NamedTuple):
    written: float
    epoch: int


class World:
    """One partition. `now` is the true time, and `uptime` that part of it in which Kafka ran.
    `skew` is what the wall clocks are off by. `hidden` groups are left out of the next listing.
    """

    def __init__(self):
        self.now = self.uptime = self.skew = 0.0
        self.records, self.start, self.epoch, self.topic_id = [], 0, 0, "first"
        self.groups = defaultdict(dict)
        self.dead, self.hidden, self.markers = set(), set(), set()
        self.limit, self.on_delete = HOLD + RETENTION * 1000, lambda cut: None

    def host(self, policy, booted=0.0):
        return Retention(policy, self, HOSTS, lambda: self.now - booted, self.wall)

    def wall(self):
        return 1.8e9 + self.now + self.skew

    def write(self, count):
        self.records += [Record(self.uptime, self.epoch)] * count

    def wait(self, seconds):
        self.now, self.uptime = self.now + seconds, self.uptime + seconds

    def run(self, host, seconds, each=lambda: None):
        for _ in range(seconds // TURN):
            self.wait(TURN)
            each()
            report = host.turn(3 * TURN)
        return report

    def read(self, group, offset):
        self.groups[group][PLACE] = Commit(offset)

    def prove(self, group, offset, **found):
        proof = proofs.Proof(offset, self.topic_id, int(self.wall()), **found)
        self.groups[group + proofs.SUFFIX][PLACE] = proofs.as_commit(proof)

    # --- as a Log ---

    @property
    def partitions(self):
        return {NAME: Partition(self.topic_id, 1, self.epoch, (1, 2, 3))}

    def look(self, _):
        return None

    def live(self):
        return {n: name for name, n in HOSTS.items() if name not in self.dead}

    def settings(self):
        return {"trades": {"retention.ms": str(self.limit), "cleanup.policy": "delete"}}

    def offsets(self, names, first=False):
        return dict.fromkeys(names, self.start if first else len(self.records))

    def first_timestamps(self, names):
        return {name: int(self.records[self.start].written * 1000) for name in names}

    def epoch_ends(self, epochs):
        return {n: (e, sum(r.epoch <= e for r in self.records)) for n, e in epochs.items()}

    def without_records(self, spans):
        return {n for n, span in spans.items() if set(range(*span)) <= self.markers}

    def delete(self, starts):
        for cut in starts.values():
            self.on_delete(cut)
            self.start = cut
        return starts

    def disks(self):
        used = RECORD_BYTES * (len(self.records) - self.start)
        return [Disk(FREE_BYTES + used, FREE_BYTES, {PLACE: used})]

    def all_commits(self):
        hidden, self.hidden = {AGES_GROUP, *self.hidden}, set()
        return {name: its for name, its in self.groups.items() if name not in hidden and its}

    def commits(self, group):
        return dict(self.groups[group])

    def commit(self, group, commits):
        self.groups[group] |= commits
