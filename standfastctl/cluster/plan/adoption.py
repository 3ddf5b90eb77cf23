"""How far a machine is in an adoption, and what follows from that for the other commands."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed import in_use
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.settings.protocol import PROTOCOL, newest
from standfastctl.errors import RefusedError

PAGE = "docs/start/adopting.md"
RESUME = "standfastctl adopt; or, for the old installation, standfastctl adopt --back"
FINALIZE = (
    f"once it has proved healthy, delete the lines that init marked in the inventory ({PAGE}), "
    "then standfastctl adopt --finalize"
)
OPEN = "the cluster is adopted, and the way back to the old installation is open"


class Stage(StrEnum):
    """What a machine's file `stage` says."""

    NONE = ""
    RECORDED = "recorded"  # the old servers are untouched, or back
    CHANGING = "changing"  # between the old servers and Standfast's, in either direction
    TAKEN = "taken"  # Standfast's broker and voter run
    COMPLETE = "complete"  # on every machine, with all other services
    FINAL = "final"


UNDER_WAY = (Stage.RECORDED, Stage.CHANGING, Stage.TAKEN)


def is_under_way(machines: Mapping[str, MachineSeen]) -> bool:
    return any(machine.adoption in UNDER_WAY for machine in machines.values())


def is_open(machines: Mapping[str, MachineSeen]) -> bool:
    """Whether the adoption is complete, and can still be taken back."""
    return any(machine.adoption == Stage.COMPLETE for machine in machines.values())


def refusal(cluster: Cluster, machines: Mapping[str, MachineSeen]) -> RefusedError | None:
    """Refuse a deploy that is no step of the adoption under way, or that would close its way back:
    the old servers know no TLS, no other voters and no later protocol.
    """
    if cluster.adopting:
        return None
    if is_under_way(machines):
        return RefusedError("an adoption is under way", RESUME)
    wanted = cluster.kafka.settings.get(PROTOCOL, newest(""))
    running = filter(None, (in_use.kafka(in_use.files(of, "kafka")) for of in machines.values()))
    raises = any(kafka.protocol != wanted for kafka in running)
    if is_open(machines) and (raises or cluster.security or cluster.securing or cluster.moving):
        what = "this would close the way back to the old installation"
        return RefusedError(what, "standfastctl adopt --finalize first")
    return None


def road(cluster: Cluster, machines: Mapping[str, MachineSeen]) -> tuple[str, str] | None:
    """Return what an adopted cluster still lacks, and the step that gives it."""
    if is_open(machines):
        return OPEN, FINALIZE
    if not any(of.adoption == Stage.FINAL for of in machines.values()) or cluster.securing:
        return None
    if not cluster.security:
        return "the adopted cluster has no TLS", f"standfastctl secure ({PAGE}#afterwards)"
    if len(cluster.voters) < 5:
        what = "the adopted cluster needs an operator to outlive two machines"
        return what, f"add two witnesses with standfastctl move-voter ({PAGE}#afterwards)"
    if cluster.metadata == "zookeeper":
        return "the adopted cluster runs Kafka 3.9", f"standfastctl migrate ({PAGE}#afterwards)"
    return None
