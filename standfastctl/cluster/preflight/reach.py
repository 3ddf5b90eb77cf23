"""Whether a cluster's machines can be reached, by SSH and by each other, and what is in the way.

Pure, as cluster.preflight.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from standfastctl.cluster.health.finding import Finding
from standfastctl.cluster.model import Machine
from standfastctl.cluster.words import listed

OPEN, REFUSED, SILENT = "open", "refused", "silent"  # what a knock at a port may find
CONTROLLER = "the control node"
# What ssh says, and what to do.
SSH = {
    "Permission denied": "ssh-copy-id {user}@{address}; or name another key in ssh_config",
    "Host key": "ssh-keyscan {address}: compare the fingerprint there, then add it to known_hosts",
    "refused": "is its sshd on another port? In the inventory ssh.port, in ssh_config Port",
    "resolve": "HostName in ssh_config must be a name that the control node finds, or an address",
}
OTHERWISE = "is it on, and may the control node reach its sshd? `ProxyJump` in ssh_config helps"


# --- SSH ---


def no_session(user: str, machine: Machine, why: object) -> Finding:
    """Return the finding for a failed SSH connection; `why` is ssh's message."""
    found = (remedy for part, remedy in SSH.items() if part in str(why))
    look = next(found, OTHERWISE).format(user=user, address=machine.address)
    return Finding("ssh", f"a session as {user}", str(why), look)


def no_sudo(user: str, why: object) -> Finding:
    """Return the finding for a failed `sudo -n`; `why` may have a remedy after "; "."""
    found, _, look = str(why).partition("; ")
    return Finding(
        "sudo", "root, without a password", found, look or f"install it, and let {user} in"
    )


def silent(printed: str) -> list[Finding]:
    """Return a finding if `true` printed anything over SSH."""
    if not printed:
        return []
    look = "take it out of ~/.bashrc there, or have it printed only where `[ -t 1 ]`"
    return [Finding("ssh", "no output of `true`", repr(printed.partition("\n")[0]), look)]


def way(machine: Machine, address: str, port: int, jumps: bool) -> list[Finding]:
    """Return a finding unless ssh goes straight to the machine's address, port 22."""
    expected, found = f"{machine.address}:22", f"{address}:{port}{' by a jump host' * jumps}"
    why = "as ssh_config and the inventory have it"
    return [Finding("ssh goes to", expected, found, why)] if found != expected else []


# --- the network ---


@dataclass(frozen=True)
class Knock:
    """One machine's attempt to connect to another's port: the result (see asking/knock.py), and
    whether anything listened there at that time.
    """

    by: str
    port: int
    answer: str
    listened: bool


def reached(machine: Machine, knocks: Iterable[Knock]) -> list[Finding]:
    """Return a finding for each port that others cannot reach. A refused connection counts as open
    if nothing listened there yet.
    """
    wrong: dict[tuple[int, str], list[str]] = {}
    for knock in knocks:
        if knock.answer != OPEN and (knock.listened or knock.answer != REFUSED):
            wrong.setdefault((knock.port, knock.answer), []).append(knock.by)
    return [
        Finding(
            f"{machine.address}:{port}",
            f"open to {listed(by)}",
            "no answer: packets are dropped" if answer == SILENT else answer,
            f"a firewall, on {machine.name} (nft list ruleset) or between: let TCP {port} in",
        )
        for (port, answer), by in wrong.items()
    ]
