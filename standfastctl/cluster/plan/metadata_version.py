"""KRaft's metadata version: when it may rise, and which Kafka it still admits. Pure.

A roll changes only the software. Its last act raises the version, if the inventory names a newer
one and every server runs a Kafka that knows it. Kafka cannot lower it again.

The controllers hold the version. For the time that they do not answer, their files note the one
that the inventory named, and a roll makes those files live before it raises anything.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import CONTROLLER, UNITS, Cluster
from standfastctl.cluster.observed import in_use
from standfastctl.cluster.observed.seen import MachineSeen, Snapshot
from standfastctl.cluster.plan.fold import folded
from standfastctl.cluster.plan.refused import Refusal
from standfastctl.cluster.plan.steps import Change, Step
from standfastctl.cluster.settings.protocol import FIRST, LEVELS, is_older, newest
from standfastctl.cluster.words import listed

Sets = Mapping[str, Sequence[FileSet]]
Machines = Mapping[str, MachineSeen]
FEATURE, KEY = "metadata.version", "controller.metadata_version"
NOTED = re.compile(rf"^# {KEY}: (\S+)$", re.MULTILINE)
SERVERS = (CONTROLLER, "kafka")
FINAL = "Kafka cannot lower its metadata version"


def finalized(features: Mapping[str, int]) -> str:
    """The release whose metadata the controllers keep ("4.3"); "" if they did not say."""
    if FEATURE not in features:
        return ""
    return next((of for of, last in LEVELS.items() if features[FEATURE] <= last), [*LEVELS][-1])


def in_question(cluster: Cluster, sets: Sets, seen: Machines) -> bool:
    """Whether a deploy changes the release or the version, and so asks the controllers."""
    runs = {release for name in seen for release in _runs(cluster, name, seen[name])} - {""}
    changes = runs != {_archive(sets)} or _noted(seen) != cluster.controller.metadata_version
    return cluster.metadata == "kraft" and bool(runs) and changes


def refusals(
    cluster: Cluster, sets: Sets, seen: Machines, features: Mapping[str, int]
) -> list[Refusal]:
    """Refuse a Kafka or a version older than the metadata, and a version that comes too early.
    `features` are the controllers' levels, or {} if they did not answer.
    """
    if not in_question(cluster, sets, seen):
        return []
    wanted, noted, archive = cluster.controller.metadata_version, _noted(seen), _archive(sets)
    now = finalized(features) or noted or FIRST
    if archive and is_older(archive, now):
        why = f"the metadata version is {now}, which Kafka {archive} cannot read, and {FINAL}"
        keep = f"keep Kafka {now} or newer, and {KEY}: {now}"
        return [Refusal((), "kafka.archive", f"Kafka {now}", f"Kafka {archive}", why, keep)]
    if (wanted or noted) and is_older(wanted or FIRST, now):
        return [Refusal((), KEY, now, wanted or "not set", FINAL, f'write "{now}"')]
    if not wanted or wanted == noted or not is_older(now, wanted):
        return []
    instead = (
        f'it takes two rolls: set "{now}", standfastctl deploy, standfastctl roll; then this '
        "version"
    )
    late = behind(cluster, seen, wanted).items()
    return folded([Refusal((name,), KEY, now, wanted, why, instead) for name, why in late])


def behind(cluster: Cluster, seen: Machines, version: str) -> dict[str, str]:
    """Return why, for each node that may start a Kafka older than `version`. Kafka's own check
    misses a broker that is down, because a crashed one is unregistered.
    """
    found = {}
    for name in cluster.nodes:
        runs = _runs(cluster, name, seen[name]) if name in seen else [""]
        if older := [release for release in runs if release and is_older(release, version)]:
            found[name] = (
                f"its Kafka {older[0]} does not support that version, and could not restart"
            )
        elif not all(runs):
            found[name] = "its Kafka version is unknown, and an older one could not restart"
    return found


def pending(cluster: Cluster, features: Mapping[str, int]) -> bool:
    """Whether the inventory names a newer version than the controllers say that they keep."""
    wanted = cluster.controller.metadata_version
    return bool(wanted) and features.get(FEATURE, LEVELS[wanted]) < LEVELS[wanted]


def raising(cluster: Cluster, seen: Snapshot) -> list[Step]:
    """Return the roll's last step, if the version is to rise."""
    if not pending(cluster, seen.registry.features):
        return []
    old, new = finalized(seen.registry.features), cluster.controller.metadata_version
    why = f"{FINAL}: no Kafka older than {new} can start afterwards."
    change = Change(f"{FEATURE}: {old} -> {new}", why, "", FEATURE, old, new, live=True)
    hosts = tuple(cluster.voters)
    return [Step(hosts, CONTROLLER, UNITS[CONTROLLER], "apply", False, False, (change,))]


def stands(cluster: Cluster, seen: Snapshot) -> list[str]:
    """Return a sentence, if a server's Kafka is newer than the metadata version."""
    now, machines = finalized(seen.registry.features), seen.machines.items()
    runs = sorted({release for name, of in machines for release in _runs(cluster, name, of)} - {""})
    if not now or not any(is_older(now, release) for release in runs):
        return []
    then = "the next roll finalizes the upgrade"
    if not pending(cluster, seen.registry.features):
        then = f"a newer {KEY} finalizes the upgrade"
    what = f"the servers run Kafka {listed(runs)} with metadata version {now}"
    return [f"{what}: a downgrade to Kafka {now} is still possible; {then}"]


def _runs(cluster: Cluster, name: str, machine: MachineSeen) -> list[str]:
    """The release of each of a machine's servers; "" for one that was never healthy."""
    own = (service for service in SERVERS if service in cluster.units(name))
    return [_release(service, in_use.files(machine, service)) for service in own]


def _archive(sets: Sets) -> str:
    servers = (one for of in sets.values() for one in of if one.service in SERVERS)
    return next((_release(one.service, one.files) for one in servers), "")


def _release(service: str, files: Mapping[str, str]) -> str:
    found = in_use.ARCHIVE.search(files.get(UNITS[service], ""))
    return newest(found[1]) if found else ""


def _noted(seen: Machines) -> str:
    """The newest version that a controller's live file notes, or ""."""
    texts = (in_use.files(of, CONTROLLER).get("controller.properties", "") for of in seen.values())
    noted = {version for text in texts for version in NOTED.findall(text)}
    return max(noted, key=lambda version: [*map(int, version.split("."))], default="")
