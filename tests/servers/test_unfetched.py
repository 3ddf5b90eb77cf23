"""On real brokers: a follower stops fetching an idle partition after the clocks were set back."""

import signal
import time

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from drills.lab import clock
from standfastd.probe.unfetched import Unfetched, log_ends
from standfastd.servers.local import Server
from tests.servers import kraft
from tests.servers.ensemble import PATIENCE, eventually

pytestmark = pytest.mark.drill


def test_the_probe_sees_it_and_a_restart_mends_it(tmp_path, monkeypatch):
    shift, library = tmp_path / "shift", tmp_path / "clock.so"
    clock.write_shift(shift, 0)
    clock.build(library, str(shift))
    monkeypatch.setenv("LD_PRELOAD", str(library))
    cluster = kraft.cluster(1, 2, settings={**kraft.PATIENT, "request.timeout.ms": "2000"})
    leader, follower = cluster.brokers.values()
    client = {"bootstrap.servers": leader, "log_level": "0"}
    symptom = Unfetched(Server("kafka", "kafka.service", follower, (), (), 2), lambda: None)
    with kraft.Servers(tmp_path) as servers:
        servers.start(cluster)
        admin, producer = AdminClient(client), Producer({**client, "acks": "1"})
        topic = NewTopic("idle", 1, replica_assignment=[[1, 2]])
        admin.create_topics([topic])["idle"].result(PATIENCE)
        producer.produce("idle", b"before")
        assert eventually(lambda: log_ends(follower, ["idle-0"], PATIENCE) == {"idle-0": 1})
        clock.write_shift(shift, clock.DAY_SECONDS)
        for sign in (signal.SIGSTOP, signal.SIGCONT):  # a fetch times out, and later ones do not
            servers.running["broker-kafka1"].send_signal(sign)
            time.sleep(4)
        assert [symptom(), symptom()] == ["", ""]
        clock.write_shift(shift, 0)
        time.sleep(2)  # the last fetch ends
        producer.produce("idle", b"afterwards")
        assert producer.flush(PATIENCE) == 0
        time.sleep(5)  # ample for a follower that fetches
        assert eventually(symptom) == "does not fetch idle-0"

        servers.stop("broker-kafka2")
        servers.broker(cluster, "kafka2", formatted=False)
        assert eventually(lambda: log_ends(follower, ["idle-0"], PATIENCE) == {"idle-0": 2})
        assert symptom() == ""
