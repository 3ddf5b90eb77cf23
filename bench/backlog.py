"""The application of bench.spool's backlog: it spools some records, and drains its spool.

It prints figures as JSON after each of the two, and imports only what an application would.
"""

from __future__ import annotations

import json
import secrets
import signal
import sys
import time
from pathlib import Path

from standfast.feed import Feed


def main() -> int:
    """Returns 1 unless every record that waited is acknowledged."""
    spool, bootstrap, topic, records, size, seconds, started = sys.argv[1:]
    signal.alarm(int(float(seconds)))
    value = secrets.token_hex(int(size) // 2).encode()
    feed = Feed(bootstrap.split(","), topic, spool=Path(spool), spool_bytes=2**40)
    began = time.monotonic()
    for number in range(int(records)):
        feed.send(b"%04d" % (number % 1000), value)
    feed.wait_spooled()
    print(json.dumps({"start to a spooled record, s": time.time() - float(started)}), flush=True)
    if feed.close(float(seconds)):
        return 1
    rate = feed.acknowledged / (time.monotonic() - began)
    peak = int(Path("/proc/self/status").read_text().split("VmHWM:")[1].split()[0]) / 1024
    print(json.dumps({"drained, records/s": rate, "peak memory, MiB": peak}), flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
