"""Hands the inventory that INVENTORY names (default: the lab) to pyinfra. Every list here is one
of its groups.
"""

from standfastctl import connect as _connect
from standfastctl.tasks.plan import try_clients as _tryclients

_cluster = _connect.begin("deploy to", may_be_new=True)
_tryclients.check(_cluster)
_files = _connect.ssh_files(_cluster)
_ssh = {
    "ssh_config_file": str(_files.plain),
    "ssh_known_hosts_file": str(_files.known_hosts),
    # pyinfra's own default takes a key it has never seen.
    "ssh_strict_host_key_checking": "yes",
}


def _hosts(machines):
    return [(name, dict(_ssh)) for name in machines if name not in _cluster.without]


node = _hosts(_cluster.nodes)
kafka = _hosts(_cluster.hosts)
voter = _hosts(_cluster.voters)
zookeeper = voter if "zookeeper" in _cluster.quorums else []
database = _hosts(_cluster.databases)
monitor = _hosts(_cluster.monitors)
producer = _hosts(_cluster.producers)
