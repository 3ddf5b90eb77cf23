"""A partition whose in-sync copies are all gone: which other copy may lead it, and what that costs.

Pure. Kafka elects nobody out of sync by itself (unclean.leader.election.enable=false), and is
right: whatever the copy that leads does not have is gone, on the others too once they follow it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from cluster.words import listed


@dataclass(frozen=True)
class Copy:
    """One host's copy of a partition.

    `epoch` is the leader epoch of its last batch, and `end` the offset after that batch; in a
    damaged copy both describe the whole part. `high` is its high watermark. `fault` says what is
    damaged, "" for nothing. `noted` is the last epoch that it knows of. A host tells `noted` and
    `topic_id` only where all its copies are asked for.
    """

    epoch: int = -1
    end: int = 0
    high: int = 0
    fault: str = ""
    noted: int = -1
    topic_id: str = ""


@dataclass(frozen=True)
class Stranded:
    """A partition without a leader. `isr`, and all `replicas`, by host; `copies` of those that
    could be asked; `silent`: why the others could not; `read`: up to where each consumer had read;
    `alive`: the hosts whose brokers are registered.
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
        """As it is typed: trades/3."""
        return f"{self.topic}/{self.number}"


@dataclass(frozen=True)
class Election:
    """`host` has the most complete copy; the records from offset `end` on are lost, up to `known`
    at least (None: nobody knows of any). `held`: its broker is not registered; its start gate lets
    it start once this is decided.
    """

    host: str
    end: int
    known: int | None
    held: bool = False


def holding(found: Iterable[Stranded]) -> dict[str, str]:
    """The hosts whose start gate waits for a decision, each with the partition that it is about:
    their damaged copy is the last one in sync.
    """
    return {
        host: one.name
        for one in found
        for host in one.isr
        if len(one.isr) == 1 and host not in one.alive
        if host in one.copies and one.copies[host].fault
    }


def comes_back(one: Stranded, held: Collection[str]) -> bool:
    """Whether it needs no decision of its own: a host of `held` has a whole copy in sync."""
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
        # An election that was interrupted: it was named as in sync, and nobody elected it since.
        return Election(ready[0], found.copies.get(ready[0], Copy()).end, None)
    whole = [host for host in found.isr if host in found.copies and not found.copies[host].fault]
    if whole:
        return (
            f"{listed(whole)} has all of it, and its machine answers: start its broker "
            f"(journalctl -u kafka.service on {listed(whole)})"
        )
    # A gate cuts a damaged copy down to its whole part; a broker that runs does not.
    used = {
        host: copy
        for host, copy in found.copies.items()
        if not copy.fault or (copy.end and host in held)
    }
    if not used:
        return f"no copy can be used: {_why(found)}; switch on whoever holds one"
    known_to_be = {*found.isr, *found.copies, *gone}
    if others := [host for host in found.replicas if host not in known_to_be]:
        return (
            f"{listed(others)} could not be asked, and may hold more: switch it on first, or where "
            f"its disk is destroyed as well: fab rescue --gone {','.join(others)}"
        )
    best = max(used, key=lambda host: (used[host].epoch, used[host].end, host in found.alive))
    if best not in found.alive and best not in held:  # Kafka would elect another, which has less
        return (
            f"{best} has the most of it, and its broker is not registered: start it "
            f"(journalctl -u kafka.service on {best})"
        )
    end = used[best].end
    beyond = [*found.read.values(), *(copy.high for copy in found.copies.values())]
    known = max(beyond, default=0)
    return Election(best, end, known if known > end else None, held=best not in found.alive)


def lost(found: Stranded, of: Election) -> str:
    """What an election costs, in sentences."""
    if of.host in found.isr and not of.held:
        now = f"{of.host} is in sync, and nobody elected it yet"
        return f"{found.name}: {now}: no more is lost by that"
    gone = f"{found.name}: what was acknowledged from offset {of.end} on is lost for the log"
    if of.known is None:
        return f"{gone}; nobody that could be asked knows of any. A feed's ledger does: fab audit"
    readers = [name for name, at in found.read.items() if at > of.end]
    stored = f"; the sinks of {listed(readers)} hold what they had read of it" if readers else ""
    count = of.known - of.end
    return f"{gone}: offsets {of.end} to {of.known - 1} at least, {count:,}{stored}"


def _why(found: Stranded) -> str:
    faults = {host: copy.fault for host, copy in found.copies.items() if copy.fault}
    return "; ".join(f"{host}: {why}" for host, why in {**faults, **found.silent}.items())
