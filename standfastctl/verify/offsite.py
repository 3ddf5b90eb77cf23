"""Preflight's trial of the off-site store. It leaves a few small objects named trial-…."""

from __future__ import annotations

import uuid
from collections.abc import Iterator, Sequence
from urllib.parse import urlsplit

from standfast.host.offsite import keys
from standfast.host.offsite.store import Bucket, trial
from standfastctl import connect, tasks
from standfastctl.cluster.files.layout import KAFKA
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster, Offsite
from standfastctl.cluster.roll.commands import sh
from standfastctl.tasks.offsite.source import login

Cell = tuple[str, str, str, list[Finding]]  # group, label, machine, what is wrong
PAGE = "docs/operate/offsite.md"
LABEL = "the off-site store takes objects"


def cells(cluster: Cluster, hosts: Sequence[str]) -> Iterator[Cell]:
    """Yield what was found on these hosts, and for a bucket also from here."""
    if not (own := cluster.offsite):
        return
    try:
        keys.encrypted(b"", own.recipients)
        if not own.folder:
            bucket = Bucket(own.url, login(own))
            lock = Finding("offsite.url", "object lock", "none that these keys see", PAGE)
            yield "noted", "object lock", "cluster", [lock] * (not bucket.locked(trial(bucket)))
    except OSError as error:
        yield "network", LABEL, "cluster", [Finding("offsite", "a store", str(error), PAGE)]
    for name, why in (_folder if own.folder else _bucket)(cluster, own, hosts).items():
        yield "network", LABEL, name, [Finding(own.url, "a store", why, PAGE)] * bool(why)


def _bucket(cluster: Cluster, own: Offsite, hosts: Sequence[str]) -> dict[str, str]:
    parts = urlsplit(own.url)
    port = parts.port or {"http": 80, "https": 443}[parts.scheme]
    knock = f"timeout 10 bash -c ': </dev/tcp/{parts.hostname}/{port}' 2>/dev/null"
    return _said(cluster, hosts, f"{knock} || echo no connection to port {port}")


def _folder(cluster: Cluster, own: Offsite, hosts: Sequence[str]) -> dict[str, str]:
    """Each host writes a file as a user without rights, and must then see those of the others."""
    stem, nobody = f"{own.url}/trial-{uuid.uuid4().hex}", "runuser -u nobody --"
    devices = f"$(stat -c %d / /var/lib {KAFKA} 2>/dev/null)"
    found = _said(
        cluster, hosts,
        f"if ! d=$(stat -c %d {own.url}/. 2>/dev/null) || echo \"{devices}\" | grep -qx $d; "
        "then echo that it is not mounted; "
        f"elif ! f=$({nobody} mktemp {stem}-XXXXXX 2>/dev/null); then echo no right to write; "
        f"elif ! {nobody} ln $f $f.link 2>/dev/null; then echo no hard links; fi",
    )  # fmt: skip
    if any(found.values()):
        return found
    count = f"[ $(ls {stem}-*.link | wc -l) = {len(hosts)} ]"
    return _said(cluster, hosts, f"{count} || echo another folder than the other hosts")


def _said(cluster: Cluster, hosts: Sequence[str], line: str) -> dict[str, str]:
    connect.ssh_files(cluster)
    said = tasks.run_on(cluster, hosts, sh(f"{{ {line}; }}"))
    return {name: str(of).strip() for name, of in said.items()}
