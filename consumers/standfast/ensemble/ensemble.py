"""A voter's ensemble, as its machine knows it: where everything lies, what is there, who serves.

While a record lies on a machine its voter is started with the record's voters, whoever starts it,
after a power cut as well. standfast.ensemble.command writes and removes it.
"""

from __future__ import annotations

import json
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from standfast import textfile
from standfast.clients import read_properties
from standfast.errors import Failure, UserError
from standfast.on_disk import layout, zookeeper
from standfast.servers import questions

if TYPE_CHECKING:
    from collections.abc import Sequence

PROPERTIES = "zookeeper.properties"
RECORD = "record.json"
ANSWER = 2.0  # seconds for a voter's answer
HEARD = 1.0  # seconds for a machine to answer or refuse at a port


@dataclass(frozen=True)
class Record:
    """An ensemble that was narrowed: its `voters` by number, since when (Unix seconds), by whom;
    the last epoch and transaction of the data that it began with.
    """

    voters: tuple[int, ...]
    since: float
    by: str
    epoch: int
    zxid: int

    def dump(self) -> str:
        """Return the record as its file's JSON."""
        return json.dumps(asdict(self)) + "\n"

    @classmethod
    def load(cls, text: str) -> Record:
        """Parse what `dump` returned. Raises ValueError if `text` is no record."""
        try:
            c = json.loads(text)
            voters = tuple(sorted(map(int, c["voters"])))
            return cls(voters, float(c["since"]), str(c["by"]), int(c["epoch"]), int(c["zxid"]))
        except (KeyError, TypeError) as error:
            raise ValueError(f"not a record of an ensemble ({error!r})") from error


@dataclass(frozen=True)
class Places:
    """Where everything lies on a voter's machine."""

    set: Path = layout.SETS / "zookeeper/current"
    narrowed: Path = layout.NARROWED
    dropin: Path = layout.UNITS / "zookeeper.service.d/ensemble.conf"
    home: Path = layout.ZOOKEEPER

    @property
    def data(self) -> Path:
        """The snapshots."""
        return self.home / "data" / "version-2"

    @property
    def log(self) -> Path:
        """The transactions."""
        return self.home / "log" / "version-2"

    @property
    def left_out(self) -> Path:
        """A file that keeps this voter from starting, also while no other voter is in reach. It
        exists from when the voter was left out until it is brought back.
        """
        return self.home / "left-out"

    def record(self) -> Record | None:
        """The record, None where there is none. Raises Failure where it makes no sense."""
        path = self.narrowed / RECORD
        try:
            return Record.load(path.read_text(encoding="utf-8"))
        except FileNotFoundError:
            return None
        except (OSError, ValueError) as error:
            raise Failure(str(path), str(error)) from error

    def partners(self, number: int) -> frozenset[int]:
        """The other voters of the record, if it names the voter `number`. Raises Failure."""
        record = self.record()
        return frozenset(record.voters if record and number in record.voters else ()) - {number}

    def settings(self) -> dict[str, str]:
        """The inventory's settings of this voter. Raises UserError."""
        return read_properties(self.set / PROPERTIES)


def look(
    places: Places,
    after: int | None = None,
    at: int | None = None,
    others: Sequence[str] = (),
) -> dict[str, Any]:
    """Return the state of this voter. Raises Failure if its data cannot be read.

    "id"; "record": {…} or null; "mode": "leader", "follower", or "" if it does not serve;
    "members": the voters it serves with; "holds": whether it has data; "fault": why the data are
    unusable; "epoch" and "zxid": the last in its data; "logged": the last zxid in its log (-1:
    none); "at": the checksum of transaction `at`, null if no log holds it; "changes": the changes
    after `after`; "hears": the `others` ("host:port") whose machine accepts or refuses a
    connection.
    """
    settings, record = places.settings(), places.record()
    number = voter(settings)
    address = (
        f"{own_address(settings)}:{settings.get('clientPort') or settings['secureClientPort']}"
    )
    try:
        mode = questions.zookeeper_mode(address, ANSWER)
        members = sorted(questions.zookeeper_members(address, ANSWER))
    except OSError:
        mode, members = "", []
    try:
        fault = zookeeper.fault(places.data, places.log)
        zxid, logged = zookeeper.last(places.data, places.log), zookeeper.logged(places.log)
        there = None if at is None else zookeeper.checksum(places.log, at)
        changes = [] if after is None else zookeeper.changes(places.log, after)
    except OSError as error:
        raise Failure(str(places.home), f"cannot be read: {error}") from error
    return {
        "id": number,
        "record": asdict(record) if record else None,
        "mode": mode,
        "members": members,
        "holds": zxid >= 0,
        "fault": fault,
        "epoch": _epoch(places),
        "zxid": zxid,
        "logged": logged,
        "at": there,
        "changes": changes,
        "hears": questions.machines_that_answer(others, HEARD),
    }


def own_address(settings: dict[str, str]) -> str:
    """Where a voter listens for its clients, with TLS or without."""
    return settings.get("clientPortAddress") or settings.get("secureClientPortAddress", "")


def voter(settings: dict[str, str]) -> int:
    """A voter's number: the one of its own address."""
    own = own_address(settings)
    for name, value in settings.items():
        if name.startswith("server.") and value.partition(":")[0] == own:
            return int(name.removeprefix("server."))
    raise UserError(PROPERTIES, f"names no voter at {own or 'its own address'}")


def _epoch(places: Places) -> int:
    """Return the last epoch in which the voter followed or led; -1 for none."""
    try:
        return int((places.data / "currentEpoch").read_text())
    except (OSError, ValueError):
        return -1


def serving(others: Sequence[str], timeout: float) -> dict[str, frozenset[int]]:
    """The other voters ("host:port") that serve, each with the voters of its ensemble; all are
    asked at once, for `timeout` seconds.
    """
    found = questions.each(questions.zookeeper_members, {at: at for at in others}, timeout)
    return {at: of for at, of in found.items() if of}


def leave_out(places: Places) -> None:
    """Note that this voter was left out. Raises OSError."""
    textfile.write(
        places.left_out, "standfastctl rejoin takes this away; without it this voter starts\n"
    )
