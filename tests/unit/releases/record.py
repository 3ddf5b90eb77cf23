"""Record a release for test_releases.py: `.venv/bin/python tests/unit/releases/record.py COMMIT`.

Writes the folder COMMIT: the release's commands and names (surface.txt), its inventories, its
example programs and files that its own code wrote. The keys in there are made for the
occasion, and nothing trusts them. No test looks at their certificates' dates.
"""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import fields
from importlib import import_module
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROWS = 'symbol,note\nA,first\nB,"two\nlines"\nC,third\n'
TREE = {"/cluster/id": {"version": "1", "id": "xyz"}, "/config": "a text"}


def record(commit):
    """Unpack the commit, and run `write` there with the commit's modules alone."""
    with tempfile.TemporaryDirectory() as root:
        tar = subprocess.run(
            ["git", "archive", commit], cwd=HERE.parents[2], stdout=subprocess.PIPE, check=True
        )
        subprocess.run(["tar", "-x"], input=tar.stdout, cwd=root, check=True)
        libraries = [path for path in sys.path if path.endswith("site-packages")]
        path = os.pathsep.join([root, f"{root}/consumers", *libraries])
        subprocess.run(
            [sys.executable, "-S", __file__, commit, "--here"],  # -S: no .pth file of this checkout
            cwd=root, env={**os.environ, "PYTHONPATH": path}, check=True, timeout=300,
        )  # fmt: skip


def write(commit):
    from surface import surface

    root, kept = Path.cwd(), Path("kept")
    kept.mkdir()
    to = HERE / commit
    shutil.rmtree(to, ignore_errors=True)
    to.mkdir()
    (to / "surface.txt").write_text("".join(f"{line}\n" for line in surface(root)))
    examples = re.findall(r"```python\n(.*?)```", Path("README.md").read_text(), re.DOTALL)
    (kept / "producer.py").write_text(next(one for one in examples if "Feed(" in one))
    _stream(kept)
    _control_node(root, kept)
    Path("inventory/hosts.py").unlink()
    for path in map(Path, ("inventory", "build/lab", "kept")):
        shutil.copytree(path, to / path.name, ignore=shutil.ignore_patterns("__pycache__"))


def _module(*names):
    """The first of these modules that the release has."""
    from surface import exists

    return import_module(next(filter(exists, names)))


def _stream(kept):
    """Feed a file to librdkafka's own broker, and store what arrives in a SQLite sink."""
    import sqlite3

    from confluent_kafka import Consumer, Producer, TopicPartition

    from standfast.records import record_of

    kafka = Producer({"test.mock.num.brokers": 1, "log_level": 0})
    known = kafka.list_topics("trades", timeout=20)
    (bootstrap,) = (f"{one.host}:{one.port}" for one in known.brokers.values())
    (kept / "rows.csv").write_text(ROWS)
    feed = f"feed --bootstrap {bootstrap} --topic trades --csv rows.csv --key symbol --summary"
    command = [sys.executable, "-Sm", "standfast", *feed.split(), "--ledger", "rows.ledger"]
    (kept / "summary.json").write_bytes(subprocess.check_output(command, cwd=kept, timeout=90))

    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "record"})
    consumer.assign([TopicPartition("trades", n, 0) for n in known.topics["trades"].partitions])
    records = [record_of(message, "id") for message in consumer.consume(3, 20)]
    consumer.close()
    sinks = _module("standfast.sinks.sqlite", "standfast.sqlitesink")
    sink = sinks.SqliteSink(Path("sink.db"), "collector", "kafka1")
    sink.open()
    sink.write(records)
    tally = _module("standfast.audit.tally", "standfast.tally").tally(sink)
    sink.close()
    (kept / "tally.json").write_text(json.dumps(tally))
    (kept / "sink.sql").write_text("\n".join(sqlite3.connect("sink.db").iterdump()))


def _control_node(root, kept):
    """Render a host of the lab; make an authority folder and a backup, if the release has them."""
    from surface import exists

    def module(*names):
        return _module(f"standfastctl.{names[0]}", *names)

    Path("build/lab").mkdir(parents=True)
    for name in ("postgresql.password", "ssh_config", "known_hosts"):
        Path("build/lab", name).write_text("for tests\n")
    cluster = module("cluster.inventory.load", "cluster.inventory").load(root / "inventory/lab.yml")
    render = module("cluster.files.render", "cluster.render")
    names = [field.name for field in fields(render.Artifacts) if field.name != "scripts"]
    folders = {name: render.Artifact(f"/opt/standfast/{name}/3.9.2-old") for name in names}
    sets = render.file_sets(cluster, cluster.hosts["kafka1"], render.Artifacts(**folders))
    host = [
        {"service": s.service, "unit": s.unit, "user": s.user, "files": dict(s.files)} for s in sets
    ]
    (kept / "kafka1.json").write_text(json.dumps(host))
    if getattr(cluster, "security", None):
        module("connect.authority").operator(cluster)
    if exists("standfastctl.tasks.backup") or exists("tasks.backup"):
        archive, files = (
            module("tasks.backup.archive"),
            module("tasks.backup.backup").files(cluster),
        )
        about = {"name": cluster.name, "at": 1.0, "by": "ops"}
        backup = archive.Backup(about, TREE, {"kafka1": {"kafka/current": "abc"}}, files)
        (kept / "backup.tar.gz").write_bytes(archive.pack(backup))


if __name__ == "__main__":
    (write if "--here" in sys.argv else record)(sys.argv[1])
