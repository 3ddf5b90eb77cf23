"""What `last-stand` and `rejoin` have in common: a look at every voter, steps on them."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass, field
from typing import ClassVar

from standfast.common.servers import questions
from standfastctl import connect, tasks
from standfastctl.cluster.model import Cluster, Host, Voter
from standfastctl.cluster.observed.seen import Narrowed
from standfastctl.cluster.recovery.ensemble import Sight, sight
from standfastctl.cluster.system.shell import tool
from standfastctl.errors import RemoteError
from standfastctl.tasks import waiting
from standfastctl.tasks.midway import count_voters
from standfastctl.tasks.recovery.modes import MODES
from standfastctl.tasks.runner import Operation
from standfastd.servers.voters import BY_METADATA

LOOK = 20.0  # seconds for a machine to read its voter's data
STEP = 120.0  # seconds for one step on a machine: a voter is stopped, its data copied
PORT = 1.0  # seconds for a machine to answer or refuse at a port
SERVING = 60.0  # seconds for a voter to serve after its start


class NoQuorum(RemoteError):
    """No voter serves; `next` is the line that says what to do."""

    def __init__(self, hosts: Sequence[str], title: str = "ZooKeeper") -> None:
        """`hosts` are the hosts whose voter answers, and waits for a quorum."""
        super().__init__(f"{title} is not serving: it has no quorum, or is unreachable")
        self.next = "standfastctl status"
        if hosts:
            then = f"if that cannot be done soon: standfastctl last-stand {hosts[0]}"
            self.next = f"switch the unreachable machines on; {then}"


@dataclass
class OnVoters(Operation):
    """An operation for the voter `host`. It looks at all voters first, and locks only those that
    answer: it must not wait for dead machines again.
    """

    command: ClassVar[str]
    host: str
    seen: dict[str, Sight] = field(init=False)

    def cluster(self) -> Cluster:
        cluster = count_voters(super().cluster(), self.command)
        tasks.check_host(self.host, cluster.voters)
        self.seen = look(cluster)
        return cluster

    def machines(self, cluster: Cluster) -> list[str]:
        return [name for name, at in self.seen.items() if not at.complaint]


def look(cluster: Cluster, after: int | None = None, at: int | None = None) -> dict[str, Sight]:
    """Look at every voter's machine at once. With `after`, list each voter's changes after that
    transaction. With `at`, report the checksum of that transaction.
    """

    def one(name: str) -> Sight:
        return _look(cluster, cluster.voters[name], after, at)

    found = connect.each(cluster.voters, one)
    return {n: s if isinstance(s, Sight) else Sight(complaint=str(s)) for n, s in found.items()}


def _look(cluster: Cluster, voter: Voter, after: int | None, at: int | None) -> Sight:
    ports = _ports(cluster, voter)
    places = [f"{voter.address}:{port}" for port in ports]
    heard = questions.machines_that_answer(places, PORT)
    answers = frozenset(int(place.rpartition(":")[2]) for place in heard)
    if not answers:
        return Sight(complaint="no response on any port")
    others = {
        f"{v.address}:{cluster.quorum.ports[-1]}": name
        for name, v in cluster.voters.items()
        if name != voter.name
    }
    words = ["look", "--others", ",".join(others)]
    if after is not None:
        words += ["--after", str(after)]
    if at is not None:
        words += ["--at", str(at)]
    try:
        return sight(json.loads(step(cluster, voter.name, *words, seconds=LOOK)), others, answers)
    except (OSError, ValueError, KeyError, TypeError) as error:
        return Sight(complaint=str(error).removeprefix(f"{voter.name}: "), answers=answers)


def _ports(cluster: Cluster, voter: Voter) -> list[int]:
    mine = list(cluster.quorum.ports)
    return [*mine, cluster.ports.kafka] if isinstance(voter, Host) else mine


def step(cluster: Cluster, host: str, *words: str, seconds: float = STEP) -> str:
    """Run `standfast ensemble …` on a machine, and return its output. Raises OSError."""
    line = shlex.join(["standfast", "ensemble", "--service", cluster.quorum.service, *words])
    return connect.run(cluster, host, tool(line), seconds)


def narrow(cluster: Cluster, host: str, record: Narrowed) -> None:
    """Start a machine's voter with the record's voters alone. Raises OSError."""
    step(cluster, host, "narrow", "--record", json.dumps(asdict(record)))


def serves(cluster: Cluster, host: str, voters: Iterable[int], seconds: float = SERVING) -> None:
    """Wait until a machine's voter serves with exactly these voters. Raises OSError."""
    mode, wanted = MODES[cluster.metadata], frozenset(voters)
    every = mode.addresses(cluster)

    def there() -> str:
        try:
            members = mode.members(every[host], list(every.values()), PORT)
        except OSError as error:
            return f"it is not responding ({error})"
        return "" if members == wanted else f"it is serving with {sorted(members) or 'no voters'}"

    what = f"{cluster.quorum.title} on {host} to serve with the voters {sorted(wanted)}"
    waiting.until(there, seconds, what)


def serving(cluster: Cluster) -> list[str]:
    """Return the voters that serve, by address. Dead ones are left out because a client may
    wait for them. Raises NoQuorum if none serves.
    """
    every = MODES[cluster.metadata].addresses(cluster)
    modes = BY_METADATA[cluster.metadata].modes(every, PORT)
    if found := [every[name] for name, mode in modes.items() if mode]:
        return found
    raise NoQuorum([name for name in cluster.hosts if name in modes], cluster.quorum.title)
