"""Choose a leader for a partition that lost all in-sync replicas, and say what that costs.

Pure. Kafka never elects an out-of-sync replica by itself (unclean.leader.election.enable=false),
with good reason: records that the new leader lacks are lost on its followers too.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from standfastctl.cluster.words import listed


@dataclass(frozen=True)
class Copy:
    """One host's copy of a partition.

    `epoch` is the leader epoch of its last batch, and `end` the offset after that batch; in a
    damaged copy both describe the whole part. `high` is its high watermark. `fault` says what is
    damaged, "" for nothing. `noted` is the last epoch that it knows of. A host tells `noted`,
    `topic_id` and whether it was ever `compacted` only where all its copies are asked for.
    """

    epoch: int = -1
    end: int = 0
    high: int = 0
    fault: str = ""
    noted: int = -1
    topic_id: str = ""
    compacted: bool = False


@dataclass(frozen=True)
class Stranded:
    """A partition without a leader. `isr` and `replicas` name hosts. `copies` has the replicas of
    the hosts that answered; `silent` says why the others did not. `read` has each consumer's
    offset. `alive` names the hosts whose brokers are registered.
    """

    topic: str
    number: int
    isr: tuple[str, ...]
    replicas: tuple[str, ...]
    copies: Mapping[str, Copy]
    silent: Mapping[str, str]
    read: Mapping[str, int]
    alive: frozenset[str] = frozenset()

    @property
    def name(self) -> str:
        """The name as the operator types it: trades/3."""
        return f"{self.topic}/{self.number}"


@dataclass(frozen=True)
class Election:
    """`host` has the most complete replica. The records from offset `end` are lost, at least up to
    `known` (None: none are known). `held` says that the host's broker is not registered, and that
    its start gate waits for this decision.
    """

    host: str
    end: int
    known: int | None
    held: bool = False


def holding(found: Iterable[Stranded]) -> dict[str, str]:
    """Return the hosts whose start gate waits for a decision, each with the partition concerned.
    Their damaged replica is the last one in sync.
    """
    return {
        host: one.name
        for one in found
        for host in one.isr
        if len(one.isr) == 1 and host not in one.alive
        if host in one.copies and one.copies[host].fault
    }


def comes_back(one: Stranded, held: Collection[str]) -> bool:
    """Whether a partition needs no decision: a `held` host has an intact in-sync replica."""
    return any(h in held and h in one.copies and not one.copies[h].fault for h in one.isr)


def election(
    found: Stranded, gone: Collection[str] = (), held: Collection[str] = ()
) -> Election | str:
    """Choose the copy that is to lead. Returns a sentence instead where a better copy may still be
    had, or none can be used.

    `gone` are the hosts whose disks the operator calls destroyed. `held` are those whose start gate
    waits for this decision.
    """
    if ready := [host for host in found.isr if host in found.alive]:
        # An interrupted rescue marked this replica as in sync, but did not elect it.
        return Election(ready[0], found.copies.get(ready[0], Copy()).end, None)
    whole = [host for host in found.isr if host in found.copies and not found.copies[host].fault]
    if whole:
        return (
            f"{listed(whole)} has a complete replica, and its machine is up: start its broker "
            f"(journalctl -u kafka.service on {listed(whole)})"
        )
    # A start gate truncates a damaged replica to its intact part; a running broker does not.
    used = {
        host: copy
        for host, copy in found.copies.items()
        if not copy.fault or (copy.end and host in held)
    }
    if not used and set(found.replicas) <= set(gone):
        return (
            "every replica was destroyed, with all its records. To start it empty: standfastctl "
            f"replace {','.join(gone)} --discard"
        )
    if not used:
        return f"no usable replica: {_why(found)}; switch on a host that has one"
    known_to_be = {*found.isr, *found.copies, *gone}
    if others := [host for host in found.replicas if host not in known_to_be]:
        destroyed = ",".join([*gone, *others])
        return (
            f"{listed(others)} could not be reached, and may hold more records: switch it on "
            f"first, or if its disk is destroyed too: standfastctl rescue --gone {destroyed}"
        )
    best = max(used, key=lambda host: (used[host].epoch, used[host].end, host in found.alive))
    if best not in found.alive and best not in held:  # Kafka would elect a shorter replica
        return (
            f"{best} has the most complete replica, but its broker is not registered: start it "
            f"(journalctl -u kafka.service on {best})"
        )
    end = used[best].end
    beyond = [*found.read.values(), *(copy.high for copy in found.copies.values())]
    known = max(beyond, default=0)
    return Election(best, end, known if known > end else None, held=best not in found.alive)


def lost(found: Stranded, of: Election) -> str:
    """Describe the records that an election loses."""
    if of.host in found.isr and not of.held:
        now = f"{of.host} is in sync, but has not been elected yet"
        return f"{found.name}: {now}: electing it loses nothing more"
    gone = f"{found.name}: records acknowledged from offset {of.end} on are lost from the log"
    if of.known is None:
        return (
            f"{gone}; no reachable machine knows of any. To check against a feed's ledger: "
            "standfastctl audit"
        )
    readers = [name for name, at in found.read.items() if at > of.end]
    stored = f"; the sinks of {listed(readers)} keep those that they had read" if readers else ""
    count = of.known - of.end
    return f"{gone}: offsets {of.end} to {of.known - 1} at least, {count:,}{stored}"


def _why(found: Stranded) -> str:
    faults = {host: copy.fault for host, copy in found.copies.items() if copy.fault}
    return "; ".join(f"{host}: {why}" for host, why in {**faults, **found.silent}.items())
