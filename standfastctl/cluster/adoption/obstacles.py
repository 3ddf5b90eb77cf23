"""Why a running cluster cannot be adopted. Each function needs what the one before has let pass,
and yields sentences that end with the remedy.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from standfast.common.formats import few, topic_of
from standfastctl.cluster.adoption.found import Found, Server, listable
from standfastctl.cluster.files.layout import DATA, KAFKA
from standfastctl.cluster.model import CONTROLLER_IDS, Cluster
from standfastctl.cluster.settings.disk import LEAST_FREE
from standfastctl.cluster.settings.protocol import OLDEST_PROTOCOL, PROTOCOL, is_older
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.words import listed

PAGE = "docs/start/adopting.md#what-cannot-be-adopted"
OTHER_WAY = f"deploy a new cluster, and move the applications ({PAGE})"
OLDEST_ZOOKEEPER = [3, 5, 7]
KAFKAS_NODES = re.compile(
    r"/(admin|brokers|cluster|config|consumers|controller(_epoch)?|delegation_token|feature"
    r"|kafka-acl.*|latest_producer_id_block|standfast|.*_notification)"
)
TOPIC = re.compile(r"/brokers/topics/[^/]+")
SECURED = ("authorizer.class.name", "zookeeper.set.acl", "zookeeper.ssl.client.enable", "sslQuorum")
IDS = {"kafka": range(CONTROLLER_IDS + 1), "zookeeper": range(1, 256)}
OLD_FORMAT = re.compile(r"0\.(8|9|10)\b.*")


def of_machines(cluster: Cluster, found: Found) -> Iterator[str]:
    """Judge the processes and their files."""
    brokers, voters = found.servers("kafka"), found.servers("zookeeper")
    if kraft := [name for name, of in brokers.items() if of.settings.get("process.roles")]:
        yield f"{listed(kraft)}: Kafka runs with KRaft; {OTHER_WAY}"
        return
    for name, machine in found.machines.items():
        if not any(machine.servers.values()):
            yield f"{name} runs neither Kafka nor ZooKeeper: start them, or leave the machine out"
        for kind, servers in machine.servers.items():
            if len(servers) > 1:
                yield f"{name} runs {len(servers)} servers of {kind}; {OTHER_WAY}"
            for server in servers:
                yield from (f"{name}: {kind} {why}" for why in _of_server(server, IDS[kind]))
        if machine.occupied and name in brokers:
            yield f"{name}: {DATA} has files, and is not the broker's only folder: move them away"
        for other, node in cluster.nodes.items():  # a deploy writes these into /etc/hosts
            if not _names(machine.addresses.get(other) or [node.address], node.address):
                what = f"{name} knows {other} as {machine.addresses[other][0]}, not {node.address}"
                yield f"{what}: give the machines their own names, as in --hosts NAME=ADDRESS"
    if len(brokers) < 3 or len(voters) < 3:
        what = f"{len(brokers)} brokers and {len(voters)} ZooKeeper servers run on these machines"
        yield f"{what}, and three of each are needed: name all under --hosts; or {OTHER_WAY}"
    else:
        yield from _of_ensemble(cluster, found)


def _of_server(server: Server, ids: range) -> Iterator[str]:
    if server.private:
        yield f"runs in a container or with a private /tmp, or {server.config} is gone; {OTHER_WAY}"
    elif server.number is None:
        yield "has no id in its data: wait until it has started"
    elif server.number not in ids:
        yield f"has the id {server.number}, not one of {ids[0]} to {ids[-1]}; {OTHER_WAY}"
    yield from _of_settings(server.settings)


def _of_settings(own: Mapping[str, str]) -> Iterator[str]:
    for key in ("listeners", "advertised.listeners"):
        if own.get(key) and not re.fullmatch(r"PLAINTEXT://[^,]*", own[key]):
            yield f"has {key}={own[key]}, not a single one named PLAINTEXT; {OTHER_WAY}"
    if secured := [key for key in SECURED if own.get(key, "") not in ("", "false")]:
        yield f"has security of its own ({secured[0]}); {OTHER_WAY}"
    if own.get("zookeeper.connect", "").partition("/")[2]:
        yield f"uses a chroot in ZooKeeper; {OTHER_WAY}"
    if own.get("dynamicConfigFile"):
        yield "has a dynamicConfigFile: move its lines into the settings, and restart each in turn"


def _of_ensemble(cluster: Cluster, found: Found) -> Iterator[str]:
    voters = found.servers("zookeeper")
    addresses = {of.number: cluster.nodes[name].address for name, of in voters.items()}
    for name, voter in voters.items():
        if voter.members.keys() != addresses.keys():
            what = f"{name}: ZooKeeper's members are {few(voter.members) or 'none'}"
            yield f"{what}, and {few(addresses)} run here: name all of them under --hosts"
            return
        for number, (host, *_) in voter.members.items():
            if not _names(found.machines[name].addresses[host], addresses[number]):
                what = f"{name}: ZooKeeper's server.{number} is {host}, not {addresses[number]}"
                yield f"{what}: give --hosts the addresses that the servers use"
    lines = [line for voter in voters.values() for line in voter.members.values()]
    ports = {voter.client_port for voter in voters.values()}
    if len({tuple(line[1:3]) for line in lines}) > 1 or len(ports) > 1 or 0 in ports:
        yield f"ZooKeeper's servers do not all have the same three plaintext ports; {OTHER_WAY}"
    if any("observer" in line for line in lines):
        yield "ZooKeeper has an observer: take it out of the ensemble"


def _names(resolved: Sequence[str], address: str) -> bool:
    """Whether a name stands for `address`. A machine may know itself by loopback."""
    return any(one in (address, "0.0.0.0") or one.startswith("127.") for one in resolved)


def of_metadata(cluster: Cluster, found: Found) -> Iterator[str]:
    """Judge what ZooKeeper holds, and whether the brokers can be reached as it says."""
    for name, version in found.versions.items():
        if [*map(int, version.split("."))] < OLDEST_ZOOKEEPER:
            yield f"{name} runs ZooKeeper {version}: upgrade it to 3.5.7 or later"
    tops = [path for path in found.nodes if path.count("/") == 1]
    if others := [path for path in tops if not KAFKAS_NODES.fullmatch(path)]:
        yield f"ZooKeeper also holds {few(others)}: delete what nobody uses; or {OTHER_WAY}"
    for name, at in found.advertised.items():
        host, address = at.rpartition(":")[0], cluster.nodes[name].address
        if not found.resolved[name]:
            what = f"{name} advertises {host}, which this machine cannot resolve"
            yield f"{what}: add the line `{address} {host}` to /etc/hosts here"
        elif address not in found.resolved[name]:
            what = f"{name} advertises {host}, which is {found.resolved[name][0]}, not {address}"
            yield f"{what}: give --hosts that address, if it is the machine's own; or {OTHER_WAY}"
    if len({at.rpartition(":")[2] for at in found.advertised.values()}) > 1:
        yield f"the brokers have different ports; {OTHER_WAY}"


def of_brokers(cluster: Cluster, found: Found) -> Iterator[str]:
    """Judge the brokers' settings, their records and their disks."""
    protocols = {own[PROTOCOL] for own in found.settings.values()}
    if len(protocols) > 1:
        yield f"the brokers speak {listed(sorted(protocols))}: finish their upgrade"
    elif is_older(found.protocol, OLDEST_PROTOCOL):
        yield f"the brokers speak protocol {found.protocol}: upgrade them to 2.8 or later"
    elif any(TOPIC.fullmatch(path) and "topic_id" not in of for path, of in found.nodes.items()):
        yield "a topic has no id: restart the broker that is the controller"
    if not found.topics.topics:
        yield "the cluster has no topic: stop it, and run standfastctl init without --adopt"
    policies = {n: of.settings["cleanup.policy"] for n, of in listable(found.topics).items()}
    idle = any(own.get("log.cleaner.enable") == "false" for own in found.settings.values())
    if idle and (whole := [name for name, policy in policies.items() if "compact" in policy]):
        what = f"log.cleaner.enable=false has kept every record of {few(whole)}"
        yield f"{what}: set cleanup.policy=delete and a retention there, or enable the cleaner"
    every = (item for machine in found.machines.values() for item in machine.replicas.items())
    old = {topic_of(name) for name, (_, _, magic) in every if magic < 2}
    old |= {
        name
        for name, topic in found.topics.topics.items()
        if OLD_FORMAT.fullmatch(topic.settings.get("message.format.version", ""))
    }
    if old:
        what = f"{few(sorted(old))}: records have a format from before Kafka 0.11"
        yield f"{what}: raise message.format.version, and let them expire; or {OTHER_WAY}"
    for name, broker in found.servers("kafka").items():
        why = (*_of_settings(found.settings[name]), *_of_disks(found, name, broker))
        yield from (f"{name}: kafka {one}" for one in why)
        ends = (here.rpartition(":") for here, _ in found.machines[name].sockets)
        used = {at for at, _, port in ends if port == str(found.ports["kafka"])}
        for at in sorted(used - {cluster.nodes[name].address, "::1"}):
            if not at.startswith("127."):
                what = f"{name}: clients connect to {at}, where Standfast's broker does not listen"
                yield f"{what}: point them to {cluster.nodes[name].address}"


def _of_disks(found: Found, name: str, broker: Server) -> Iterator[str]:
    machine = found.machines[name]
    has = sum(size for size, _, _ in machine.replicas.values())
    needs = max(has, 3 * sum(found.sizes.values()) // len(found.settings))
    size, free = machine.disk
    if needs - has > machine.free * (1 - LEAST_FREE):
        what = f"needs {show_size(needs - has)} more for three replicas of everything"
        yield f"{what}, and has {show_size(machine.free)}: enlarge its disk"
    elif not broker.moves and needs > free - LEAST_FREE * size:
        what = f"has {show_size(needs)} to copy to {KAFKA}, where {show_size(free)} are free"
        yield f"{what}: mount a disk there, or bind a folder of the log's own disk ({PAGE})"
