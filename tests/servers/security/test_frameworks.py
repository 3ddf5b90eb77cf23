"""The recipes for FastStream and Quix Streams lose nothing, with a script's own rights."""

import subprocess
from contextlib import closing, contextmanager
from dataclasses import replace

import pytest
from confluent_kafka import TopicPartition

from standfast import clients
from standfastctl.cluster.files.layout import IDENTITIES
from standfastctl.cluster.files.render import file_sets
from standfastctl.cluster.model import Script
from standfastctl.cluster.security import identities
from standfastctl.connect import authority
from standfastctl.demo.wait import wait_until
from tests.servers import frameworks
from tests.servers.security.conftest import PATIENCE, QUICK, converge, serve
from tests.unit.verify_base import ARTIFACTS

pytestmark = pytest.mark.drill


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    """A broker that no other file shares: its log gets damaged."""
    yield from serve(tmp_path_factory.mktemp("frameworks"), QUICK, number=7)


class Recipe:
    """A recipe that is deployed as the consumer `name`, from NAME.in to NAME.out."""

    def __init__(self, cluster, name, folder):
        self.name, self.folder, self.sent = name, folder, []
        self.source, self.target = f"{name}.in", f"{name}.out"
        script = Script(name, ("python3",), (self.source,), writes=(self.target,))
        self.cluster = replace(cluster, consumers={name: script})
        self.bootstrap = cluster.bootstrap.split(",")
        self.deploy(largest=500_000)
        (self.host,) = cluster.hosts.values()
        identity = identities.application(self.cluster, name)
        authority.write(folder / name, authority.of(cluster).files(identity))
        sets = file_sets(self.cluster, self.host, ARTIFACTS)
        files = next(one.files for one in sets if one.service == name)
        self.environment = {
            "PYTHONPATH": frameworks.pythonpath(name, folder / "libraries"),
            "HOME": folder / "read-only",
            "STANDFAST_BOOTSTRAP": cluster.bootstrap,
            "STANDFAST_TOPICS": self.source,
            "STANDFAST_NAME": name,
            "STANDFAST_INSTANCE": self.host.name,
            "STANDFAST_STATE": folder / "state",
        }
        for kind in ("consumer", "producer"):
            path = self.environment[f"STANDFAST_{kind.upper()}"] = folder / f"{kind}.properties"
            path.write_text(files[path.name].replace(IDENTITIES, str(folder)))
        (folder / "read-only").mkdir()

    def deploy(self, largest):
        like, limit = self.cluster.topics["trades"], {"max.message.bytes": str(largest)}
        source = replace(like, name=self.source)
        target = replace(like, name=self.target, settings=limit)
        topics = {**self.cluster.topics, self.source: source, self.target: target}
        self.cluster = replace(self.cluster, topics=topics)
        converge(self.cluster, self.folder)

    def send(self, values):
        producer = clients.producer(clients.default_settings("producer"), self.bootstrap)
        for value in values:
            self.sent.append((key := b"%d" % len(self.sent), value))
            producer.produce(self.source, value, key)
        assert producer.flush(PATIENCE) == 0

    @contextmanager
    def running(self):
        """Run it, and end it with SIGKILL."""
        program = frameworks.RECIPES / self.name / "forward.py"
        command = [frameworks.PYTHON, "-S", program, self.target]
        with subprocess.Popen(command, env=self.environment, cwd=self.environment["HOME"]) as one:
            try:
                yield one
            finally:
                one.kill()

    def committed(self):
        with closing(clients.reader(self.name, self.bootstrap)) as group:
            return group.committed([TopicPartition(self.source, 0)], PATIENCE)[0].offset

    def run_to_the_end(self):
        """It forwards all that was sent, and obeys SIGTERM."""
        with self.running() as process:
            wait_until(lambda: process.poll() or self.committed() == len(self.sent), PATIENCE, "it")
            process.terminate()
            assert process.wait(PATIENCE) == 0
        with closing(clients.reader("nobody", self.bootstrap)) as reader:
            reader.assign([place := TopicPartition(self.target, 0, 0)])
            found = reader.consume(reader.get_watermark_offsets(place, PATIENCE)[1], PATIENCE)
        assert set(self.sent) == {(record.key(), record.value()) for record in found}

    def fails_at(self, offset):
        with self.running() as process:
            wait_until(lambda: process.poll() or self.committed() > offset, PATIENCE, "a failure")
            assert self.committed() <= offset


@pytest.mark.parametrize("name", ["faststream", "quixstreams"])
def test_no_record_is_skipped_after_a_failure_a_damaged_batch_or_a_kill(own, name, tmp_path, capfd):
    servers, cluster = own
    recipe, later = Recipe(cluster, name, tmp_path), [b"a trade"] * 1000  # more than a batch
    recipe.send([b'{"price": 1.10}', b"\xff", b"", None])  # before its first start
    recipe.run_to_the_end()

    offset = len(recipe.sent)
    recipe.send([b"x" * 600_000, *later])
    recipe.fails_at(offset)
    assert "Message size too large" in capfd.readouterr().err
    recipe.deploy(largest=2_000_000)
    recipe.run_to_the_end()

    offset = len(recipe.sent)
    recipe.send([b"intact"])
    recipe.send(later)
    (segment,) = servers.data(recipe.host.name).glob(f"{recipe.source}-0/*.log")
    position = segment.read_bytes().index(b"intact")
    with segment.open("r+b", buffering=0) as log:
        log.seek(position)
        log.write(b"broken")
        recipe.fails_at(offset)
        log.seek(position)
        log.write(b"intact")
    assert "CRC32C" in capfd.readouterr().err

    recipe.send(later * 30)
    with recipe.running():
        wait_until(lambda: recipe.committed() > offset, PATIENCE, "a commit", every=0.05)
    recipe.send([b"last"])  # with nothing left to do, SIGTERM would come before its handler
    recipe.run_to_the_end()
    assert not list((tmp_path / "read-only").iterdir())
