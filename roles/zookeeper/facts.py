"""What a voter holds on its disk."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from pyinfra.api import FactBase

from standfastctl.cluster.files.layout import (
    DATA,
    INITIALIZE,
    META,
    MYID,
    SNAPSHOTS,
    TRANSACTIONS,
)


@dataclass(frozen=True)
class VoterState:
    """A voter's disk. `has_data`: it has a snapshot, a log or an epoch. `may_begin`: it was told
    that it may begin empty. `has_kafka`: a broker's data are on the machine.
    """

    number: int | None = None
    has_data: bool = False
    may_begin: bool = False
    has_kafka: bool = False


class Voter(FactBase[VoterState]):
    """A voter's number, whether it holds data, and whether the machine has a broker's."""

    default = VoterState

    def command(self) -> str:
        return (
            f"if [ -s {MYID} ]; then echo myid $(cat {MYID}); fi; "
            f"if [ -e {INITIALIZE} ]; then echo initialize; fi; "
            f"if [ -e {META} ]; then echo kafka; fi; "
            f"find {SNAPSHOTS}/version-2 {TRANSACTIONS}/version-2 "
            "\\( -name 'snapshot.*' -o -name 'log.*' \\) "
            "-printf 'data\\n' -quit 2>/dev/null; "
            # A voter that never had a tree writes epoch -1, one that just began 0.
            f"if grep -qsEv '^(0|-1)$' {SNAPSHOTS}/version-2/currentEpoch; then echo data; fi"
        )

    def process(self, output: Iterable[str]) -> VoterState:
        lines = list(output)
        number = next((int(line.split()[1]) for line in lines if line.startswith("myid ")), None)
        return VoterState(number, "data" in lines, "initialize" in lines, "kafka" in lines)


def may_bootstrap(
    voters: Mapping[str, VoterState], others: Mapping[str, VoterState] | None = None
) -> bool:
    """Whether the ensemble may begin empty. It may only if all voters were asked and none holds
    data, and no host, with a voter or without (`others`), holds Kafka's data.

    Raises ValueError if a majority is empty and some voter is not: the empty voters could elect an
    empty tree, and the others would discard theirs. Also raises it if all voters are empty while
    Kafka has data: an empty tree knows none of the topics.
    """
    empty = [name for name, voter in voters.items() if not voter.has_data]
    brokers = [name for name, one in {**voters, **(others or {})}.items() if one.has_kafka]
    if len(empty) == len(voters) and not brokers:
        return True
    if len(empty) * 2 <= len(voters):
        return False
    having = ", ".join(name for name in voters if name not in empty)
    if not having:
        raise ValueError(
            f"no voter holds data, but Kafka has data on {', '.join(brokers)}: an empty ensemble "
            "would know none of its topics. standfastctl restore recovers them, even without a "
            f"backup; only if you no longer need the records, move {DATA} away on every host"
        )
    raise ValueError(
        f"{', '.join(empty)} hold no data, {having} does: a leader can be elected safely only by "
        "a majority that holds data. standfastctl status shows the command that recovers them"
    )
