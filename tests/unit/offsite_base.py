"""A model of brokers with transactional producers, real shippers on it, and a restore from them."""

import random
import struct
from collections import defaultdict
from itertools import count
from pathlib import Path
from types import SimpleNamespace

import pyrage

from standfast.supervision import Watchdog
from standfastd.offsite import shipper
from standfastd.offsite.brokers import TRANSACTIONS, Glance, Partition
from standfastd.offsite.check import check
from standfastd.offsite.keys import Key, encrypted
from standfastd.offsite.reader import Copy
from standfastd.offsite.unpack import Job, Unpacking
from standfastd.on_disk import batches, segments
from standfastd.quorum.interface import Sight, Topic

IDENTITY = pyrage.x25519.Identity.generate()
KEY, RECIPIENT = Key(str(IDENTITY), "key"), str(IDENTITY.to_public())
COORDINATORS = [f"{TRANSACTIONS}-{n}" for n in range(2)]


class Log:
    def __init__(self):
        self.batches, self.start, self.end, self.epoch = [], 0, 0, 0
        self.open = {}  # by producer, the first offset of its transaction

    def append(self, payload, producer=-1, records=2):
        kind = batches.TRANSACTIONAL if producer >= 0 else 0
        body = batches.BODY.pack(kind, records - 1, 1, 1, producer, 0, 0, records) + payload
        if producer >= 0:
            self.open.setdefault(producer, self.end)
        self._add(batches._sealed(self.end, self.epoch, body), records)

    def mark(self, producer, commit):
        self.open.pop(producer, None)
        self._add(batches.marker(self.end, self.epoch, (producer, 0), commit, 1), 1)

    def _add(self, batch, records):
        self.batches.append((self.end, self.end + records, self.epoch, batch))
        self.end += records

    def truncate(self, offset):
        """An unclean election."""
        self.batches = [one for one in self.batches if one[1] <= offset]
        self.end, self.epoch = offset, self.epoch + 1

    def held(self):
        return [batch for _, end, _, batch in self.batches if end > self.start]


class World:
    """The quorum and the brokers. Between any two readings the producers may take steps."""

    def __init__(self, seed=0, producers=0, pace=0.0):
        self.random, self.pace, self.numbers = random.Random(seed), pace, count()
        self.logs, self.ids, self.settings, self.offline = {}, {}, {}, set()
        self.cluster, self.partitions = "c" * 22, {}
        self.written = dict.fromkeys(COORDINATORS if producers else (), 0)
        self.states, self.outcomes, self.parts = {}, {}, defaultdict(int)
        self.create("trades", 3)
        self.producers = [self._producer(number) for number in range(producers)]

    def create(self, topic, partitions, **settings):
        self.ids[topic] = f"{next(self.numbers):022}"
        self.settings[topic] = {key.replace("_", "."): of for key, of in settings.items()}
        self.logs |= {f"{topic}-{n}": Log() for n in range(partitions)}

    def fill(self, batches=3, size=20):
        for log in self.logs.values():
            for _ in range(batches):
                log.append(self.random.randbytes(size))

    def _producer(self, me):
        def state(name):
            self.written[COORDINATORS[me % 2]] += 1
            self.states[me] = name

        while True:
            name, commit = b"t%d" % next(self.numbers), self.random.random() < 0.8
            chosen = self.random.sample(sorted(self.logs), self.random.randint(1, 3))
            for partition in chosen:
                yield state("Ongoing")
                self.parts[name] += 1
                yield self.logs[partition].append(name, me)
            yield state("PrepareCommit" if commit else "PrepareAbort")
            self.outcomes[name] = commit
            for partition in chosen:
                yield self.logs[partition].mark(me, commit)
            yield state("Complete")

    def _read(self, value):
        while self.producers and self.random.random() < self.pace:
            next(self.random.choice(self.producers))
        return value()

    # --- as the quorum ---

    def prove(self, copied):
        self.proofs = copied

    def whole(self, seen):
        names = {**self.settings, **({TRANSACTIONS: {}} if self.written else {})}
        return Sight(seen.registered, topics={n: Topic(own, [], []) for n, own in names.items()})

    # --- as the brokers ---

    def look(self, _):
        self.partitions = {
            name: Partition(self.ids[name.rpartition("-")[0]], 1, log.epoch, (1,))
            for name, log in self.logs.items()
        } | {name: Partition("t" * 22, 1, 0, (1,)) for name in self.written}

    def offsets(self, names, first=False, stable=False):
        def one(log):
            return log.start if first else min([log.end, *(log.open.values() if stable else ())])

        names = sorted(set(names) - self.offline)
        return {name: self._read(lambda name=name: one(self.logs[name])) for name in names}

    def glance(self, coordinators, names):
        def written():
            return {name: self._read(lambda n=name: self.written[n]) for name in coordinators}

        before, ends = written(), self.offsets(names)
        states = {me: self._read(lambda me=me: self.states[me]) for me in list(self.states)}
        listed = {me: (COORDINATORS[me % 2], of == "PrepareCommit") for me, of in states.items()}
        return Glance(before, ends, listed, written())

    def epoch_ends(self, epochs):
        def one(log, asked):
            later = [base for base, _, epoch, _ in log.batches if epoch > asked]
            return asked, min(later, default=log.end)

        return {name: one(self.logs[name], epoch) for name, epoch in epochs.items()}

    def fetch(self, offsets):
        def one(log, offset):
            found = [batch for _, end, _, batch in log.batches if end > offset]
            return b"".join(found[:2]) + b"".join(found[2:3])[:-3], log.end

        return {n: one(self.logs[n], at) for n, at in offsets.items() if n not in self.offline}


def shipper_on(world, folder, host="kafka1", url=""):
    """A shipper with the folder's `store`. Its rounds have a minute for their bases."""
    project = folder / "project"
    if not project.exists():
        (folder / "store").mkdir(exist_ok=True)
        project.write_bytes(b"digest 1.0\n" + encrypted(b"project", [RECIPIENT]))
    config = shipper.Config(
        host, int(host[-1]), {1: "", 2: ""}, url or str(folder / "store"), (RECIPIENT,), 30,
        project, folder, "key", "secret", zookeeper=("127.0.0.1:1",), every=80.0,
    )  # fmt: skip
    one = shipper.Shipper(config, Watchdog())
    one.brokers = one.rounds._brokers = world
    one.rounds._quorum = SimpleNamespace(look=lambda: Sight(frozenset({1})), whole=world.whole)
    return one


def review(one):
    """Let a shipper review its store now, and take the two turns that a new base needs."""
    one.review.thread.join(60)
    one.review.due = 0
    one.turn()
    one.review.thread.join(60)
    one.turn()
    one.turn()


def restored(store, data: Path, until=None, discard=False, progress=lambda _: None, resume=0):
    """Check the copy and unpack it. Returns the report, the result and the state."""
    copy = Copy(store, "store", until)
    report, state = check(copy, key=KEY), copy.last.state
    job = Job(
        report.first, copy.last.number, copy.last.digest, dict.fromkeys(state.logs, resume), discard
    )
    data.mkdir(exist_ok=True)
    unpacking = Unpacking(Copy(store, "store", number=job.number), job, data)
    return report, unpacking.run(KEY, progress), state


def on_disk(folder: Path, empty=False):
    """A replica's batches, after the start gate's check of each."""
    found = []
    for path in segments.segments(folder):
        content = path.read_bytes()
        found += [content[b.position : b.position + b.size] for b in segments.batches(path)]
    return [batch for batch in found if empty or len(batch) > segments.LEAST]


def visible(batches_):
    """The transactions' payloads that read_committed shows, and the producers that are open."""
    shown, held = [], defaultdict(list)
    for batch in batches_:
        kind, (producer,) = batch[22], struct.unpack_from(">q", batch, 43)
        if kind & batches.CONTROL:
            shown += held.pop(producer, []) * batch[segments.LEAST + 8]
        elif kind & batches.TRANSACTIONAL:
            held[producer].append(batch[segments.LEAST :])
        elif batch[segments.LEAST :].startswith(b"t"):  # committed, and its marker was lost
            shown.append(batch[segments.LEAST :])
    return shown, set(held)
