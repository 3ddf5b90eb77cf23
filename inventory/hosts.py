"""Hands the inventory that INVENTORY names (default: the lab) to pyinfra. Every list here is one
of its groups.
"""

from standfastctl import connect as _connect
from standfastctl import request as _request
from standfastctl.cluster.inventory.environments import keep_apart as _keep_apart
from standfastctl.errors import ending as _ending
from standfastctl.tasks.plan import try_clients as _tryclients

with _ending("deploy"):  # pyinfra would print a traceback
    _cluster = _connect.begin("deploy to", may_be_new=True)
    if not _request.current().repairs:
        _keep_apart(_cluster.path)
    _tryclients.check(_cluster)
    _connect.carry_pyinfra(_connect.ssh_files(_cluster))


def _hosts(machines):
    return [name for name in machines if name not in _cluster.without]


node = _hosts(_cluster.nodes)
kafka = _hosts(_cluster.hosts)
voter = _hosts(_cluster.voters)
zookeeper = voter if "zookeeper" in _cluster.quorums else []
database = _hosts(_cluster.databases)
monitor = _hosts(_cluster.monitors)
producer = _hosts(_cluster.producers)
