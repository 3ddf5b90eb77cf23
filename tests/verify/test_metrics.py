"""Every machine serves its metrics, and each monitor reads them."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from functools import cache

from standfast.supervision import turns
from standfastctl import connect
from standfastctl.cluster.files.entrances import listens
from standfastctl.cluster.files.layout import IDENTITIES
from standfastctl.cluster.health import metrics as health
from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.health.machines import monitor_ports
from standfastctl.cluster.monitoring.rules import SCRAPE
from standfastctl.cluster.roll.holds import ON_HOLD
from standfastctl.cluster.system.shell import finder
from standfastctl.verify import machines
from standfastctl.verify.looks import Looks
from standfastctl.verify.outcome import hold, unasked

# On the machine itself: the controller may reach it over SSH alone.
GET = f"""
import http.client as http, ssl, sys
address, path, *tls = sys.argv[1:]  # tls: the identity to ask with
if tls:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    context.load_verify_locations("{IDENTITIES}/metrics/clients.crt")
    context.load_cert_chain("{IDENTITIES}/" + tls[0] + "/identity.pem")
door = http.HTTPSConnection(address, context=context) if tls else http.HTTPConnection(address)
door.request("GET", path)
sys.stdout.buffer.write(door.getresponse().read())
"""


@cache
def deadline() -> float:
    """What has just started has its metrics within two scrapes. All checks share that time."""
    return time.monotonic() + 3 * SCRAPE


def soon(name: str, judge: Callable[[str], list[Finding]], *asked: str) -> None:
    """End the check by what a machine's answer comes to."""
    cluster, command = connect.cluster(), "sh -c %s python3 -IS -c %s" + " %s" * len(asked)
    words = (finder(), GET, *asked)
    for _ in turns(deadline() - time.monotonic(), 2):
        try:
            found = judge(machines.run(cluster, cluster.machines[name], command, *words))
        except (OSError, ValueError, KeyError) as error:
            unasked(name, error)
        if not found:
            break
    hold(found)


def test_every_service_has_its_metrics(looks: Looks, scraped: str) -> None:
    """metrics of every service"""
    cluster, units = connect.cluster(), looks.machine(scraped).units
    running = {unit for unit, shown in units.items() if shown.get("ActiveState") == "active"}
    running -= {unit for unit in running if units[unit].get("StatusText", "").startswith(ON_HOLD)}
    at = (f"{cluster.scraped[scraped].address}:{cluster.ports.metrics}", "/metrics")
    tls = ["relay" if scraped in cluster.producers else "root"] if cluster.tls else []
    soon(scraped, lambda text: health.served(cluster, scraped, running, text), *at, *tls)


def test_a_monitor_listens_where_it_should(looks: Looks, monitor: str) -> None:
    """the monitor's ports"""
    cluster = connect.cluster()
    hold(monitor_ports(cluster, cluster.monitors[monitor], looks.machine(monitor)))


def test_a_monitor_reads_every_machine(monitor: str) -> None:
    """Prometheus reads every machine"""
    cluster = connect.cluster()
    machine = cluster.monitors[monitor]

    def judge(text: str) -> list[Finding]:
        series = json.loads(text)["data"]["result"] if text.startswith("{") else []  # it starts
        return health.scraped(cluster, [one["metric"]["host"] for one in series])

    at = f"{listens(cluster, machine)}:{machine.ports['prometheus']}"
    soon(monitor, judge, at, "/api/v1/query?query=up==1")
