"""The brokers' names and external listeners, as far as the control node can see them."""

from __future__ import annotations

import threading
import time
from pathlib import Path

from standfast import deadlines
from standfast.common.servers import questions
from standfast.supervision import turns
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Cluster, Host
from standfastctl.cluster.renewal.certificates import alt_names, loaded, misnamed
from standfastctl.cluster.security import identities
from standfastctl.connect import authority
from standfastctl.queries.shown import shown

ANSWER = 10.0  # seconds for a broker's answer
RELOAD = 15.0  # seconds for a broker to load the certificate that a deploy has just issued
OUTSIDE = 3.0  # seconds for an external address, which is usually out of the control node's reach
ROLL = "standfastctl deploy, then standfastctl roll"
# A KRaft broker reads its certificate only at its start, and a roll does not restart it for one.
RENEW = "standfastctl deploy, then standfastctl renew --identity kafka"
Shown = dict[str, str]


def names(cluster: Cluster, host: Host, seconds: float = 0) -> list[Finding]:
    """Return a finding if a broker presents a certificate with other names than the inventory's,
    and still does after `seconds`. Raises OSError.
    """
    place = cluster.brokers[host.name]
    for _ in turns(seconds, 1.0):
        found = loaded(_certificate(cluster, place))
        if not (why := misnamed(identities.broker(cluster, host), found) if found else "is none"):
            return []
    expected = "a certificate with the inventory's names"
    return [Finding(place, expected, f"it {why}", _reload(cluster))]


def advertised(cluster: Cluster, host: Host) -> list[Finding]:
    """Return a finding unless a broker's external listener, asked at the host's own address,
    advertises the host's `external` and presents a certificate for it.
    """
    place = _listener(cluster, host)
    try:
        told = questions.kafka_metadata(place, ANSWER).brokers.get(host.broker_id, "nothing")
        found = loaded(_certificate(cluster, place))
    except OSError as error:
        look = f"{ROLL}; the control node must reach that port"
        return [Finding(place, "the external listener", str(error), look)]
    if told != host.external:
        return [Finding(place, f"it advertises {host.external}", told, ROLL)]
    if host.external_host not in (held := alt_names(found) if found else []):
        expected = f"a certificate for {host.external_host}"
        return [Finding(place, expected, ", ".join(held), _reload(cluster))]
    return []


def from_here(cluster: Cluster) -> dict[str, Shown]:
    """Return what answers at each host's `external`, as queries/shown.py has it. The threads are
    daemons, because a name's resolution takes no deadline.
    """
    hosts, own = cluster.there(cluster.hosts), _operator(cluster)
    seconds = deadlines.stretched(OUTSIDE)
    found = {name: {"complaint": "timed out"} for name in hosts}

    def ask(host: Host) -> None:
        found[host.name] = shown(host.external, own, seconds)

    threads = [threading.Thread(target=ask, args=(h,), daemon=True) for h in hosts.values()]
    end = time.monotonic() + seconds
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(max(0.0, end - time.monotonic()))
    return dict(found)


def forwarded(cluster: Cluster, host: Host, certificate: str) -> list[Finding]:
    """Return a finding unless the `certificate` seen at a host's `external` is its broker's. Raises
    OSError.
    """
    if certificate == _certificate(cluster, cluster.brokers[host.name]):
        return []
    held = ", ".join(alt_names(found) if (found := loaded(certificate)) else ())
    look = f"forward it to {_listener(cluster, host)}, as plain TCP"
    return [Finding(host.external, f"{host.name}'s broker", f"the server of [{held}]", look)]


def _reload(cluster: Cluster) -> str:
    return RENEW if cluster.metadata == "kraft" else ROLL


def _listener(cluster: Cluster, host: Host) -> str:
    return f"{host.address}:{cluster.ports.kafka_external}"


def _operator(cluster: Cluster) -> Path:
    return authority.load(cluster).kept(identities.operator(cluster)) / identities.OWN


def _certificate(cluster: Cluster, place: str) -> str:
    answer = shown(place, _operator(cluster), deadlines.stretched(ANSWER))
    if "complaint" in answer:
        raise OSError(f"{place}: {answer['complaint']}")
    return answer["certificate"]
