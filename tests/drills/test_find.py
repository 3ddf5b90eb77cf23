"""`records` finds an order among a million."""

from __future__ import annotations

import json
import uuid

import pytest
from confluent_kafka.admin import NewTopic

from standfastctl import connect
from standfastctl.demo.fab import fab
from standfastctl.demo.wait import LONG, wait_until
from tests.drills.common import went_well

pytestmark = pytest.mark.lab("deployed", zookeeper="long", on="full")
RECORDS = 1_000_000
ORDER = b'{"order": "no-%d", "account": "a%d", "symbol": "ACME", "amount": 1250, "price": 17.25}'
SAFE = {"acks": "all", "enable.idempotence": "true", "partitioner": "murmur2_random"}


@pytest.fixture
def orders(cluster):
    admin = connect.admin(cluster)
    admin.create_topics([NewTopic("orders", 6, 3)])["orders"].result(LONG)
    try:
        producer = connect.producer(cluster, SAFE | {"linger.ms": "200"})
        for n in range(RECORDS):
            producer.produce("orders", ORDER % (n, n % 977), b"%d" % n, headers={"desk": b"fx"})
            if n % 50_000 == 49_999:
                assert producer.flush(LONG) == 0
        yield
    finally:
        admin.delete_topics(["orders"])["orders"].result(LONG)


def ran(cluster, *words):
    done = went_well(fab(cluster.path, *words))
    print(f"{done.text}[{' '.join(words)}: {done.seconds:.1f} s]")
    return done.text


def found(cluster, topic, *options):
    said = ran(cluster, "records", topic, "--json", *options)
    return [json.loads(line) for line in said.splitlines() if line.startswith("{")]


def test_an_order_among_a_million(cluster, orders, tmp_path):
    for options in (["--key=4711"], ["--key=4711", "--all-partitions"], ['--text="no-4711"']):
        assert [one["key"] for one in found(cluster, "orders", *options)] == ["4711"]
    assert not found(cluster, "orders", "--key=none")
    late = fab(cluster.path, "records", "orders", "--text=no-", "--wait=0", "--count=1")
    assert "--offset=orders/" in late.text
    assert f"{RECORDS:,}" in ran(cluster, "topics")

    def page():
        went_well(fab(cluster.path, "page", f"--into={tmp_path / 'page.html'}"))
        return f'<td class="">{RECORDS:,}</td>' in (tmp_path / "page.html").read_text()

    wait_until(page, LONG, "the page to show the topic", every=10)


def test_every_consumer_says_what_it_did(cluster):
    producer, key = connect.producer(cluster, SAFE), f"order-{uuid.uuid4()}"
    producer.produce("trades", ORDER % (1, 1), key)
    assert producer.flush(LONG) == 0
    wanted = [
        ("collector", list(cluster.hosts), "stored"),
        ("archive", [], "stored"),
        ("large-trades", [], "committed"),
    ]

    def everywhere():
        (record,) = found(cluster, "trades", f"--key={key}")
        fates = [(one["name"], one["hosts"], one["state"]) for one in record["consumers"]]
        return all(one in fates for one in wanted)

    wait_until(everywhere, LONG, "every consumer to have it", every=2)
    ran(cluster, "records", "trades", f"--key={key}")
