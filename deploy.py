"""Install and configure everything, in this order. Read it from top to bottom.

    pyinfra inventory/hosts.py deploy.py        the lab
    INVENTORY=inventory/production.yml pyinfra inventory/hosts.py deploy.py

A deploy starts what is not running and restarts nothing that runs: what it stages for a service
that was healthy before, `roll` makes live. `plan` shows what both would do. Only
the services of monitors and producers are restarted by the deploy itself.
"""

from pyinfra import host, logger

from roles import (
    aides,
    archives,
    base,
    before,
    consumers,
    firewall,
    identity,
    kafka,
    kraft,
    monitor,
    postgresql,
    producer,
    sets,
    topics,
    voters,
    zookeeper,
)
from standfastctl import connect, request
from standfastctl.request import Part

part = request.current().part
connect.ready(connect.cluster(), host)
before.lock_others_out()
if "node" in host.groups:  # the hosts and the witnesses
    before.look()

# What cannot be is found before anything is changed, on any host.
base.refuse()
if "kafka" in host.groups:
    kafka.hold_disk_against_inventory()
if "node" in host.groups:
    before.refuse()
    before.report()
if "monitor" in host.groups:
    monitor.refuse()
if "producer" in host.groups:
    producer.refuse()
walled = "node" in host.groups or "monitor" in host.groups
managed = walled or "producer" in host.groups
if walled:
    firewall.refuse()
if managed:
    identity.forget()

base.install()
base.configure()

if walled:
    firewall.configure()

if "database" in host.groups:
    postgresql.configure()

if managed:
    archives.install()
    sets.configure()
if walled:
    identity.configure()

if "voter" in host.groups and part not in (Part.FILES, Part.BROKERS):
    for service, of in connect.cluster().quorums.items():  # both, during a migration
        (zookeeper if service == "zookeeper" else kraft).configure()
        voters.start(of.quorum)

if "node" in host.groups and part is not Part.FILES:
    aides.start()

if "kafka" in host.groups and part is not Part.FILES:
    if connect.cluster().broker_mode == "kraft":
        kraft.format_broker()
    kafka.start()
    if part is Part.ALL:
        topics.start()
    if part is not Part.SERVERS:
        consumers.start()
    if connect.cluster().offsite and part is Part.ALL:
        from roles import offsite  # it loads what no other deploy needs

        offsite.start()

if connect.cluster().producers:
    producer.start()

if connect.cluster().monitors:
    monitor.start()

# Last: the new consumers have been running meanwhile.
if "kafka" in host.groups and part is not Part.FILES:
    consumers.confirm()

if connect.cluster().roles and not request.received():
    logger.warning(f"{host.name}: only standfastctl deploy runs the inventory's own roles")
