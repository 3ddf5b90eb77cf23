"""A spool of format version 1, as a killed feed left it. Every later release must open it.

Never generate these bytes again: add a file for a new version.
"""

import sqlite3
from contextlib import closing

from standfast.ranges import Ranges
from standfast.spool.frames import unpack_headers
from standfast.spool.spool import Spool
from standfast.spool.state import read_state

AT = 1714521600000
FILES = {
    "00000000000000000001.spool": (
        b'standfast-spool 48e206d5 1 {"feed": "feed-5f3a9c01", "topic": "trades", "salt": 7605'
        b'4010, "max_bytes": 65536, "generation": 2, "next": 1, "spooled": [], "acknowledged":'
        b' [], "set_aside": [], "damaged": [], "head": [0, 0, 0], "tail": [1, 0], "bookmarks":'
        b' {}}\n'
    ) + bytes.fromhex(
        "2e96b1b3f59c04000000000000000000000000000000000000000000000000ffffffffffffffff00000000"
        "e191490af59c010100000000000000007073318f010000007073318f010000040000000400000000000000"
        "41434d4573656e74d9b2fb4bf59c010200000000000000007073318f010000070000000000000004000000"
        "050000001300000041434d4577616974730100000001000000683101000000ffffffff6e9a501376f59c03"
        "020000000000000000000000000000000000000000000000ffffffffffffffff0000000045392142f59c04"
        "020000000000000000000000000000000000000000000000ffffffffffffffff00000000bdaf339cf59c01"
        "0300000000000000007073318f010000007073318f010000ffffffffffffffff00000000ad798a05f59c01"
        "0400000000000000007073318f010000007073318f0100000000000005000000000000006b65796564401c"
        "696ff59c020400000000000000007073318f0100000000000000000000100000001800000000000000dfc1"
        "64b129ef6f11861bd2062345a12b040000000000000023c8f0783ce433b29c801f40fd2310b62acc16aef5"
        "9c05040000000000000000000000000000000000000000000000060000000400000000000000736f757263"
        "653320393966a7d3bff59c03040000000000000000000000000000000000000000000000ffffffffffffff"
        "ff00000000b9cee18bf59c04040000000000000000000000000000000000000000000000ffffffffffffff"
        "ff00000000"
    ),
    "state.0": (
        b'standfast-spool 65bc3fba 1 {"feed": "feed-5f3a9c01", "topic": "trades", "salt": 7605'
        b'4010, "max_bytes": 65536, "generation": 4, "next": 3, "spooled": [[1, 2]], "acknowle'
        b'dged": [[1, 1]], "set_aside": [], "damaged": [], "head": [1, 1, 257], "tail": [1, 50'
        b'8], "bookmarks": {}}\n'
    ),
    "state.1": (
        b'standfast-spool 176e5b20 1 {"feed": "feed-5f3a9c01", "topic": "trades", "salt": 7605'
        b'4010, "max_bytes": 65536, "generation": 5, "next": 3, "spooled": [[1, 2]], "acknowle'
        b'dged": [[1, 1]], "set_aside": [], "damaged": [], "head": [1, 1, 257], "tail": [1, 50'
        b'8], "bookmarks": {}}\n'
    ),
}  # fmt: skip
INDEX = """
BEGIN TRANSACTION;
CREATE TABLE keys (
    id INTEGER PRIMARY KEY, key BLOB UNIQUE, first INTEGER, last INTEGER, digest BLOB, at INTEGER
);
INSERT INTO "keys" VALUES(1,
    X'DFC164B129EF6F11861BD2062345A12B',4,4,
    X'23C8F0783CE433B29C801F40FD2310B6',1714521600000);
COMMIT;
"""
KEYED = [(b"", b"keyed", None, b"")]


def stored(folder):
    for name, content in FILES.items():
        (folder / name).write_bytes(content)
    return folder


def test_its_state_records_key_and_bookmark_are_read(tmp_path):
    state = read_state(stored(tmp_path))
    assert (state.feed, state.topic, state.oldest_at) == ("feed-5f3a9c01", "trades", AT)
    assert (state.acknowledged, state.waiting) == (Ranges([(1, 1)]), Ranges([(2, 4)]))
    with closing(Spool(tmp_path, "trades", "another")) as spool:
        assert [(f[1], *f[3:6], unpack_headers(f[6])) for f in spool.take()] == [
            (2, 7, b"ACME", b"waits", [("h", b"1"), ("n", None)]),
            (3, AT, None, None, []),
            (4, AT, b"", b"keyed", []),
        ]
        assert spool.bookmarks == {"source": "3 99"}
        assert spool.append(KEYED, "order-17") == (4, 4, True)
        assert spool.append([(None, b"next", None, b"")]).last == 5


def test_its_index_of_keys_is_read(tmp_path):
    with closing(Spool(tmp_path, "trades", "feed")) as spool:
        spool.append(KEYED * 4, None)
    with closing(sqlite3.connect(tmp_path / "keys.sqlite")) as index:
        index.executescript(INDEX)
    with closing(Spool(tmp_path, "trades", "feed")) as spool:
        assert spool.append(KEYED, "order-17") == (4, 4, True)
