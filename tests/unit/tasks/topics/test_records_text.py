"""No record can disturb the terminal. tests/servers reads them from a real broker."""

import json

from standfast.records import readable
from standfastctl.tasks.topics.records import text


def test_only_printable_characters_are_shown():
    nasty = "é\x1b[2J\x9b\r\n\u202e".encode()
    record = {"topic": "t", "partition": 0, "offset": 1, "timestamp": 2**62, "key": readable(nasty)}
    record |= {"value": readable(nasty + b"\xff"), "headers": [[nasty.decode(), None]]}
    shown = r"é\x1b[2J\x9b\r\n\u202e"
    assert text(json.dumps(record).encode()).split("\n") == [
        f"t/0:1  {2**62} ms  key {shown}",
        f"  {shown}: (null)",
        rf"  {shown}\xff",
    ]
