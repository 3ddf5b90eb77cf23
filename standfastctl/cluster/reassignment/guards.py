"""What must hold before a broker gets replicas, and before a host is removed."""

from __future__ import annotations

import re
import tomllib
from collections.abc import Collection, Iterable, Mapping

from standfastctl.cluster.health import servers as health
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Host
from standfastctl.cluster.observed.seen import Snapshot, TopicsSeen, VoterSeen, texts
from standfastctl.cluster.reassignment.spread import Move
from standfastctl.cluster.words import listed

GUARDIAN = "guardian"


def unaware(seen: Snapshot, hosts: Iterable[Host], brokers: Collection[int]) -> list[Finding]:
    """Return a finding for each of `hosts` whose guardian does not know all `brokers`, or could not
    be read. A guardian misses only the brokers in its file: it would not begin a last stand for a
    partition that lost a replica on another one.
    """
    found = []
    for host in hosts:
        text = ""
        if machine := seen.machines.get(host.name):
            here = machine.set_of(GUARDIAN)
            text = texts(here, here.running or here.current).get("guardian.toml", "")
        try:
            known = tomllib.loads(text).get("brokers", {})
        except tomllib.TOMLDecodeError:
            known = {}
        if unknown := [str(number) for number in sorted(brokers) if str(number) not in known]:
            why = seen.silence(host.name) or f"it does not know broker {listed(unknown)}"
            fix = "standfastctl deploy, then standfastctl roll --only guardian"
            found.append(Finding(host.name, "a guardian that knows every broker", why, fix))
    return found


def unfinished(seen: TopicsSeen, made: Iterable[Move]) -> list[Finding]:
    """Return a finding for each finished move that a broker still shows with its old and its new
    replicas. Brokers hear of the end after the controller, and a plan would keep them all.
    """
    return [
        Finding(f"{topic.name} {move.of.number}", f"{len(move.to)} replicas", str(n), health.TOPICS)
        for move in made
        if (topic := seen.topics.get(move.of.topic))
        for partition in topic.partitions[move.of.number :][:1]
        if (n := len(partition.replicas)) != len(move.to)
    ]


def votes(host: Host, voters: Mapping[str, VoterSeen]) -> bool | None:
    """Whether a running voter counts the host, whatever the inventory says. None if the ensemble
    has no leader that says who votes.
    """
    own = re.compile(rf"[=@]{re.escape(host.address)}:")
    if any(own.search(line) for voter in voters.values() for line in voter.members):
        return True
    return False if any(voters[name].members for name in health.leading(voters)) else None
