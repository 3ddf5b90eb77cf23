"""Query a cluster's brokers and voters in parallel, each with a timeout, and print JSON.

`standfastctl status`, `plan` and `roll` run these queries on the control node; if that reaches the
hosts only by SSH, they run `standfast ask` on one of them. The request:

    {"parts": ["voters", "registry", "brokers", "topics", "groups", "offsets", "controls",
               "overrides"],
     "voters": {"kafka1": "198.18.0.11:2181"}, "brokers": {"kafka1": "198.18.0.11:9092"},
     "ids": {"kafka1": 1}, "groups": {"collector": ["trades"]}, "on_each_host": ["collector"]}

With "metadata": "kraft" the voters are controllers, each as "ID@HOST:PORT". During a migration
"beside" is such a request for the other quorum's voters, and its answer has the same key.

Each result is the data (its shape is in cluster/observed/snapshot.py), or {"complaint": the error}.
A complaint that begins with "not seen" means only that the wait ended too early to tell.
"""

from __future__ import annotations

import json
import threading
from concurrent.futures import Future, wait
from functools import partial
from typing import TYPE_CHECKING, Any

from standfast import deadlines
from standfast.deadlines import Deadline
from standfast.errors import UserError
from standfastd.servers import ask_kafka
from standfastd.servers.ask_kafka import Answer, complaint
from standfastd.servers.voters import BY_METADATA, Voters

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Mapping, Sequence

GRACE = 0.1  # seconds at least for the others to answer too, once the first did
UNSEEN = "not seen"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast ask`."""
    parser.add_argument("request", type=json.loads, help="the query, as JSON")
    parser.add_argument("--seconds", type=float, default=deadlines.LONGEST, help="at most")


def run(args: argparse.Namespace) -> int:
    """Ask, and print one JSON object."""
    print(json.dumps(servers(args.request, args.seconds)), flush=True)
    return 0


def servers(
    of: Mapping[str, Any], seconds: float | Deadline, reached: threading.Event | None = None
) -> dict[str, Any]:
    """Return the answers, by part, within `seconds` at most. `reached` is set when the first server
    answers.

    Questions about the whole cluster go only to servers that answered: a client that is given a
    dead server's address may wait for it.
    """
    deadline = seconds if isinstance(seconds, Deadline) else Deadline(seconds)
    parts, metadata = set(of["parts"]), of.get("metadata", "zookeeper")
    quorum = BY_METADATA[metadata]
    beside = begun(lambda: servers(of["beside"], deadline.limit)) if "beside" in of else None

    def of_server(question: Callable[[str, float], Answer], name: str, address: str) -> Answer:
        # The deadline decides when silence counts: this time-out only ends the thread.
        try:
            answer = question(address, deadline.limit + 2 * deadlines.MARGIN)
        except UserError as error:  # this machine has no identity: another may ask instead
            return complaint(str(error))
        if "complaint" not in answer:
            deadline.heard(name)
            if reached is not None:
                reached.set()
        return answer

    def of_each(
        kind: str, question: Callable[[str, float], Answer], needed_by: set[str]
    ) -> dict[str, Future[Answer]]:
        asked = of[kind] if parts & {kind, *needed_by} else {}
        return {n: begun(partial(of_server, question, n, at)) for n, at in asked.items()}

    voters = of_each("voters", partial(voter, quorum), {"registry"})
    brokers = of_each("brokers", ask_kafka.broker, parts - {"voters", "registry"})
    deadline.healthy = lambda: (
        len(_good(brokers, _knows)) == len(brokers)
        and (not voters or bool(_good(voters, quorum.informed)))
    )

    def of_cluster(
        among: Mapping[str, Future[Answer]],
        good: Callable[[Answer], bool],
        nobody: str,
        question: Callable[[list[str]], Answer],
    ) -> Answer:
        if not (names := first(among, good, deadline)):
            waiting = not all(future.done() for future in among.values())
            return silence(deadline) if waiting and not deadline.conclusive() else complaint(nobody)
        working: Future[None] = Future()
        deadline.expect(working)
        try:
            hurried = not deadline.healthy()
            answer = question(names)
            if hurried and _incomplete(answer) and deadline.healthy():  # they were only slow
                answer = question(_good(among, good))
            return answer
        finally:
            working.set_result(None)

    def of_voters() -> Answer:
        def asked(names: list[str]) -> Answer:
            return registry([of["voters"][n] for n in names], metadata, [*of["voters"].values()])

        nobody = f"no {quorum.TITLE} voter is serving: there is no quorum, or none is reachable"
        return of_cluster(voters, quorum.informed, nobody, asked)

    def of_kafka(question: Callable[[list[str], Deadline], Answer]) -> Answer:
        def asked(names: list[str]) -> Answer:
            return question([of["brokers"][name] for name in names], deadline)

        return of_cluster(brokers, _knows, "no broker is reachable", asked)

    def of_broker(name: str) -> Answer:
        answer = answered(brokers[name], deadline)
        if "complaint" in answer:
            return answer
        return of_kafka(partial(ask_kafka.overrides, of["ids"][name]))

    pending = {("voters", name): future for name, future in voters.items()}
    pending |= {("brokers", name): future for name, future in brokers.items()}
    if "registry" in parts:
        pending["registry", ""] = begun(of_voters)
    if "topics" in parts:
        pending["topics", ""] = begun(lambda: of_kafka(ask_kafka.topics))
    if "groups" in parts:
        apart = of.get("on_each_host", ())
        groups = partial(ask_kafka.groups, of["groups"], hosts=of["brokers"], on_each_host=apart)
        pending["groups", ""] = begun(lambda: of_kafka(groups))
    if "offsets" in parts:
        pending["offsets", ""] = begun(lambda: of_kafka(partial(ask_kafka.offsets, of["groups"])))
    if "controls" in parts:
        controls = partial(ask_kafka.controls, of["groups"])
        pending["controls", ""] = begun(lambda: of_kafka(controls))
    if "overrides" in parts:
        for name in of["brokers"]:
            pending["overrides", name] = begun(partial(of_broker, name))
    wanted = [future for (part, _), future in pending.items() if part in parts]
    if not deadline.wait(wanted):
        wait(wanted, 2 * deadlines.TICK)  # those that waited for a silent server say so
    found: dict[str, Any] = {}
    for (part, name), future in pending.items():
        if part not in parts:
            continue
        answer = future.result() if future.done() else silence(deadline)
        if part == "groups" and "complaint" in answer:
            found |= {"groups": dict.fromkeys(of["groups"], answer), "ends": answer}
        elif part == "groups":
            found |= answer
        elif part == "controls":
            found[part] = answer.get("controls") or dict.fromkeys(of["groups"], answer)
        elif name:
            found.setdefault(part, {})[name] = answer
        else:
            found[part] = answer
    if "voters" in found:
        found["voters"] = quorum.together(found["voters"])
    return found | ({"beside": beside.result().get("voters", {})} if beside else {})


def begun(question: Callable[[], Answer]) -> Future[Answer]:
    """Ask in a thread that nobody has to wait for: the program may end before it does."""
    future: Future[Answer] = Future()

    def ask() -> None:
        try:
            future.set_result(question())
        except Exception as error:  # noqa: BLE001, as an executor does: for whoever asks
            future.set_exception(error)

    threading.Thread(target=ask, daemon=True).start()
    return future


def answered(future: Future[Answer], deadline: Deadline) -> Answer:
    """Return the answer, or a complaint if the deadline passes first."""
    return future.result() if deadline.wait([future]) else silence(deadline)


def silence(deadline: Deadline) -> Answer:
    """The complaint about an answer that has not come."""
    what = "no answer" if deadline.conclusive() else UNSEEN
    return complaint(f"{what} within {min(round(deadline.elapsed(), 1), deadline.limit):g} s")


def first(
    pending: Mapping[str, Future[Answer]], good: Callable[[Answer], bool], deadline: Deadline
) -> list[str]:
    """Return who has a `good` answer, soon after the first such; [] if nobody by the deadline."""
    while True:
        waiting = [future for future in pending.values() if not future.done()]
        if _good(pending, good):
            wait(waiting, min(max(GRACE, deadline.elapsed() / 2), deadline.remaining()))
            break
        if not waiting or not deadline.wait(waiting, any_one=True):
            break
    return _good(pending, good)


def _good(pending: Mapping[str, Future[Answer]], good: Callable[[Answer], bool]) -> list[str]:
    return [name for name, f in pending.items() if f.done() and good(f.result())]


def _knows(broker: Answer) -> bool:
    return "brokers" in broker


def _incomplete(answer: Answer) -> bool:
    parts = [answer, *answer.get("groups", {}).values()]
    return any(part.get("complaint") or part.get("unset") for part in parts)


def voter(kind: Voters, address: str, seconds: float) -> Answer:
    """What one voter says."""
    try:
        return kind.voter(address, seconds)
    except OSError as error:
        return complaint(f"{address} is unreachable ({error.strerror or error})")


def registry(
    addresses: Sequence[str], metadata: str = "zookeeper", every: Sequence[str] = ()
) -> Answer:
    """What the voters at `addresses` hold of Kafka. `every` may name the other voters too."""
    try:
        return BY_METADATA[metadata].registry(addresses, every or addresses, deadlines.answering())
    except OSError as error:
        return complaint(error)
