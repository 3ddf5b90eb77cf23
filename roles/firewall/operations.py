"""Load a machine's new rules on trial: the old ones come back unless the new are kept in time."""

from __future__ import annotations

import json
import shlex
from collections.abc import Iterator
from pathlib import Path

from pyinfra import host, logger
from pyinfra.api import FunctionCommand, operation
from pyinfra.api.host import Host
from pyinfra.api.state import State

from roles.sets.facts import read
from roles.sets.operations import bring_up
from standfastctl import connect
from standfastctl.cluster.files.layout import BIN, FIREWALL, RUN, SETS
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.observed.seen import MachineSeen
from standfastctl.cluster.preflight.preflight import places
from standfastctl.cluster.system.shell import python, sh
from standfastctl.queries import knock

SECONDS = 60  # until the old rules are back
TABLE = "table inet standfast"
BEFORE = f"{RUN}/firewall/before.nft"  # the old rules; the timer and `keep` race to move it
BACK = "standfast-firewall-back"  # the timer, and what it starts


def is_kept(wanted: FileSet, seen: MachineSeen | None) -> bool:
    """Whether a deploy has already kept these very rules, and they are in force."""
    if seen is None or seen.firewall is None:
        return False
    return seen.set_of("firewall").good == wanted.fingerprint and seen.firewall.holds


@operation()
def load(wanted: FileSet) -> Iterator[str]:
    """Load the rules of a staged set, with a timer that brings the old ones back."""
    yield from loading(f"{wanted.path}/firewall.nft")


def loading(rules: str) -> list[str]:
    """Return the commands that load `rules` on trial. After an interrupted deploy, the timer
    restores the rules from before that deploy, not those that it loaded.
    """
    old = f"echo '{TABLE}'; echo 'delete {TABLE}'; nft -st list {TABLE} 2>/dev/null || true"
    # By a pipe: SELinux may put nft into iptables_t, which cannot read this file in /run.
    back = f"mv {BEFORE} {BEFORE}.back && cat {BEFORE}.back | PATH={BIN}:$PATH nft -f -"
    return [
        f"mkdir -p {RUN}/firewall",
        f"systemctl stop {BACK}.timer 2>/dev/null || true",
        f"test -e {BEFORE} || {{ {{ {old}; }} > {BEFORE}.new && mv {BEFORE}.new {BEFORE}; }}",
        # Through env: Fedora's policy then leaves nft unconfined.
        f"systemd-run --quiet --collect --unit={BACK} --on-active={SECONDS}"
        f" --timer-property=AccuracySec=1s /usr/bin/env sh -c {shlex.quote(back)}",
        f"nft -f {rules}",
    ]


@operation()
def reach(cluster: Cluster) -> Iterator[str]:
    """Try all other machines' ports from this machine, whose source address may differ from the
    inventory's.
    """
    others = [node for name, node in cluster.present.items() if name != host.name]
    asked = [(node.address, port) for node in others for port in places(cluster, node)]
    program = Path(knock.__file__).read_text("utf-8")
    yield python("-c", program, "reach", json.dumps(asked))


@operation()
def keep(wanted: FileSet) -> Iterator[FunctionCommand]:
    """Keep the rules, and load them at each boot. This runs over a new connection, because the open
    one would survive any rule.
    """
    yield FunctionCommand(_keep, (keeping(wanted, read(host)),), {})


def keeping(wanted: FileSet, seen: MachineSeen | None) -> str:
    """Return the command that keeps the rules. It fails if the old ones are back already."""
    late = (
        f"standfast: confirming the firewall rules took over {SECONDS} s, so they were rolled "
        "back: deploy again"
    )
    load = f"systemctl enable --quiet {FIREWALL} && systemctl reload-or-restart {FIREWALL}"
    return sh(
        f"{{ mv {BEFORE} {BEFORE}.kept 2>/dev/null || {{ echo '{late}' >&2; exit 1; }}; }}",
        f"systemctl stop {BACK}.timer",
        *(bring_up(wanted, seen, then=load) or [load]),
    )


def _keep(state: State, host: Host, command: str) -> bool:
    try:
        # A busy machine gets the whole trial. Rules that block us end it sooner, at the connect.
        connect.anew(connect.cluster(), host.name, command, SECONDS)
    except OSError as error:
        logger.error(
            f"[{host.name}] {error}\n    its firewall rules roll back automatically {SECONDS} s "
            "after they were loaded; check `firewall` in the inventory"
        )
        return False
    return True


@operation()
def remove() -> Iterator[str]:
    """Take the rules away, now and for the next boot."""
    # Stop first: systemd forgets how to stop a unit once it is disabled.
    yield f"systemctl stop {FIREWALL} && systemctl disable --quiet {FIREWALL}"
    yield f"find /etc/systemd -lname '{SETS}/firewall/*' -delete"
    yield f"rm -rf {SETS}/firewall && systemctl daemon-reload"
