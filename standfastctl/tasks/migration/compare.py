"""Compare what the controllers have copied with what ZooKeeper had.

Right after the copy Kafka makes ZooKeeper equal to it, so the hosts keep the facts from before.
"""

from __future__ import annotations

import json
from collections import Counter

lazy from confluent_kafka import KafkaException

from standfast.common.formats import few
from standfast.deadlines import stretched
from standfast.supervision import turns
from standfastctl import connect, tasks
from standfastctl.cluster.files.layout import BEFORE
from standfastctl.cluster.migration import facts
from standfastctl.cluster.migration.facts import Facts
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh
from standfastctl.errors import RefusedError, RemoteError
from standfastctl.tasks.backup import tree
from standfastd.kraft.controllers import Controllers
from standfastd.kraft.summary import Summary
from standfastd.quorum.migrating import Ruler, ruler
from standfastd.servers.ask_kafka import committed_offsets, words
from standfastd.servers.retention import is_bookkeeping

ANSWER = 30.0  # seconds for the whole metadata, or for one group's positions
LOADS = 5.0  # seconds in which a new coordinator may list none of its groups
SHOWN = 20  # differences
BACK = "standfastctl migrate --back"


def keeping(path: str) -> str:
    """Return the command that stores its input at `path`, whole or not at all."""
    return sh("umask 077", f"cat > {path}.new", f"sync {path}.new", f"mv {path}.new {path}", "sync")


def remember(cluster: Cluster) -> None:
    """Leave ZooKeeper's facts on every host, unless the copy has begun. Raises OSError."""
    found = facts.of_zookeeper(tree.read(cluster.zookeeper_connect.split(",")))
    found |= positions(cluster)
    if _ruler(cluster) == "zookeeper":
        keep, content = keeping(BEFORE), json.dumps(found).encode()
        tasks.all_of(connect.each(cluster.hosts, lambda n: tasks.feed(cluster, n, keep, content)))


def forget(cluster: Cluster) -> None:
    """Remove these facts: from now on the cluster may change. Raises OSError."""
    tasks.all_of(tasks.run_on(cluster, cluster.hosts, sh(f"rm -f {BEFORE}")))


def copied(cluster: Cluster, seconds: float) -> None:
    """Wait until the controllers rule. Raises OSError."""
    for _ in turns(seconds, 0.5):
        has_topics = bool(_summary(cluster).topics)  # first: the claim in ZooKeeper precedes them
        if (now := _ruler(cluster)) == "kraft":
            return
        if now == "zookeeper" and has_topics:
            raise RefusedError("this attempt was partly taken back", then=BACK)
    what = f"the controllers have not copied the metadata within {seconds:g} s"
    where = "journalctl -u kafka-controller -g Migration on the voters says what they wait for"
    raise RemoteError(f"{what}: {where}", then=f"standfastctl migrate again, or {BACK}")


def same(cluster: Cluster, accepted: bool) -> None:
    """Refuse to go on if a fact from before is lost, unless that is `accepted`. Raises OSError."""
    read = sh(f"{{ [ ! -e {BEFORE} ] || cat {BEFORE}; }}")
    kept = tasks.all_of(tasks.run_on(cluster, cluster.hosts, read)).values()
    if not (text := next(filter(None, kept), "")):
        return  # they were compared to the end before
    before: Facts = json.loads(text)
    found = _summary(cluster)
    after = facts.of_kraft(found.content(), found.passwords, found.producer_id)
    for _ in turns(LOADS, 1):
        if not (lost := facts.lost(before, after | positions(cluster))):
            break
    lines = few(lost, SHOWN, "\n").splitlines()
    what = "\n  ".join(
        ["the controllers' metadata differs from ZooKeeper's before the copy:", *lines]
    )
    if lost and not accepted:
        mine = "if you or an application changed that meanwhile: --accept-differences"
        raise RefusedError(what, then=f"{mine}; otherwise {BACK}, and standfastctl deploy")
    kinds = Counter(name.split()[0] for name in before)
    counts = {"partitions": "partition", "group positions": "group", "access rules": "access"}
    counts |= {"quotas": "quota", "passwords": "password"}
    some = ", ".join(f"{kinds[word]} {title}" for title, word in counts.items())
    print(what if lost else f"as before the copy: the topics, the producer ids, {some}")


def positions(cluster: Cluster) -> Facts:
    """The committed offsets of every consumer group. Raises OSError."""
    for _ in turns(ANSWER, 0.5):  # a new controller informs the brokers, a new coordinator loads
        try:
            return _positions(cluster)
        except RemoteError as error:
            last = error
    raise last


def _positions(cluster: Cluster) -> Facts:
    admin, seconds, found = connect.admin(cluster), stretched(ANSWER), Facts()
    try:
        topics = admin.list_topics(timeout=seconds).topics
        listing = admin.list_consumer_groups(request_timeout=seconds).result(seconds + 1)
        if listing.errors:
            raise KafkaException(listing.errors[0])
        places = [(topic, n) for topic, of in topics.items() for n in of.partitions]
        for group in (one.group_id for one in listing.valid if not is_bookkeeping(one.group_id)):
            offsets = committed_offsets(group, places, cluster.bootstrap.split(","), seconds)
            found |= {f"group {group}: {topic}-{n}": at for (topic, n), at in offsets.items()}
    except (KafkaException, OSError) as error:
        raise RemoteError(f"the groups' positions cannot be read: {words(error)}") from None
    return found


def _ruler(cluster: Cluster) -> Ruler:
    with tree.session(cluster.zookeeper_connect.split(",")) as client:
        return ruler(client, tree.ANSWER)


def _summary(cluster: Cluster) -> Summary:
    """Read the controllers' metadata, once they have a leader. Raises OSError."""
    for _ in turns(ANSWER, 0.5):
        try:
            with Controllers(list(cluster.controllers.values()), Summary()) as controllers:
                found = controllers.image(ANSWER)
        except ConnectionError as error:
            why = str(error)
        else:
            assert isinstance(found, Summary)
            return found
    raise RemoteError(why)
