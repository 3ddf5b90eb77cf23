"""A longer round trip between the control node and the hosts, for a kernel without netem.

What the control node sends to a host is routed into a tap device. VDE's wirefilter holds each
frame for the whole delay, and hands it to the bridge through a second tap. The answers come back
directly. So no address moves and open connections survive, and the hosts' package downloads are
not delayed. Nor is the traffic between the hosts, until `include_hosts`.
"""

import json
import os
import shutil
import signal
from pathlib import Path

from standfastctl.lab import network, require
from standfastctl.lab.plan import Plan
from standfastctl.lab.shell import Usage, run, wait_until

LONGEST = 2000  # milliseconds
PROGRAMS = {"vde_switch": "vde-switch", "wirefilter": "vde-wirefilter"}
NEAR, FAR = "delay.near", "delay.far"  # no host's name has a dot
URGENT = ("nice", "-n", "-15")  # busy hosts must not lengthen the delay
TABLE = 100  # of routes


def apply(plan: Plan, milliseconds: int) -> None:
    """Add `milliseconds` to the round trip, in place of an earlier delay; 0 removes it."""
    if not 0 <= milliseconds <= LONGEST:
        raise Usage("delay", f"must be 0 to {LONGEST} milliseconds, is {milliseconds}")
    if milliseconds:
        require.installed(PROGRAMS)
    remove(plan)
    if not milliseconds:
        return
    lab, folder = plan.title, _folder(plan)
    folder.mkdir(parents=True)
    own = json.loads(run(*network.command_in(lab, "ip", "-j", "link", "show", "bridge"), place=lab))
    network.ip(
        lab,
        # A bridge takes its ports' lowest address unless one is set; the hosts have cached this.
        f"link set bridge address {own[0]['address']}",
        *(f"tuntap add {tap} mode tap" for tap in (NEAR, FAR)),
        f"link set {NEAR} addrgenmode none txqueuelen 10000 up",
        f"link set {FAR} addrgenmode none master bridge up",
    )
    with network.inside(lab):
        # Broadcasts reach NEAR too. If it answered ARP, the hosts would send through the filter.
        Path(f"/proc/sys/net/ipv4/conf/{NEAR}/arp_ignore").write_text("8")
        for link in ("all", "bridge"):  # answers arrive on another link than the requests left by
            Path(f"/proc/sys/net/ipv4/conf/{link}/rp_filter").write_text("0")
    hub = folder / "hub"
    _start(plan, "vde_switch", "--hub", "--tap", NEAR, "--sock", str(hub))
    _start(plan, "wirefilter", "-v", f"{hub}:tap://{FAR}", "-d", str(milliseconds))
    wait_until(lambda: _forwards(lab), 10, f"lab {plan.name}", "wirefilter did not start")
    lines = []
    for machine in plan.machines:
        for address in dict.fromkeys((str(machine.address), machine.door[0])):
            lines += [
                f"neighbour replace {address} lladdr {network.mac(machine)} dev {NEAR}",
                f"route replace {address} dev {NEAR} src {plan.controller} table {TABLE}",
            ]
    network.ip(lab, *lines, f"rule add iif lo lookup {TABLE}")  # lo: not what is forwarded


def include_hosts(plan: Plan) -> None:
    """After `apply`, delay what the hosts send to each other too: their round trip grows by twice
    the delay. A host's boot undoes its part.
    """
    lab, rule = plan.title, f"iif bridge lookup {TABLE}"
    network.ip(lab, f"rule delete {rule}", check=False)
    network.ip(lab, f"rule add {rule}")
    for machine in plan.machines:
        others = (other.address for other in plan.machines if other != machine)
        routes = (f"route replace {address} via {plan.controller}" for address in others)
        network.ip(plan.title_of(machine.name), *routes)


def remove(plan: Plan) -> None:
    """Remove the delay, or what an interrupted command left of it."""
    lab, folder = plan.title, _folder(plan)
    if not folder.exists():
        return
    if network.exists(lab):
        for link in ("lo", "bridge"):
            network.ip(lab, f"rule delete iif {link} lookup {TABLE}", check=False)
        alive = network.inhabitants(lab)
        for file in folder.glob("*.pid"):
            pid = file.read_text().strip()
            if f"{pid} {file.stem}" in alive:  # the number may be another process's by now
                os.kill(int(pid), signal.SIGKILL)
        for tap in (NEAR, FAR):
            network.ip(lab, f"link delete {tap}", check=False)
    shutil.rmtree(folder)


def _folder(plan: Plan) -> Path:
    return plan.state / "delay"


def _start(plan: Plan, program: str, *options: str) -> None:
    pid = _folder(plan) / f"{program}.pid"
    command = network.command_in(
        plan.title, *URGENT, program, "--daemon", "--pidfile", str(pid), *options
    )
    run(*command, place=f"lab {plan.name}")


def _forwards(lab: str) -> bool:
    shown = run(*network.command_in(lab, "bridge", "link", "show", "dev", FAR), place=lab)
    return "state forwarding" in shown
