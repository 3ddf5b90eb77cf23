"""A partition's leader, answered from a replica's folder as Kafka would."""

from standfast.host.on_disk.segments import batches, segments
from tests.unit.log_base import batch


def write(folder, base, epoch, *payloads):
    """Append a batch of one record for each payload to the segment that begins at `base`."""
    path = folder / f"{base:020}.log"
    folder.mkdir(parents=True, exist_ok=True)
    offset = max((one.last + 1 for one, _ in log(folder)), default=base)
    with path.open("ab") as file:
        for number, payload in enumerate(payloads):
            file.write(batch(offset + number, 1, epoch, payload))


def log(folder):
    """Each batch of a replica, with its bytes."""
    return [
        (one, path.read_bytes()[one.position : one.position + one.size])
        for path in segments(folder)
        for one in batches(path)
    ]


def payloads(folder):
    return [content[61:] for _, content in log(folder)]


class FolderLeader:
    """Stands for standfast.host.salvage.leader.Leader: it leads all in `data`, in `epoch`."""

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

    def batches(self, name, offset, most=0):
        return (content for one, content in log(self.data / name) if one.last >= offset)

    def append(self, name, content):
        folder = self.data / name
        write(folder, int(segments(folder)[-1].stem), self.epoch, content[61:])
