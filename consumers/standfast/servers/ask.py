"""What a cluster's Kafka and ZooKeeper say, as JSON: everything at once, each question in time.

`fab status`, `plan` and `roll` ask with this from the controller; where that reaches the hosts by
SSH alone, `standfast ask` prints the same on one of them. What is asked, and of whom:

    {"parts": ["voters", "registry", "brokers", "topics", "groups", "overrides"],
     "voters": {"kafka1": "198.18.0.11:2181"}, "brokers": {"kafka1": "198.18.0.11:9092"},
     "ids": {"kafka1": 1}, "groups": {"collector": ["trades"]}}

Each answer is what was seen (cluster/observed/snapshot.py says of which shape), or {"complaint":
why not}.
"""

from __future__ import annotations

import json
import threading
import time
from concurrent.futures import FIRST_COMPLETED, Future, wait
from functools import partial
from typing import TYPE_CHECKING, Any

from standfast import clients
from standfast.servers import ask_kafka, questions
from standfast.servers.ask_kafka import ONE, PATIENCE, Answer, complaint, left

if TYPE_CHECKING:
    import argparse
    from collections.abc import Callable, Mapping, Sequence

GRACE = 0.1  # seconds for the others to answer too, once the first did
LAST_STAND = "/standfast/last-stand"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """The options of `standfast ask`."""
    parser.add_argument("request", type=json.loads, help="what to ask, as JSON")
    parser.add_argument("--seconds", type=float, default=PATIENCE, help="for all of it")


def run(args: argparse.Namespace) -> int:
    """Ask, and print one JSON object."""
    print(json.dumps(servers(args.request, args.seconds)), flush=True)
    return 0


def servers(
    of: Mapping[str, Any], seconds: float, reached: threading.Event | None = None
) -> dict[str, Any]:
    """Return the answers, by part, within `seconds`. `reached` is set when the first server
    answers.

    Questions about the whole cluster go only to servers that answered: a client that is given a
    dead server's address may wait for it.
    """
    until = time.monotonic() + seconds
    quick = min(until, time.monotonic() + PATIENCE)
    parts = set(of["parts"])
    pending: dict[tuple[str, str], Future[Answer]] = {}

    def of_server(question: Callable[[str], Answer], address: str) -> Answer:
        answer = question(address)
        if reached is not None and "complaint" not in answer:
            reached.set()
        return answer

    if {"voters", "registry"} & parts:
        for name, at in of["voters"].items():
            pending["voters", name] = begun(partial(of_server, voter, at))
    if {"brokers", "topics", "groups", "overrides"} & parts:
        for name, at in of["brokers"].items():
            pending["brokers", name] = begun(partial(of_server, ask_kafka.broker, at))
    voters = {name: pending[part, name] for part, name in pending if part == "voters"}
    brokers = {name: pending[part, name] for part, name in pending if part == "brokers"}

    def of_zookeeper() -> Answer:
        serving = first(voters, lambda a: "zk_server_state" in a.get("mntr", ""), quick)
        if not serving:
            return complaint("no ZooKeeper serves: there is no quorum, or none is in reach")
        return registry([of["voters"][name] for name in serving], quick)

    def of_kafka(question: Callable[[list[str], float], Answer]) -> Answer:
        answering = first(brokers, lambda a: "brokers" in a, quick)
        if not answering:
            return complaint("no broker answers")
        return question([of["brokers"][name] for name in answering], quick)

    def of_broker(name: str) -> Answer:
        answer = brokers[name].result()
        if "complaint" in answer:
            return answer
        return of_kafka(lambda b, u: ask_kafka.overrides(of["ids"][name], b, u))

    if "registry" in parts:
        pending["registry", ""] = begun(of_zookeeper)
    if "topics" in parts:
        pending["topics", ""] = begun(lambda: of_kafka(ask_kafka.topics))
    if "groups" in parts:
        groups = of["groups"]
        pending["groups", ""] = begun(lambda: of_kafka(lambda b, u: ask_kafka.groups(groups, b, u)))
    if "overrides" in parts:
        for name in of["brokers"]:
            pending["overrides", name] = begun(partial(of_broker, name))
    found: dict[str, Any] = {}
    for (part, name), future in pending.items():
        if part not in parts:
            continue
        answer = answered(future, until, seconds)
        if part == "groups" and "complaint" in answer:
            found |= {"groups": dict.fromkeys(of["groups"], answer), "ends": answer}
        elif part == "groups":
            found |= answer
        elif name:
            found.setdefault(part, {})[name] = answer
        else:
            found[part] = answer
    return found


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


def answered(future: Future[Answer], until: float, seconds: float) -> Answer:
    """Return the answer, or a complaint if none came by `until`. `seconds` is for its text."""
    try:
        return future.result(max(0.0, until - time.monotonic()))
    except TimeoutError:
        return complaint(f"no answer within {seconds:g} s")


def first(
    pending: Mapping[str, Future[Answer]], good: Callable[[Answer], bool], until: float
) -> list[str]:
    """Return who has a `good` answer, GRACE after the first such; [] if nobody by `until`."""
    waiting = set(pending.values())
    while waiting and (seconds := until - time.monotonic()) > 0:
        done, waiting = wait(waiting, seconds, FIRST_COMPLETED)
        if any(good(future.result()) for future in done):
            wait(waiting, GRACE)
            break
    return [name for name, f in pending.items() if f.done() and good(f.result())]


# --- ZooKeeper ---


def voter(address: str) -> Answer:
    """A voter's answers to `conf` and `mntr`."""
    try:
        return {w: questions.zookeeper_answer(address, w, ONE) for w in ("conf", "mntr")}
    except OSError as error:
        return complaint(f"{address} does not answer ({error})")


def registry(addresses: Sequence[str], until: float | None = None) -> Answer:
    """What ZooKeeper holds of Kafka; only the voters at `addresses` are asked."""
    try:
        return {"nodes": nodes(addresses, left(until))}
    except OSError as error:
        return complaint(error)


def nodes(addresses: Sequence[str], timeout: float) -> dict[str, Any]:
    """{path: content} of the brokers, the cluster's id, the controller and the guardians' record.

    Raises OSError with one sentence where ZooKeeper cannot be asked within `timeout` seconds.
    """
    from kazoo.exceptions import KazooException, NoNodeError
    from kazoo.handlers.threading import KazooTimeoutError

    client = clients.zookeeper(addresses, timeout=timeout)
    found: dict[str, Any] = {}
    try:
        client.start(timeout=timeout)
        brokers = [f"/brokers/ids/{n}" for n in client.get_children("/brokers/ids")]
        for path in [*brokers, "/cluster/id", "/controller", LAST_STAND]:
            try:
                found[path] = json.loads(client.get(path)[0])
            except NoNodeError:
                continue
    except NoNodeError:
        return found
    except (KazooException, KazooTimeoutError, ValueError) as error:
        raise OSError(f"ZooKeeper cannot be asked: {str(error) or type(error).__name__}") from error
    finally:
        client.stop()
        client.close()
    return found
