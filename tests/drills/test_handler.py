"""Two chained handlers through a bug, the ladder and 30 kills.

The tests go on from each other, in the order of this file.
"""

from __future__ import annotations

import json
import random
import re
import shlex
import shutil
import time
from collections import Counter
from pathlib import Path

import pytest
import yaml

from drills import faults
from drills.plan import Planned
from standfast.feed.ledger import read_ledger
from standfast.feed.trades import trade
from standfastctl import connect
from standfastctl.cluster.inventory.load import load
from standfastctl.demo import hosts
from standfastctl.demo.fab import fab, roll
from standfastctl.demo.wait import LONG, NotYet, wait_until
from standfastctl.lab.machine import Lab
from tests.drills.common import loaded, nothing_is_lost, staged, went_well
from tests.lab.common import everywhere, status, until
from tests.lab.states import anew

APP = Path("build/drills/app")  # in the project's folder
KILLS = 30
ODD = {"account": "odd", "quantity": "1,000"}
pytestmark = pytest.mark.lab("own", zookeeper="long", on="full")


@pytest.fixture(scope="module")
def ground(cluster, tmp_path_factory):
    """The handlers `billing` and `positions` and the control `plain` on new, loaded hosts."""
    folder, tree = tmp_path_factory.mktemp("handler"), yaml.safe_load(cluster.path.read_text())
    shutil.copytree(Path(__file__).with_name("consumers"), connect.ROOT / APP, dirs_exist_ok=True)
    del tree["monitors"], tree["producers"], tree["sinks"]["local"]
    sink = tree["sinks"]["warehouse"]
    both = {"files": [str(APP)], "topics": ["trades"]}
    handler = both | {"sink": "warehouse", "dead_letter": "trades.dead-letter"}
    tree["topics"]["positions"] = {"partitions": 3, "size": "100MB"}
    tree["consumers"] = {
        "billing": handler | {"handler": "balances:handle", "writes": ["positions"], "workers": 3},
        "positions": handler | {"handler": "balances:store", "topics": ["positions"]},
        "plain": both
        | {
            "command": ["python3", "app/plain.py"],
            "env": {"PGHOST": sink["host"], "PGUSER": sink["user"]},
            "secrets": {"PGPASSWORD": sink["password_file"]},
        },
    }
    tree["consumers"]["billing"]["migrations"] = [str(APP / "tables.sql")]
    (inventory := folder / "handler.yml").write_text(yaml.safe_dump(tree, sort_keys=False))
    anew(cluster, inventory, bare=[])
    staged(inventory)
    with loaded(load(inventory), Lab.load(inventory), folder) as it:
        yield it


def sql(cluster, statement):
    words = ["psql", "-qtAd", "standfast", "-c", "SET ROLE standfast", "-c", statement]
    return connect.run(cluster, "db1", f"runuser -u postgres -- {shlex.join(words)}")


def balances(cluster, table):
    rows = (line.split("|") for line in sql(cluster, f"TABLE {table}").split())
    return {account: int(amount) for account, amount in rows}


def test_a_bug_holds_one_partition_until_a_deploy_and_a_roll(ground):
    cluster, stream, sent = ground.cluster, ground.stream, []
    stream.caught_up()
    producer = connect.producer(cluster, {"acks": "all"})
    producer.produce(
        "trades", json.dumps(ODD), partition=2, on_delivery=lambda _, m: sent.append(m)
    )
    assert producer.flush(60) == 0
    offset = sent[0].offset()

    def named():
        found, _ = status(cluster)
        if not re.search(rf"stuck at trades/2, offset {offset}, on kafka\d", str(found["causes"])):
            raise NotYet(found["headline"])
        return found

    assert "standfastctl logs billing" in wait_until(named, LONG, "status to name it", 5)["next"]
    before = stream.seen.positions("billing", "trades")
    print(fab(cluster.path, "status").text)
    print(logged := fab(cluster.path, "logs", "billing", tracebacks=True).text)
    assert "Traceback" in logged and "invalid literal for int()" in logged
    after = stream.seen.positions("billing", "trades")
    assert [number for number in after if after[number] == before[number]] == [2]

    source = connect.ROOT / APP / "balances.py"
    fixed = 'str(trade["quantity"]).replace(",", "")'
    source.write_text(source.read_text().replace('trade["quantity"]', fixed))
    staged(cluster.path)
    print(went_well(roll(cluster.path, "--only", "billing")).text)
    stream.caught_up()
    assert balances(cluster, "billing")["odd"] == 1000


def test_the_handler_is_killed_again_and_again_and_so_are_the_others(ground):
    cluster = ground.cluster

    def killed(host):
        chance, rounds = random.Random(host), -(-KILLS // len(cluster.hosts))
        for number in range(rounds):
            time.sleep(chance.uniform(0.3, 2.0))
            unit = "consumer-billing.service"
            before = hosts.unit(cluster, host, unit).pid
            hosts.signal(cluster, host, unit)
            if number % 4 == 0:
                ground.run(host, "systemctl kill --signal=KILL consumer-plain.service")
            if number % 4 == 2:
                ground.run(host, "systemctl kill --signal=KILL consumer-positions.service")
            hosts.restarted(cluster, host, unit, before)
        return rounds

    before = sum(balances(cluster, "billing").values())
    assert sum(everywhere(cluster.hosts, killed).values()) >= KILLS
    assert sum(balances(cluster, "billing").values()) > before, "it did nothing between the kills"


def test_a_broker_and_the_database_crash_and_the_hosts_lose_power_in_turn(ground):
    order = tuple(ground.cluster.hosts)
    faults.strike(ground, Planned("kill -9 of kafka", order[:1], "kafka"))
    faults.strike(ground, Planned("sink down", ("db1",)))
    faults.strike(ground, Planned("power cuts of all in turn", order, aim="controller", gap=6.0))


def test_every_balance_is_the_ledgers_sum_and_the_control_is_wrong(ground):
    cluster, stream = ground.cluster, ground.stream
    nothing_is_lost(ground)
    expected = Counter(odd=1000)
    for first, last in read_ledger(stream.ledger).acknowledged:
        for number in range(first, last + 1):
            one = json.loads(trade(1, number)[1])
            expected[one["account"]] += one["quantity"]
    assert balances(cluster, "billing") == expected
    stored = "SELECT count(*) FROM positions"
    trades = f"{stream.acknowledged + 1}"
    wait_until(lambda: sql(cluster, stored).strip() == trades, LONG, "a position for each trade", 2)
    # Each is its account's last one and the trade: none is missing, twice or of an undone call.
    odd = """SELECT count(*) FROM (SELECT amount - quantity
        - lag(amount, 1, 0::bigint) OVER (PARTITION BY account ORDER BY amount) AS off
        FROM positions) AS steps WHERE off <> 0"""
    assert sql(cluster, odd).strip() == "0"
    too_high = [name for name, got in balances(cluster, "plain").items() if got > expected[name]]
    print(f"{stream.acknowledged} trades; the control has {len(too_high)} balances too high")
    assert too_high, "these faults repeat no record, so they prove nothing"
    print(went_well(fab(cluster.path, "audit")).text)
    went_well(fab(cluster.path, "refill"))
    assert balances(cluster, "billing") == expected
    until(cluster, "full")
