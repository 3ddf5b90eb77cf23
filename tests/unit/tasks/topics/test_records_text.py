"""No record can disturb the terminal. tests/servers reads them from a real broker."""

import pytest

from standfast.records import readable
from standfastctl.tasks.topics.text import fate, safe, spellings, text

NASTY = "é\x1b[2J\x9b\r\n\u202e".encode()


def test_only_printable_characters_are_shown():
    record = {"topic": "t", "partition": 0, "offset": 1, "timestamp": 2**62, "key": readable(NASTY)}
    record |= {"value": readable(NASTY + b"\xff"), "headers": [[NASTY.decode(), None]]}
    said = {"name": "c", "hosts": [], "state": "rejected", "detail": NASTY.decode()}
    shown = r"é\x1b[2J\u009b\r\n\u202e"
    assert text(record).split("\n") == [
        f"t/0:1  {2**62} ms  key {shown}",
        f"  {shown}: (null)",
        rf"  {shown}\xff",
    ]
    assert fate(said) == f"c: rejected ({shown})"


@pytest.mark.parametrize(
    "key", [NASTY, NASTY + b"\x9b", (4711).to_bytes(8), rb"C:\temp\ud800", "\U000e0001".encode()]
)
def test_a_key_is_found_as_it_is_printed(key):
    assert key in spellings(safe(readable(key)))
