"""Find foreign things on a machine that a deploy would take over, or trip on.

Pure. A service is Standfast's only if it has had a set on that machine.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from standfastctl.cluster.files.entrances import LOOPBACK
from standfastctl.cluster.files.layout import DATA, KAFKA, METADATA, SETS
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.inventory.check_unsupported import ADOPTING
from standfastctl.cluster.model import CONTROLLER, EXTERNAL, RELAY, RELAY_UNIT, UNITS, Cluster
from standfastctl.cluster.observed.look_at import LOST, PLACES
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.plan.refused import Refusal

OTHERS = "use another machine, or stop and remove it there"


def refusals(
    cluster: Cluster, sets: Mapping[str, Sequence[FileSet]], seen: Mapping[str, MachineSeen]
) -> list[Refusal]:
    """Return the refusals of a first deploy onto these machines."""
    found = _other_clusters(cluster, seen)
    for name, machine in seen.items():
        new = [s for s in sets[name] if machine.set_of(s.service).current is None]
        found += [
            Refusal((name,), f"{name}: {what}", old, wanted, why, instead)
            for what, old, wanted, why, instead in _of_machine(cluster, name, new, machine)
        ]
    return found


def _of_machine(
    cluster: Cluster, name: str, new: Sequence[FileSet], machine: MachineSeen
) -> Iterator[tuple[str, str, str, str, str]]:
    """Yield (what, old, new, why, instead) for each obstacle to a machine's `new` services."""
    inner = tuple(port for name, port in cluster.listeners.items() if name != EXTERNAL)
    ports = {"kafka": inner} | {name: (of.quorum.port,) for name, of in cluster.quorums.items()}
    ports["metrics"] = (cluster.ports.metrics,)
    for server, port in cluster.agents(name).items():
        own = machine.processes.get(UNITS[server])
        for x in machine.listeners:
            if x.port == port and x.address in (LOOPBACK, "*") and not (own and own.pid == x.pid):
                why = (
                    "another program listens there, and the JVM does not start if its agent "
                    "cannot bind the port"
                )
                instead = f"set another port in ports.{server.removeprefix('kafka-')}_agent"
                yield f"{x.address}:{port}", x.program, f"{server}'s agent", why, instead
    if cluster.external_bootstrap and name in cluster.hosts:  # at every deploy: it may be new
        own, port = machine.processes.get(UNITS["kafka"]), cluster.ports.kafka_external
        for x in machine.listeners:
            there = x.port == port and x.address in (cluster.hosts[name].address, "*")
            if there and not (own and own.pid == x.pid):
                why = "another program listens there"
                instead = "set another port in ports.kafka_external"
                yield f"{x.address}:{port}", x.program or "in use", UNITS["kafka"], why, instead
    if producer := cluster.producers.get(name):  # at every deploy: `listen` may change
        own, at = machine.processes.get(RELAY_UNIT), producer.listen.rpartition(":")[0].strip("[]")
        for x in machine.listeners:
            if own and own.pid == x.pid and not producer.listen:
                why, now = "its clients would be cut off", f"{x.address}:{x.port}"
                instead = (
                    f"set producers.{name}.listen: {now} with a token_file,"
                    f" or {producer.endpoint} once they can use that"
                )
                yield f"the {RELAY}", now, producer.endpoint, why, instead
            if (
                x.port == producer.port
                and x.address in (at, "*")
                and not (own and own.pid == x.pid)
            ):
                why, instead = "another program listens there", f"change producers.{name}.listen"
                yield producer.listen, x.program or "in use", f"the {RELAY}", why, instead
    listeners = [x for x in machine.listeners if x.address in (cluster.managed[name].address, "*")]
    for s in new:
        unit = s.unit or ""
        link = machine.links.get(s.links.get(unit, "")) or ""
        there = machine.units.get(unit, {}).get("LoadState", "not-found") != "not-found"
        held = [x for x in listeners if x.port in ports.get(s.service, ())]
        others = f"{OTHERS}; {ADOPTING}" if s.service in PLACES else OTHERS
        if machine.adoption and s.service in PLACES:
            pass  # `adopt` stops the old server first, and lets no other deploy through
        elif there and not link.startswith(SETS):
            why = "a unit of that name exists, and would be replaced"
            yield unit, "not Standfast's", "Standfast's", why, others
        elif held:
            what = f"{held[0].address}:{held[0].port}"
            yield what, held[0].program or "in use", unit, "another program listens there", others
        for place in PLACES.get(s.service, ()):
            if to := machine.links.get(place):
                why = "the probe can write only below /var/lib, and would report the disk as failed"
                instead = f"mount the disk there, or bind {to} (mount --bind)"
                yield place, f"a link to {to}", "a directory", why, instead
        if s.service == "kafka" and LOST in machine.folders:
            why = "Kafka does not start with a lost+found in its data directory"
            yield DATA, "a disk's top", "a directory on it", why, f"mount the disk at {KAFKA}"


def _other_clusters(cluster: Cluster, seen: Mapping[str, MachineSeen]) -> list[Refusal]:
    """Refuse the disks whose data belong to another cluster than the others' data."""
    ids = {(n, "kafka"): i for n, m in seen.items() if (i := m.meta_properties.get("cluster.id"))}
    for name, machine in seen.items():
        if machine.voter_cluster_id and CONTROLLER in cluster.units(name):
            ids[name, CONTROLLER] = machine.voter_cluster_id
    # A cluster id counts more on a host that has served than on one that merely has the disk.
    served = [i for (name, service), i in ids.items() if seen[name].set_of(service).good]
    common = Counter([*served, *served, *served, *ids.values()]).most_common(1)
    disks = {"kafka": ("broker", DATA), CONTROLLER: ("controller", METADATA)}
    return [
        Refusal(
            (name,), f"{name}: cluster.id", identity, common[0][0],
            f"its data belong to another cluster, and this cluster's {server} cannot start on them",
            f"move {place} away there: it then replicates from the others; {ADOPTING}",
        )
        for (name, service), identity in ids.items()
        for server, place in [disks[service]]
        if identity != common[0][0]
    ]  # fmt: skip
