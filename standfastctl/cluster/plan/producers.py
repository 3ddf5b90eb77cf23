"""What a deploy does on the producers, and which changes would strand records in a spool. Pure."""

from __future__ import annotations

import json
import re
import shlex
import tomllib
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from standfastctl.cluster.files.layout import SPOOLS, STANDFAST
from standfastctl.cluster.files.render import PRODUCERS, FileSet
from standfastctl.cluster.model import RELAY, RELAY_UNIT, Cluster, Producer
from standfastctl.cluster.observed.seen import MachineSeen, texts
from standfastctl.cluster.plan.deployed import LIST
from standfastctl.cluster.plan.refused import Refusal
from standfastctl.cluster.security.identities import application

# By topic, how many records wait in a spool that the inventory lacks; None if it cannot be read.
Unlisted = Mapping[str, int | None]
DOCS = "docs/producers.md#remove-a-topic-or-a-producer"


def restarts(sets: Sequence[FileSet], machine: MachineSeen) -> list[str]:
    """Return the running units that a deploy restarts, because their files change."""
    return [
        s.unit
        for s in sets
        if s.unit and machine.runs(s.unit)
        if {(here := machine.set_of(s.service)).good, here.current} != {s.fingerprint}
    ]


def ask_unlisted(producer: Producer) -> str:
    """Return the command that prints a line for each spool of a topic that `producer` lacks."""
    skip = [word for name in (*producer.topics, "lost+found") for word in ("!", "-name", name)]
    find = shlex.join(["find", SPOOLS, "-mindepth", "1", "-maxdepth", "1", "-type", "d", *skip])
    state = f'"$({STANDFAST} spool "$d" --json | tr -d "\\n")"'
    each = f'for d in $found; do printf "%s %s\\n" "${{d##*/}}" {state}; done'
    return f"if [ -d {SPOOLS} ]; then found=$({find}) && {each}; fi"


def unlisted(printed: str) -> Unlisted:
    """Parse the output of ask_unlisted. Spools in which nothing waits are left out."""
    found: dict[str, int | None] = {}
    for line in printed.splitlines():
        topic, _, state = line.partition(" ")
        try:
            found[topic] = sum(last - first + 1 for first, last in json.loads(state)["waiting"])
        except (ValueError, KeyError, TypeError):
            found[topic] = None
    return {topic: count for topic, count in found.items() if count != 0}


def dropped_topics(name: str, machine: MachineSeen, spools: Unlisted) -> list[Refusal]:
    """Return the topics that a deploy takes from a relay although their spools are not empty."""
    return [
        Refusal(
            (name,), f"{name}: topic {topic}", "relayed", "not in the inventory",
            f"{_waits(count)}, and nothing would send them",
            f"keep the topic until the relay has sent them ({DOCS})", f"spool:{name}:{topic}",
        )
        for topic, count in spools.items()
        if topic in _relayed(machine)
    ]  # fmt: skip


def stranded(name: str, machine: MachineSeen, spools: Unlisted) -> list[str]:
    """Return a sentence for each spool that an earlier deploy left with records in it."""
    return [
        f"{name}: no relay sends {SPOOLS}/{topic}, and {_waits(count)}; put {topic} back under "
        f"producers.{name}.topics, or drain it ({DOCS})"
        for topic, count in spools.items()
        if topic not in _relayed(machine)
    ]


def _relayed(machine: MachineSeen) -> list[str]:
    here = machine.set_of(RELAY)
    return re.findall(r"--topic=(\S+)", texts(here, here.current).get(RELAY_UNIT, ""))


def _waits(count: int | None) -> str:
    if count is None:
        return "its spool cannot be read, so records may wait there"
    return f"records wait in its spool ({count:,})"


def revoked(cluster: Cluster, machines: Mapping[str, MachineSeen]) -> Iterator[Refusal]:
    """Yield the producers whose certificate this deploy revokes without bringing the next one."""
    lists = "".join(_recorded(machines, LIST))
    for name in sorted(cluster.without & cluster.producers.keys()):
        own = application(cluster, name)
        if lists and own.common != name and own.subject not in lists:
            yield Refusal(
                (), f"producer {name}", "may write", "revoked",
                "it is left out, so its records wait in its spools until a deploy reaches it",
                "deploy on it too, for its next certificate", f"producer:{name}",
            )  # fmt: skip


def _recorded(machines: Mapping[str, MachineSeen], file: str) -> set[str]:
    """Return the hosts' versions of a file of the last deploy's "topics" set."""
    sets = (machine.set_of("topics") for machine in machines.values())
    return {texts(here, here.current).get(file, "") for here in sets}


def dropped(cluster: Cluster, machines: Mapping[str, MachineSeen]) -> Iterator[Refusal]:
    """Yield the producers that the hosts have on record, and whose address the inventory lacks.
    Nobody can ask such a machine whether its spools are empty.
    """
    recorded: set[tuple[str, str]] = set()
    for text in _recorded(machines, PRODUCERS):
        with suppress(tomllib.TOMLDecodeError):  # the next deploy replaces a damaged file
            recorded.update(tomllib.loads(text).items())
    for name, address in sorted(recorded):
        if address not in (one.address for one in cluster.producers.values()):
            yield Refusal(
                (), f"producer {name} at {address}", "deployed", "not in the inventory",
                "records may wait in its spools, and it would be neither watched nor renewed, nor "
                "admitted by the firewall",
                f"is this inventory out of date? If not, empty its spools first ({DOCS})",
                f"producer:{name}",
            )  # fmt: skip
