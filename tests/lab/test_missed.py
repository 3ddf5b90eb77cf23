"""`audit` names exactly what a sink lost, and `refill` brings it back."""

from __future__ import annotations

import json
import shlex
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from standfast.ranges import Ranges
from standfastctl import connect
from standfastctl.cluster.model import Cluster, PostgresqlSink
from standfastctl.drills.stream import Stream
from standfastctl.drills.wait import LONG, wait_until

pytestmark = pytest.mark.lab("deployed", zookeeper="long", kraft="long", on="full")
HOLE = 40  # records
# Of a host's file: takes rows out, changes one, and puts in one that the log does not have; prints
# which. With "mend" it takes the latter two out.
PLANT = """
import json, sqlite3, sys
feed, hole, what = sys.argv[1], int(sys.argv[2]), sys.argv[3]
db = sqlite3.connect("/var/lib/standfast/collector/sink.db", timeout=10)
PLACE = 'WHERE topic_id = ? AND partition = ? AND "offset"'
if what == "mend":
    topic, partition, *offsets = json.loads(sys.argv[4])
    for offset in offsets:
        db.execute(f"DELETE FROM records {PLACE} = ?", (topic, partition, offset))
    db.commit()
    sys.exit()
topic, partition, first, last, count = db.execute(
    'SELECT topic_id, partition, min("offset"), max("offset"), count(*) FROM records '
    "WHERE feed = ? GROUP BY topic_id, partition ORDER BY count(*) DESC LIMIT 1", (feed,)
).fetchone() or (None, 0, 0, 0, 0)
if count < 3 * hole or last - first + 1 != count:
    print("null")
    sys.exit()
at, stray = first + hole, last + 10**6
db.execute(f"DELETE FROM records {PLACE} BETWEEN ? AND ?", (topic, partition, at, at + hole - 1))
db.execute(f"UPDATE records SET sha256 = ? {PLACE} = ?", (b"another", topic, partition, last))
names = [row[1] for row in db.execute("PRAGMA table_info(records)")]
found = db.execute(f"SELECT * FROM records {PLACE} = ?", (topic, partition, first)).fetchone()
row = {**dict(zip(names, found)), "offset": stray, "repeat": 1}
columns, marks = ", ".join(f'"{name}"' for name in names), ", ".join("?" for _ in names)
db.execute(f"INSERT INTO records ({columns}) VALUES ({marks})", [row[name] for name in names])
db.commit()
print(json.dumps({"topic_id": topic, "partition": partition, "hole": [at, at + hole - 1],
                  "changed": last, "stray": stray}))
"""
# Of the warehouse: takes rows out of the partition that holds most of a feed; prints which.
HOLE_IN_WAREHOUSE = """
WITH place AS (
    SELECT topic_id, partition, min("offset") + {hole} AS first FROM records WHERE feed = '{feed}'
    GROUP BY topic_id, partition
    HAVING count(*) >= 3 * {hole} AND max("offset") - min("offset") + 1 = count(*)
    ORDER BY count(*) DESC LIMIT 1
), hole AS (
    DELETE FROM records r USING place p WHERE r.topic_id = p.topic_id
    AND r.partition = p.partition AND r."offset" BETWEEN p.first AND p.first + {hole} - 1
    RETURNING r.partition, r."offset"
)
SELECT json_build_array(partition, min("offset"), max("offset")) FROM hole GROUP BY partition
"""
# Of a host's file: "read" prints a row of a feed, "put" puts such a row in, "take" takes it out.
COPY = """
import json, sqlite3, sys
what, given = sys.argv[1], json.loads(sys.argv[2])
db = sqlite3.connect("/var/lib/standfast/collector/sink.db", timeout=10)
db.row_factory = sqlite3.Row
if what == "read":
    row = db.execute("SELECT * FROM records WHERE feed = ? LIMIT 1", (given,)).fetchone()
    there = {k: [v.hex()] if isinstance(v, bytes) else v for k, v in dict(row or {}).items()}
    print(json.dumps(there))
    sys.exit()
if what == "put":
    row = {k: bytes.fromhex(v[0]) if isinstance(v, list) else v for k, v in given.items()}
    columns, marks = ", ".join(f'"{name}"' for name in row), ", ".join("?" for _ in row)
    db.execute(f"INSERT INTO records ({columns}) VALUES ({marks})", list(row.values()))
if what == "take":
    place = [given[name] for name in ("topic_id", "partition", "offset")]
    db.execute('DELETE FROM records WHERE topic_id = ? AND partition = ? AND "offset" = ?', place)
db.commit()
"""


def planted(cluster: Cluster, host: str, feed: str, *more: str) -> Any:
    """What the script says, run on a host as the collectors' user."""
    words = " ".join(map(shlex.quote, ["python3", "-c", PLANT, feed, str(HOLE), *more]))
    return json.loads(connect.run(cluster, host, f"runuser -u standfast -- {words}") or "null")


def copied(cluster: Cluster, host: str, what: str, given: object) -> Any:
    """What the other script says, run in the same way."""
    words = " ".join(map(shlex.quote, ["python3", "-c", COPY, what, json.dumps(given)]))
    return json.loads(connect.run(cluster, host, f"runuser -u standfast -- {words}") or "null")


def fab(*words: str) -> subprocess.CompletedProcess[str]:
    """One of the tasks, as a person types it."""
    program = Path(sys.executable).with_name("fab")
    done = subprocess.run(
        [program, *words], cwd=connect.ROOT, capture_output=True, text=True, timeout=600
    )
    assert "Traceback" not in done.stderr
    return done


def audit(*words: str) -> tuple[int, dict[str, dict[int, dict[str, Any]]]]:
    """The exit code of `fab audit --json`, and by collector what it says of each partition."""
    done = fab("audit", "--json", *words)
    assert done.stdout, done.stderr
    said = json.loads(done.stdout)
    found, ledger = said["collectors"], said["ledger"]
    assert not any(one["unasked"] for one in found.values())
    assert not (ledger and ledger["missing"]), "what was acknowledged is not in the log"
    return done.returncode, {
        name: {p["partition"]: p for p in one["partitions"]} for name, one in found.items()
    }


def wrong(found: dict[str, dict[int, dict[str, Any]]]) -> list[dict[str, Any]]:
    """The partitions that a sink does not hold as the log does."""
    every = [partition for partitions in found.values() for partition in partitions.values()]
    return [p for p in every if p["missing"] or p["changed"] or p["stray"]]


@pytest.fixture(scope="module")
def stream(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Stream:
    """A feed whose records are all in the sinks, and which has ended."""
    with Stream(cluster, tmp_path_factory.mktemp("missed"), rate=1000, name="missed") as stream:
        stream.start()
        wait_until(lambda: stream.acknowledged > 2500, LONG, "2,500 acknowledgements")
        assert stream.stop()
        stream.caught_up()
    return stream


def in_warehouse(cluster: Cluster, query: str) -> str:
    sink = cluster.sinks["warehouse"]
    assert isinstance(sink, PostgresqlSink)
    (database,) = (n for n, d in cluster.databases.items() if d.address == sink.host)
    words = shlex.join(["psql", "-qtA", "-d", sink.database, "-c", query])
    return connect.run(cluster, database, f"sudo -u postgres {words}")


def plant_in_warehouse(cluster: Cluster, feed: str) -> tuple[int, list[int]]:
    """Take records out of PostgreSQL, one database for all hosts: their partition and offsets."""
    answer = in_warehouse(cluster, HOLE_IN_WAREHOUSE.format(feed=feed, hole=HOLE))
    assert answer.strip(), "the warehouse holds not enough of one partition"
    number, first, last = json.loads(answer)
    assert last - first + 1 == HOLE
    return number, [first, last]


def test_what_each_sink_lacks_is_named_and_that_alone_is_brought(
    cluster: Cluster, stream: Stream
) -> None:
    """At once: a hole in each sink; in a host's file a changed record, one that the log has not,
    and one that another host holds as well, as after a takeover: once is enough.
    """
    _, before = audit()
    owner = next(host for host in cluster.hosts if copied(cluster, host, "read", stream.feed))
    other = next(host for host in cluster.hosts if host != owner)
    row = copied(cluster, owner, "read", stream.feed)
    found, host = None, ""
    try:
        copied(cluster, other, "put", row)
        for host in cluster.hosts:
            if found := planted(cluster, host, stream.feed, "plant"):
                break
        assert found, "no host holds enough of one partition"
        number, hole = plant_in_warehouse(cluster, stream.feed)

        code, after = audit()
        assert code == 1
        held = [seen["collector"][row["partition"]]["several"] for seen in (before, after)]
        assert Ranges(held[1]) - Ranges(held[0]) == Ranges.of([row["offset"]])
        named = after["collector"].pop(found["partition"])
        assert named["missing"] == [found["hole"]]
        assert named["changed"] == [[found["changed"]] * 2]
        assert named["stray"] == [[found["stray"]] * 2]
        assert all(isinstance(at, int) for span in named["times"] for at in span)
        assert after["archive"].pop(number)["missing"] == [hole]
        assert not wrong(after)

        done = fab("refill")
        assert f"brought {2 * HOLE} of {2 * HOLE} records" in done.stdout, done.stdout + done.stderr
        assert done.returncode == 0
        said = connect.run(cluster, host, "journalctl -q -o cat -t standfast --facility authpriv")
        assert f"begins: a refill of {2 * HOLE} records by " in said
        again = fab("refill")
        assert "nothing to bring" in again.stdout
        assert again.returncode == 1, "a changed and a stray record are still there"
    finally:
        copied(cluster, other, "take", row)
        if found:
            places = [found["topic_id"], found["partition"], found["changed"], found["stray"]]
            planted(cluster, host, stream.feed, "mend", json.dumps(places))
        fab("refill")  # what was changed is a hole now
    # Its exit code may tell of dead letters that other tests left.
    assert not wrong(audit("--ledger", str(stream.ledger))[1])
