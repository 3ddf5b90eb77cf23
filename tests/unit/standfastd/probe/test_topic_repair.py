"""When the probe repairs the applications' topics."""

from types import SimpleNamespace

import pytest

from standfastd.on_disk.stamp import Stamp
from standfastd.probe import background, checks, topic_repair
from standfastd.quorum.interface import Seen
from standfastd.servers.created import Created
from standfastd.servers.local import Host, Server

RULE = Created(("counts-*",), 3)


@pytest.mark.parametrize(
    ("case", "runs"),
    [("weak", 3), ("sound", 1), ("growing", 3), ("no topic", 0),
     ("another's turn", 0), ("roll", 0)],
)  # fmt: skip
def test_one_host_repairs_until_all_is_sound_and_again_for_a_new_topic(monkeypatch, case, runs):
    names, asked = ["trades-0", *["counts-a-0"] * (case != "no topic")], []
    answer = {"repaired": [], "sound": case != "weak"}
    one = SimpleNamespace(replicas=(1,))
    monkeypatch.setattr(
        topic_repair.questions, "kafka_partitions", lambda *_: dict.fromkeys(names, one)
    )
    monkeypatch.setattr(background, "run", lambda line: asked.append(line[-1]) or answer)
    monkeypatch.setattr(background, "is_cluster_locked", lambda: case == "roll")
    seen = Seen(brokers={1: "", 2: ""}, stamps=dict.fromkeys((1, 2), Stamp(0, (("a", 0),))))
    server = SimpleNamespace(broker_id=2 if case == "another's turn" else 1, address="")
    watch = SimpleNamespace(server=server, ready=lambda: True)
    thread = topic_repair.TopicRepair(RULE, watch, SimpleNamespace(partitions=lambda _: seen))
    for turn in range(3):
        thread.turn(10.0 * turn)
        names += [f"counts-{turn}-0"] * (case == "growing")
    assert asked == runs * ["--repair"]


def test_a_brokers_probe_has_that_thread(tmp_path):
    server = Server("kafka", "kafka.service", "", (), (str(tmp_path),), broker_id=1)
    watch = SimpleNamespace(server=server, ready=lambda: None)
    host = Host("a", voters={"a": "127.0.0.1:1"}, created=RULE)
    assert topic_repair.TopicRepair in map(type, checks.by_mode(host, [watch]))
