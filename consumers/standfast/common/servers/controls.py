"""What `standfastctl consumer` has decided for a consumer: a pause, and the versions that were
rolled back. It is the metadata of one commit, so every host finds it, also a new or returning one.

standfastctl.cluster.observed.seen.Control has the keys. Both functions raise OSError.
"""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from standfast.common.servers import group_offsets
from standfast.common.servers.group_offsets import Commit

SUFFIX = "+control"  # after the consumer's name
PLACE = ("standfast.canary", 0)  # it is there whatever the consumer reads


def read(name: str, brokers: Sequence[str], seconds: float) -> dict[str, Any]:
    """Return the consumer's note; {} if it has none."""
    commit = group_offsets.of_group(name + SUFFIX, brokers, seconds).get(PLACE, Commit(0))
    with suppress(ValueError, TypeError):  # somebody else committed it, so it decides nothing
        return dict(json.loads(commit.metadata))
    return {}


def write(name: str, note: Mapping[str, Any], brokers: Sequence[str], seconds: float) -> None:
    """Replace the consumer's note."""
    group_offsets.commit(name + SUFFIX, {PLACE: Commit(0, json.dumps(note))}, brokers, seconds)
