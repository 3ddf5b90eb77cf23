"""Make the cluster's topics what the list says."""

from __future__ import annotations

from collections.abc import Iterator

from pyinfra import host
from pyinfra.api import operation

from cluster.files.layout import TOPICS
from cluster.files.render import FileSet
from roles.sets.facts import read
from roles.topics.facts import differences


@operation()
def apply(tool: str, wanted: FileSet) -> Iterator[str]:
    """Create missing topics, alter settings, add partitions, and give applications their rights.

    What cannot be changed so fails with a sentence. Nobody can see which password Kafka has, so all
    passwords are set whenever the files are new.
    """
    seen = read(host)
    here = seen.sets.get(wanted.service) if seen else None
    known = not wanted.secrets or (here and here.current == wanted.fingerprint)
    if known and differences(host) == "[]":
        host.noop("the topics are as listed")
        return
    yield f"{tool} topics {TOPICS} --apply"
