"""Whether a copy is this cluster's own, by what its hosts' disks say."""

from __future__ import annotations

from collections.abc import Iterable

from standfast.records import GENERATION
from standfastctl import tasks
from standfastctl.cluster.files.layout import DATA
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.system.shell import sh
from standfastd.on_disk.metadata_log import FOLDER

FOREIGN = "the copy of another cluster"
OWN_URL = "give this cluster a folder or prefix of its own in offsite.url"
# Prints the highest leader epoch of a partition, and the cluster's id if there is one. KRaft's
# metadata log has epochs of its own, which a restore raises far beyond these.
IDENTIFY = sh(
    f"{{ echo 0; find {DATA}/ -maxdepth 2 -name leader-epoch-checkpoint ! -path '*/{FOLDER}/*' "
    "-exec tail -qn1 {} + 2>/dev/null; } | cut -d' ' -f1 | sort -n | tail -n1",
    f"{{ sed -n 's/^cluster.id=//p' {DATA}/meta.properties 2>/dev/null || true; }}",
)


def of_hosts(cluster: Cluster, hosts: Iterable[str]) -> tuple[str, int] | None:
    """Return the owner that the cluster's copy has, or None if no host that answers has a log."""
    answers = tasks.split(tasks.run_on(cluster, hosts, IDENTIFY))[0]
    found = [words for said in answers.values() if len(words := said.split()) == 2]
    return max(((id_, int(epoch) // GENERATION) for epoch, id_ in found), default=None)
