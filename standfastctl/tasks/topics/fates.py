"""What each reader of a topic has done with some of its records."""

from __future__ import annotations

import shlex
import threading
from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.settings.retention import policy
from standfastctl.errors import RemoteError
from standfastctl.tasks.audit import audit
from standfastctl.tasks.space.readers import log_of
from standfastctl.tasks.topics.search import printed
from standfastd.retention.rule import Policy
from standfastd.retention.usage import positions

AT_ONCE = 4  # collectors: each takes a process on a host, and one of sshd's ten sessions
SECONDS = 60.0  # for a host's answer
Fate = dict[str, Any]  # a consumer's name, its hosts if each has a sink, state and detail
Places = Sequence[tuple[int, int]]  # partition and offset


def fates(cluster: Cluster, topic: str, places: Places) -> list[list[Fate]]:
    """Return for each record what the topic's readers have done with it. One that cannot be asked
    has the state "unknown".
    """
    collectors = [name for name, of in cluster.collectors.items() if topic in of.topics]
    slots = threading.Semaphore(AT_ONCE)

    def ask(name: str) -> list[list[Fate]]:
        if name in collectors:
            with slots:
                return _of_collector(cluster, name, topic, places)
        return _of_groups(cluster, collectors, topic, places)

    every: list[list[Fate]] = [[] for _ in places]
    for name, answer in connect.each([*collectors, "other groups"], ask).items():
        if isinstance(answer, OSError):
            answer = [[_fate(name, "unknown", str(answer))]] * len(places)
        every = [before + its for before, its in zip(every, answer, strict=True)]
    return every


def _of_collector(cluster: Cluster, name: str, topic: str, places: Places) -> list[list[Fate]]:
    options = shlex.join(["--", topic, *(f"{number}:{offset}" for number, offset in places)])
    line = audit.command(cluster, name, "trace", options)
    answers = audit.on_its_hosts(cluster, name, lambda host: printed(cluster, host, line, SECONDS))
    every = []
    for n in range(len(places)):
        hosts = defaultdict(list)
        for host, of in answers.items():
            hosts[("unknown", str(of)) if isinstance(of, OSError) else tuple(of[n])].append(host)
        apart = cluster.in_parts(name)
        every.append([_fate(name, a, b, on if apart else []) for (a, b), on in hosts.items()])
    return every


def _of_groups(
    cluster: Cluster, collectors: Sequence[str], topic: str, places: Places
) -> list[list[Fate]]:
    """Of scripts and applications only the committed offset is known. Raises OSError."""
    log, hosts = log_of(cluster), {name: host.broker_id for name, host in cluster.hosts.items()}
    log.look(hosts.values())
    names = {f"{topic}-{number}" for number, _ in places}
    if names - log.partitions.keys():
        raise RemoteError(f"no broker that answers knows {topic}")
    readers = positions(log, Policy(**policy(cluster)), hosts, names)

    def fate(name: str, number: int, offset: int) -> Fate:
        committed = readers[name][f"{topic}-{number}"]
        detail = f"only its offset is known: {committed}" if committed else "it has no offset here"
        return _fate(name, "committed" if offset < committed else "pending", detail)

    return [[fate(name, *place) for name in readers if name not in collectors] for place in places]


def _fate(name: str, state: str, detail: str, hosts: Sequence[str] = ()) -> Fate:
    return {"name": name, "hosts": list(hosts), "state": state, "detail": detail}
