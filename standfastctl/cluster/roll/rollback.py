"""Which version a consumer's rollback returns to, on which hosts, and what forbids it. Pure."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import Control, SetSeen, texts
from standfastctl.cluster.roll.holds import described, running_version, version
from standfastctl.cluster.words import listed
from standfastctl.errors import RefusedError

Sets = Mapping[str, SetSeen]  # one consumer's, by host


@dataclass(frozen=True)
class Rollback:
    """The hosts in `fingerprints` go back to those sets, of the version `to`. They leave the
    versions in `rejected`. The hosts in `lacking` run one of these too, and do not have `to`.
    """

    to: str
    fingerprints: Mapping[str, str]
    rejected: tuple[str, ...]
    lacking: tuple[str, ...]


def kept(here: SetSeen, control: Control) -> dict[str, str]:
    """Return the fingerprints that a host can go back to, by version."""
    found = {version(here, one): one for one in (here.previous, here.good) if one}
    return {name: one for name, one in found.items() if name and name not in control.rejected}


def rollback(cluster: Cluster, name: str, sets: Sets, control: Control, to: str = "") -> Rollback:
    """Return the rollback to the version `to`, or to the previous one. Raises RefusedError."""
    runs = {host: running_version(here) for host, here in sets.items()}
    has = {host: kept(here, control) for host, here in sets.items()}
    if to and to not in (known := sorted({one for of in has.values() for one in of})):
        why = f"no host has a version {to} of {name} to go back to; there is {listed(known)}"
        raise RefusedError(why, f"standfastctl consumer rollback {name}")
    if not to and control.back_to and {*runs.values()} <= {control.back_to, *control.rejected}:
        to = control.back_to  # the last rollback again, so that repeating the command is safe
    to = to or _previous(name, runs, has)
    going = {host: of[to] for host, of in has.items() if to in of and runs[host] != to}
    for host, fingerprint in going.items():
        if why := _misfit(cluster, sets[host], fingerprint):
            raise RefusedError(f"version {to} of {name} {why}", _instead(name))
    rejected = tuple(dict.fromkeys((*control.rejected, *(runs[host] for host in going))))
    lacking = tuple(host for host in sets if runs[host] in rejected and host not in going)
    return Rollback(to, going, rejected, lacking)


def _previous(name: str, runs: Mapping[str, str], has: Mapping[str, Mapping[str, str]]) -> str:
    """Return the version that most hosts had before theirs. After a roll that has stopped half way
    it is the one that the other hosts still run.
    """
    earlier = [
        before[-1]  # `good`, if the running version has not passed its health check
        for host, of in has.items()
        if (before := [one for one in of if one != runs[host]])
    ]
    counts = Counter([one for one in earlier if one in runs.values()] or earlier)
    if not counts:
        raise RefusedError(f"no host has an earlier version of {name}", _instead(name))
    first, *others = (one for one, count in counts.items() if count == max(counts.values()))
    if others:
        command = f"standfastctl consumer rollback {name} --dry --to="
        raise RefusedError(
            f"the hosts have different earlier versions of {name}",
            "compare them: " + "; ".join(command + one for one in (first, *others)),
        )
    return first


def _misfit(cluster: Cluster, here: SetSeen, fingerprint: str) -> str:
    """Return why a set cannot run in the cluster as it is deployed, or "". Rights, retention, the
    audit and the alarms all follow the deployed inventory.
    """
    old, new = described(here, fingerprint), described(here, here.staged)
    for key in ("topics", "sink", "dead_letter"):
        if (was := old.get(key, "none")) != (now := new.get(key, "none")):
            return f"has {key}: {was}, and the deployed inventory has {now}"
    if lost := {*old.get("writes", "").split(",")} - {"", *new.get("writes", "").split(",")}:
        return f"writes to {listed(sorted(lost))}, which the deployed inventory does not allow"
    whole = "".join(texts(here, fingerprint).values())
    if not any(address in whole for address in cluster.bootstrap.split(",")):
        return "knows none of the brokers' present addresses"
    return ""


def _instead(name: str) -> str:
    return (
        f"standfastctl consumer pause {name}; then deploy and roll a corrected inventory, and "
        "resume it"
    )
