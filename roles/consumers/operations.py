"""See whether a collector will be able to store what it reads."""

from __future__ import annotations

from collections.abc import Iterator

from pyinfra import host
from pyinfra.api import operation

from roles.sets.facts import read
from standfastctl.cluster.files.layout import SETS
from standfastctl.cluster.files.render import FileSet


@operation()
def try_sink(wanted: FileSet, tool: str) -> Iterator[str]:
    """Try a collector's sink once from this host, with its staged files and as its user, unless it
    was healthy with them before. Fails with the sink's answer and what to do.
    """
    seen = read(host)
    if seen and seen.set_of(wanted.service).good == wanted.fingerprint:
        host.noop("it was healthy with this sink")
        return
    config = f"{SETS}/{wanted.service}/staged/collector.toml"
    yield f"runuser -u {wanted.user} -- {tool} sink {config}"
