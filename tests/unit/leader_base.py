"""A partition's leader, answered from a replica's folder as Kafka would."""

from standfastd.on_disk.segments import batches, segments
from standfastd.salvage import unpack
from tests.unit.log_base import batch


def record(value, key=b"key", number=None, delta=0):
    """A short record in Kafka's form, `delta` offsets into its batch, with a feed's `number`."""

    def field(content):
        return bytes([2 * len(content)]) + content

    own = [b"standfast-feed", b"f", b"standfast-sequence", b"%d" % number] if number else []
    headers = bytes([len(own)]) + b"".join(map(field, own))
    return field(bytes([0, 0, 2 * delta]) + field(key) + field(value) + headers)


def values(content):
    """The values of a batch's records."""
    found = [one.content[1 + one.content[0] // 2 :] for one in unpack.records(content)]
    return [one[1 : 1 + one[0] // 2] for one in found]


def write(folder, base, epoch, *payloads):
    """Append a batch of one record for each payload to the segment that begins at `base`. A
    payload is a value, or the arguments of `record`.
    """
    path = folder / f"{base:020}.log"
    folder.mkdir(parents=True, exist_ok=True)
    offset = max((one.last + 1 for one, _ in log(folder)), default=base)
    with path.open("ab") as file:
        for number, payload in enumerate(payloads):
            fields = payload if isinstance(payload, tuple) else (payload,)
            file.write(batch(offset + number, 1, epoch, record(*fields)))


def log(folder):
    """Each batch of a replica, with its bytes."""
    return [
        (one, path.read_bytes()[one.position : one.position + one.size])
        for path in segments(folder)
        for one in batches(path)
    ]


def payloads(folder):
    return [value for _, content in log(folder) for value in values(content)]


class FolderLeader:
    """Stands for standfastd.salvage.leader.Leader: it leads all in `data`, in `epoch`."""

    def __init__(self, data, epoch):
        self.data, self.epoch = data, epoch

    def close(self): ...

    def epoch_ends(self, epochs):
        return {name: self._end(name, asked) for name, asked in epochs.items()}

    def _end(self, name, asked):
        if asked > self.epoch:
            return -1, -1
        known = [one for one, _ in log(self.data / name) if one.epoch <= asked]
        if asked == self.epoch or not known:
            return asked, known[-1].last + 1 if known else self.start(name)
        return known[-1].epoch, known[-1].last + 1

    def start(self, name):
        return int(segments(self.data / name)[0].stem)

    def require_current(self, name): ...

    def batches(self, name, offset, most=0):
        return (content for one, content in log(self.data / name) if one.last >= offset)

    def append(self, name, content):
        folder = self.data / name
        end = max((one.last + 1 for one, _ in log(folder)), default=self.start(name))
        with segments(folder)[-1].open("ab") as file:
            file.write(batch(end, len(unpack.records(content)), self.epoch, content[61:]))
