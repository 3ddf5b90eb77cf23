"""Build the shell commands that make a set live on a host. Callers run them; tests check them."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping

from standfastctl.cluster.files.layout import ROLLS, RUN, SETS
from standfastctl.cluster.inventory.program_files import VERSION
from standfastctl.cluster.system.shell import as_collector, sh

# A plain `sync` would also flush the broker's disk, and acknowledgements would wait behind it.
SYNC = f"sync -f {SETS}"


def link(service: str, fingerprint: str, name: str) -> str:
    """Point a service's link `name` to a set by a rename, which a power cut cannot tear."""
    folder = f"{SETS}/{service}"
    return f"ln -sfn {fingerprint} {folder}/.{name} && mv -T {folder}/.{name} {folder}/{name}"


def restart(service: str, unit: str, fingerprint: str) -> str:
    """Make a set current and restart its unit. The command does not wait for the restart."""
    return sh(
        f"test -d {SETS}/{service}/{fingerprint}",
        f"rm -f {RUN}/{service}/applied",
        link(service, fingerprint, "current"),
        SYNC,
        "systemctl daemon-reload",
        # It only zeroes the count of restarts. Debian's SELinux policy denies it for a linked unit.
        f"{{ systemctl reset-failed {unit} 2>/dev/null || true; }}",
        f"systemctl restart --no-block {unit}",
    )


def applied(service: str, fingerprint: str) -> str:
    """Make a set current, and note that the running process took it without a restart."""
    note = f"{RUN}/{service}/applied"
    return sh(
        f"test -d {SETS}/{service}/{fingerprint}",
        link(service, fingerprint, "current"),
        f"echo {fingerprint} > {note}.new",
        f"mv {note}.new {note}",
        SYNC,
        "systemctl daemon-reload",
    )


def prepare_sink(service: str, fingerprint: str, program: str, tls: bool) -> str:
    """Test the sink of a collector's set, and run the migrations that have not run."""
    config = f"{SETS}/{service}/{fingerprint}/collector.toml"
    return as_collector(service, tls, f"{program} sink {config}")


def applied_lines(output: str) -> list[str]:
    """Return the lines in which that command names a migration that it has run."""
    return [line for line in output.splitlines() if line.startswith("applied ")]


def good(service: str, fingerprint: str) -> str:
    """Mark a set as good: the service was healthy with it, and a failed step returns to it. If
    it has another version than a consumer's good set so far, that one becomes `previous`.
    """
    folder = f"{SETS}/{service}"
    old, new = (f'"$(head -n 1 {folder}/{one}/{VERSION})"' for one in ("good", fingerprint))
    keep = link(service, f'"$(readlink {folder}/good)"', "previous")
    previous = f"if [ -f {folder}/good/{VERSION} ] && [ {old} != {new} ]; then {keep}; fi"
    return sh(previous, link(service, fingerprint, "good"), SYNC)


def note(entry: Mapping[str, object], sentence: str) -> str:
    """Append `entry` to the host's journal of rolls, and write `sentence` to the system log."""
    line = shlex.quote(json.dumps(entry, ensure_ascii=False))
    return sh(
        f"mkdir -p {ROLLS.rpartition('/')[0]}",
        f"printf '%s\\n' {line} >> {ROLLS}",
        f"sync {ROLLS}",
        f"logger -t standfast -p daemon.notice -- {shlex.quote(f'roll: {sentence}')}",
    )
