"""Whether the ports of other machines can be reached. Sent over SSH, and run by the machine's own
Python; needs nothing but the standard library.

`listen` holds the free ports open until its input ends. `knock` tries each place. `reach` does the
same, and exits with 1 and a sentence if a place does not answer. argv: the word, and the places as
JSON, each [address, port].
"""

from __future__ import annotations

import json
import signal
import socket
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor

OPEN, REFUSED, SILENT = "open", "refused", "silent"
PATIENCE = 3.0  # seconds for an answer
LONGEST = 60  # seconds at most that a port is held, even if the caller dies
Place = tuple[str, int]


def knock(places: Sequence[Place], patience: float = PATIENCE) -> list[str]:
    """For each place: OPEN, REFUSED, SILENT, or what else the network said."""

    def one(place: Place) -> str:
        try:
            socket.create_connection((place[0], place[1]), patience).close()
        except ConnectionRefusedError:
            return REFUSED
        except socket.timeout:  # noqa: UP041 (no TimeoutError on Python 3.9)
            return SILENT
        except OSError as error:
            return error.strerror or str(error)
        return OPEN

    with ThreadPoolExecutor(max_workers=max(1, len(places))) as pool:
        return list(pool.map(one, places))


def held(places: Sequence[Place]) -> list[socket.socket]:
    """A listener at each place that is free."""
    found = []
    for address, port in places:
        try:
            found.append(socket.create_server((address, port)))
        except OSError:
            continue
    return found


def main() -> None:
    """Do as argv says, and print what came of it, as JSON, on one line."""
    word, places = sys.argv[1], [(address, port) for address, port in json.loads(sys.argv[2])]
    if word == "knock":
        print(json.dumps(knock(places)))
        return
    if word == "reach":
        answers = zip(places, knock(places), strict=True)
        lost = [f"{place[0]}:{place[1]}" for place, said in answers if said not in (OPEN, REFUSED)]
        look = (
            "nft list set inet standfast refused, there, shows the source address that it rejected"
        )
        sys.exit(f"standfast: no answer from {', '.join(lost)}; {look}" if lost else 0)
    signal.alarm(LONGEST)
    listeners = held(places)
    print(json.dumps([one.getsockname()[1] for one in listeners]), flush=True)
    sys.stdin.read()


if __name__ == "__main__":
    main()
