"""A site is destroyed under load, and restored from a bucket."""

from __future__ import annotations

import shutil
import threading
import time
from collections import Counter
from contextlib import closing

import pytest
from confluent_kafka import TopicPartition
from confluent_kafka.admin import NewTopic

from standfast.common.servers import questions
from standfast.common.servers.topic_log import offsets_by
from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.connect.inventory import become_operator
from standfastctl.demo.deploys import deploy
from standfastctl.demo.fab import fab
from standfastctl.demo.outside import outside
from standfastctl.demo.stream import Stream
from standfastctl.demo.wait import LONG, wait_until
from standfastctl.lab.machine import Lab
from standfastctl.tasks.identity.settings import JAVA
from standfastd.salvage.leader import Leader
from tests.drills.common import staged, went_well
from tests.drills.offsite_base import BEFORE, Project, elsewhere, printed, shipping
from tests.drills.programs import Programs, kafka_4
from tests.lab.common import inventory_with
from tests.lab.states import anew
from tests.seaweedfs import LOGIN, Seaweed, program
from tests.unit.offsite_base import IDENTITY, RECIPIENT

pytestmark = pytest.mark.lab("own", kraft="release", on="three")
TELLER = {
    "writes": ["orders"],
    "reads": ["orders"],
    "transactional": "teller-",
    "creates": ["own-*"],
}


def raw(cluster):
    """Every batch of the users' topics, by partition."""
    brokers = {host.broker_id: cluster.brokers[name] for name, host in cluster.hosts.items()}
    seen = questions.each(questions.kafka_partitions, brokers, 3)
    found = {}
    for name, partition in next(iter(seen.values())).items():
        if name.startswith(("trades", "orders")):
            with closing(Leader(brokers[partition.leader], LONG)) as leader:
                found[name] = list(leader.batches(name, 0))
    return found


def test_the_site_is_destroyed_and_the_log_comes_back(cluster, tmp_path, figure):
    with outside():
        program()
        programs = Programs(tmp_path, kafka_4())
    anew(cluster, cluster.path, bare=[])
    (first := tmp_path / "first").mkdir()
    (first / "secret").write_text(LOGIN.secret)
    (key := tmp_path / "key").write_text(f"{IDENTITY}\n")
    with Seaweed(tmp_path / "s3", "198.18.0.1") as s3:
        url = f"{s3.url}/site"
        own = {"url": url, "recipients": [RECIPIENT], "access_key": LOGIN.key}
        inventory = inventory_with(
            cluster, first, offsite={**own, "secret_file": str(first / "secret")},
            topics={"orders": {"partitions": 3}}, applications={"teller": TELLER},
        )  # fmt: skip
        old, lab = load(inventory), Lab.load(inventory)
        print(went_well(fab(inventory, "preflight")).text)
        staged(inventory)
        assert deploy(inventory).changes == 0
        admin, short = connect.admin(old), {"retention.ms": "3600000"}  # held until the release
        admin.create_topics([NewTopic("own-counts", 1, 3, config=short)])["own-counts"].result(LONG)
        went_well(fab(inventory, "identity", "teller"))
        shutil.copytree(old.security.authority / "teller", tmp_path / "teller")
        with (tmp_path / "teller" / JAVA).open("a") as settings:
            both = f"{old.bootstrap},{old.bootstrap.replace('0.1', '0.4')}"
            settings.write(f"\nbootstrap.servers={both}\n")
        with programs.outliving("teller", "orders") as java:
            lines = []
            threading.Thread(target=lambda: lines.extend(java.stdout), daemon=True).start()

            def numbers(word, since=0):
                return [line.split()[1] for line in lines[since:] if line.startswith(word)]

            with Stream(old, tmp_path / "stream", rate=200, name="site") as stream:
                stream.start()
                wait_until(lambda: len(numbers("read")) > 30, 2 * LONG, "transactions")
                group = connect.consumer(old, "readers")
                group.commit(offsets=[TopicPartition("trades", 1, 7)], asynchronous=False)
                group.close()
                dead = shipping(old)
                print(went_well(fab(inventory, "offsite", "--all")).text)
                with outside():
                    lab.cut(dead)
                shipping(old, but=dead)
                print(fab(inventory, "status").text)
                stream.refresh()
                acknowledged, committed = len(stream.history), numbers("committed")
                before = raw(old)
                time.sleep(BEFORE)
                with outside():
                    lab.cut(*(name for name in old.hosts if name != dead))
                stream.kill()
            shutil.rmtree(old.security.authority)
            shutil.rmtree(first)
            lost_at, began = len(lines), time.monotonic()

            project, restore = Project(tmp_path / "second"), ("restore-site", url, str(key))
            project.run(*restore)
            new = elsewhere(project, old, f"{url}-2")
            project.run(*restore, killed_at="restored below the offsets")
            project.run(*restore)
            figure("restore-site, killed once", time.monotonic() - began)
            become_operator(new)
            after = raw(new)
            assert {name: after[name][: len(of)] for name, of in before.items()} == before
            group = connect.consumer(new, "readers")
            assert offsets_by(group.committed, [("trades", 1)]) == {("trades", 1): 7}
            group.close()

            wait_until(lambda: len(numbers("committed", lost_at)) > 40, 3 * LONG, "new commits")
            fresh = numbers("committed", lost_at)[2:]  # the first may be from before
            read = lambda: Counter(numbers("read"))  # noqa: E731
            wait_until(lambda: all(read()[n] == 3 for n in fresh), 2 * LONG, "the old consumer")
        log = Counter(m.value().decode() for m in connect.topic_log(new, "orders", LONG))
        assert {*committed, *fresh} <= log.keys()
        last = str(max(map(int, log)))  # the kill may have left its markers under way
        assert {count for number, count in log.items() if number != last} == {3}
        assert all(int(number) % 5 for number in log)

        project.run("refill")  # the sinks were on the hosts; their collectors may be faster
        project.run("audit")
        said = project.run("audit", "--json", f"--ledger={stream.ledger}", code=1)
        ledger = printed(said)["ledger"]
        missing = sum(last - first + 1 for first, last in ledger["missing"])
        print(
            f"{ledger['acknowledged']} acknowledged, {acknowledged} of them in time; {missing} lost"
        )
        assert missing <= ledger["acknowledged"] - acknowledged
        assert "offsite --release" in project.run("status")
        project.run("verify")
        project.run("offsite", "--release")
        assert "offsite --release" not in project.run("status")
        assert "complete from" in project.run("offsite", f"--key={key}", "--all")
        assert "hold a cluster's data" in project.run(*restore, code=1)
