"""A handler that notes each value. It fails on "odd", and on "25" once the file `hold` is there."""

import os
from pathlib import Path


def handle(record):
    state = Path(os.environ["STANDFAST_STATE"])
    if record.value == b"odd" or (record.value == b"25" and (state / "hold").exists()):
        raise ValueError("not this one")
    with (state / "seen").open("ab") as file:
        file.write(record.value + b"\n")
