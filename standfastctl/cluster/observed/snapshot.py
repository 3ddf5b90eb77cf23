"""Parse a cluster's answers (plain JSON) into a typed Snapshot.

Asking and parsing are separate, so that the answers of a real degraded cluster can be stored
(tests/unit/snapshots) and judged again. A malformed answer becomes a complaint, and a complaint is
unhealthy: nothing passes for healthy because it could not be read.

    {"at": 1763940000.1,
     "voters":    {"kafka1": {"conf": "…", "mntr": "…"}},      four-letter words' answers
     "registry":  {"nodes": {"/brokers/ids/1": {…}, "/controller": {…}, "/cluster/id": {…},
                           "/standfast/last-stand": {…}}},
     "brokers":   {"kafka1": {"brokers": {"1": "198.18.0.11:9092"}}},
     "topics":    {"topics": {"trades": {"partitions": [[leader, [replicas], [isr]], …],
                                         "settings": {…}, "own": {…}}},
                   "unset": ""},
     "machines":  {"kafka1": {what asking/look.py prints}},
     "groups":    {"collector": {"committed": {"trades": {"0": 7}}, "waiting": null,
                                 "held": {}, "members": 3,
                                 "behind": [{the fields of a Position}]}},
     "ends":      {"ends": {"trades": {"0": 9}}},
     "offsets":   {"commits": {"billing": [["trades", 0, 7, "metadata"]]}, "lag": {"billing": 2}},
     "controls":  {"collector": {the fields of a Control}},
     "overrides": {"kafka1": {"settings": {"num.io.threads": "16"}}},
     "by": ""}

KRaft's controllers answer two parts in other words (standfastd.servers.ask_kraft):

     "voters":    {"kafka1": {"state": "leader", "members": ["1001@198.18.0.11:9093", …],
                              "synced": 2, "trouble": ""}},
     "registry":  {"brokers": {"1": "198.18.0.11:9092"}, "fenced": [2], "cluster_id": "…",
                   "controller": 1001, "last_stand": null, "features": {"metadata.version": 30}},

Any of these answers may be {"complaint": "one sentence"} instead.

Over 300 lines: the shapes above and their parsers are to be read together.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

from pydantic import TypeAdapter, ValidationError

from standfastctl.cluster.observed.seen import (
    NOT_ASKED,
    BrokerSeen,
    Control,
    GroupSeen,
    LastStand,
    MachineSeen,
    Narrowed,
    OffsetsSeen,
    OverridesSeen,
    Partition,
    Position,
    Registry,
    Snapshot,
    TopicSeen,
    TopicsSeen,
    VoterSeen,
)

Answer = Mapping[str, Any]
NONSENSE = "an invalid response"
MISSHAPEN = (KeyError, ValueError, TypeError, AttributeError)  # what reading such an answer raises
LAST_STAND = "/standfast/last-stand"  # in ZooKeeper: the guardians' record
UNIT = {
    "ActiveState", "SubState", "UnitFileState", "MainPID", "NeedDaemonReload", "LoadState",
    "NRestarts", "ActiveEnterTimestampMonotonic", "Result", "StatusText",
}  # fmt: skip


def snapshot(answers: Answer) -> Snapshot:
    """Read the answers of a whole cluster. A part that is missing or makes no sense becomes a
    complaint; nothing is raised for it.
    """
    machines: dict[str, MachineSeen] = {}
    unasked: dict[str, str] = {}
    for name, answer in answers.get("machines", {}).items():
        try:
            machines[name] = machine(answer)
        except OSError as error:
            unasked[name] = str(error)
        except MISSHAPEN as error:
            unasked[name] = _nonsense(error)
    return Snapshot(
        at=float(answers.get("at", 0.0)),
        voters={n: voter(a) for n, a in answers.get("voters", {}).items()},
        registry=registry(answers.get("registry", {"complaint": NOT_ASKED})),
        brokers={n: broker(a) for n, a in answers.get("brokers", {}).items()},
        topics=topics(answers.get("topics", {"complaint": NOT_ASKED})),
        machines=machines,
        unasked=unasked,
        groups={n: group(a) for n, a in answers.get("groups", {}).items()},
        ends=ends(answers.get("ends", {})),
        overrides={n: overrides(a) for n, a in answers.get("overrides", {}).items()},
        offsets=offsets(answers.get("offsets", {"complaint": NOT_ASKED})),
        controls={n: control(a) for n, a in answers.get("controls", {}).items()},
        by=str(answers.get("by", "")),
        beside={n: voter(a) for n, a in answers.get("beside", {}).items()},
    )


# --- the cluster ---


def voter(answer: Answer) -> VoterSeen:
    """Parse what a voter said."""
    return _read(_voter, answer, lambda why: VoterSeen(complaint=why))


def _voter(answer: Answer) -> VoterSeen:
    if "state" in answer:
        count = None if answer["synced"] is None else int(answer["synced"])
        members = tuple(map(str, answer["members"]))
        return VoterSeen(str(answer["state"]), members, count, trouble=str(answer["trouble"]))
    figures = dict(line.split("\t", 1) for line in answer["mntr"].splitlines() if "\t" in line)
    state, synced = figures.get("zk_server_state", ""), figures.get("zk_synced_followers", "")
    # The leader's figure includes followers that are not voters yet, or no longer.
    others = float(figures.get("zk_synced_non_voting_followers", 0))
    return VoterSeen(
        state=state if state in ("leader", "follower") else "",
        members=tuple(
            line.removesuffix(":participant")
            for line in answer["conf"].splitlines()
            if line.startswith("server.")
        ),
        synced=int(float(synced) - others) if synced else None,
    )


def registry(answer: Answer) -> Registry:
    """Parse Kafka's registrations, from KRaft's metadata or ZooKeeper's nodes."""
    return _read(_registry, answer, lambda why: Registry(complaint=why))


def _registry(answer: Answer) -> Registry:
    if "fenced" in answer:
        return Registry(
            {int(number): str(at) for number, at in answer["brokers"].items()},
            answer["cluster_id"],
            answer["controller"],
            last_stand=last_stand(answer["last_stand"]),
            fenced=frozenset(map(int, answer["fenced"])),
            features={name: int(level) for name, level in answer["features"].items()},
            unknown=tuple(map(int, answer.get("unknown", ()))),
        )
    nodes = answer["nodes"]
    brokers = {
        int(path.rpartition("/")[2]): _listens(content)
        for path, content in nodes.items()
        if path.startswith("/brokers/ids/")
    }
    identity, controller = nodes.get("/cluster/id") or {}, nodes.get("/controller") or {}
    return Registry(
        brokers,
        identity.get("id"),
        controller.get("brokerid"),
        last_stand=last_stand(nodes.get(LAST_STAND)),
    )


def _listens(registration: Answer) -> str:
    """Return a broker's address from `endpoints`: with TLS only, `host` and `port` are empty."""
    first, *_ = registration["endpoints"]
    return str(first).rpartition("://")[2]


def last_stand(record: Mapping[str, Any] | None) -> LastStand | None:
    """A guardian's record, None where there is none. Raises KeyError, TypeError, ValueError."""
    if record is None:
        return None
    topics = tuple(record.get("topics", ()))
    return LastStand(int(record["survivor"]), float(record["since"]), topics)


def narrowed(record: Mapping[str, Any] | None) -> Narrowed | None:
    """An operator's record, None where there is none. Raises KeyError, TypeError, ValueError."""
    if record is None:
        return None
    return Narrowed(
        tuple(map(int, record["voters"])),
        float(record["since"]),
        str(record["by"]),
        int(record["epoch"]),
        int(record["zxid"]),
    )


def broker(answer: Answer) -> BrokerSeen:
    """What a broker said itself."""

    def parse(a: Answer) -> BrokerSeen:
        return BrokerSeen({int(n): str(at) for n, at in a["brokers"].items()})

    return _read(parse, answer, lambda why: BrokerSeen(complaint=why))


def topics(answer: Answer) -> TopicsSeen:
    """Every topic, the internal ones too."""
    return _read(_topics, answer, lambda why: TopicsSeen(complaint=why))


def _topics(answer: Answer) -> TopicsSeen:
    found = {
        name: TopicSeen(
            name,
            tuple(
                Partition(int(leader), tuple(map(int, replicas)), tuple(map(int, isr)))
                for leader, replicas, isr in topic["partitions"]
            ),
            topic["settings"],
            topic["own"],
        )
        for name, topic in answer["topics"].items()
    }
    if silent := [name for name, topic in found.items() if not topic.partitions]:
        raise ValueError(f"no partition of {silent[0]}")  # each topic has one at least
    untold = (
        f"no settings were reported for {name}" for name, t in found.items() if not t.settings
    )
    allowed = frozenset((who, kind, on, what) for who, kind, on, what in answer.get("grants", ()))
    limited = {(who, what): int(most) for who, what, most in answer.get("quotas", ())}
    unset = answer.get("unset") or next(untold, "")
    known = frozenset(map(str, answer.get("passwords", ())))
    return TopicsSeen(found, unset=unset, grants=allowed, quotas=limited, passwords=known)


def group(answer: Answer) -> GroupSeen:
    """A consumer group's positions."""
    return _read(
        lambda a: GroupSeen(
            _offsets(a["committed"]),
            None if a["waiting"] is None else float(a["waiting"]),
            held=_offsets(a.get("held", {})),
            behind=tuple(Position(**at) for at in a.get("behind", ())),
            members=a.get("members"),
        ),
        answer,
        lambda why: GroupSeen(complaint=why),
    )


def ends(answer: Answer) -> Mapping[str, Mapping[int, int]]:
    """The high watermarks that could be read."""
    return _read(lambda a: _offsets(a["ends"]), answer, lambda _: {})


def offsets(answer: Answer) -> OffsetsSeen:
    """Every group's commits."""

    def parse(a: Answer) -> OffsetsSeen:
        return OffsetsSeen({
            name: {(topic, int(n)): (int(offset), str(text)) for topic, n, offset, text in commits}
            for name, commits in a["commits"].items()
        }, lag=dict(a.get("lag", {})))  # fmt: skip

    return _read(parse, answer, lambda why: OffsetsSeen(complaint=why))


def control(answer: Answer) -> Control:
    """A consumer's note."""
    return _read(_controls().validate_python, answer, lambda why: Control(complaint=why))


@cache
def _controls() -> TypeAdapter[Control]:
    return TypeAdapter(Control)


def overrides(answer: Answer) -> OverridesSeen:
    """A broker's dynamic settings."""
    return _read(
        lambda a: OverridesSeen({str(n): str(v) for n, v in a["settings"].items()}),
        answer,
        lambda why: OverridesSeen(complaint=why),
    )


def _offsets(found: Mapping[str, Mapping[str, int]]) -> dict[str, dict[int, int]]:
    return {topic: {int(p): int(n) for p, n in of.items()} for topic, of in found.items()}


def _read[T](parse: Callable[[Answer], T], answer: Answer, complain: Callable[[str], T]) -> T:
    try:
        return complain(str(answer["complaint"])) if "complaint" in answer else parse(answer)
    except MISSHAPEN as error:
        return complain(_nonsense(error))


def _nonsense(error: Exception) -> str:
    return f"{NONSENSE} ({type(error).__name__}: {error})"


# --- a machine ---


def machine(answer: Answer) -> MachineSeen:
    """Read what asking/look.py printed: its keys are the fields of MachineSeen.

    Raises OSError where the answer is a complaint, and one of MISSHAPEN where it makes no sense.
    """
    if "complaint" in answer:
        raise OSError(answer["complaint"])
    if answer["sets"] and not answer["units"]:
        raise OSError("systemd did not report the state of its units")
    # Other programs write these two records, with other keys than our classes have.
    records = {
        "last_stand": last_stand(answer.get("last_stand")),
        "ensemble": narrowed(answer.get("ensemble")),
    }
    try:
        return _machines().validate_python({**answer, **records}, extra="forbid")
    except ValidationError as error:  # its own text takes several lines
        first = error.errors()[0]
        raise ValueError(f"{'.'.join(map(str, first['loc']))}: {first['msg']}") from None


@cache
def _machines() -> TypeAdapter[MachineSeen]:
    return TypeAdapter(MachineSeen)
