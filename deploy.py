"""Install and configure everything, in this order. Read it from top to bottom.

    pyinfra inventory/hosts.py deploy.py        the lab
    INVENTORY=inventory/production.yml pyinfra inventory/hosts.py deploy.py

A deploy starts what is not running and restarts nothing that runs: what it stages for a service
that was healthy before, `fab roll` makes live. `fab plan` shows what both would do.
"""

from pyinfra import host

import connect
from roles import (
    alert,
    archives,
    base,
    before,
    consumers,
    firewall,
    guardian,
    identity,
    kafka,
    postgresql,
    probe,
    sets,
    topics,
    zookeeper,
)

connect.ready(connect.cluster(), host)
before.lock_others_out()

# What cannot be is found before anything is changed, on any host.
if "kafka" in host.groups:
    kafka.hold_disk_against_inventory()
if "node" in host.groups:  # the hosts and the witnesses
    before.refuse()
    firewall.refuse()
    before.report()
    identity.forget()

base.install()
base.configure()

if "node" in host.groups:
    firewall.configure()

if "database" in host.groups:
    postgresql.configure()

if "node" in host.groups:
    archives.install()
    sets.configure()
    identity.configure()

if "zookeeper" in host.groups:
    zookeeper.configure()
    zookeeper.start()

if "node" in host.groups:
    probe.start()
    alert.start()

if "kafka" in host.groups:
    kafka.start()
    topics.start()
    guardian.start()
    consumers.start()
