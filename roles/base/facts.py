"""What kind of machine a host is."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from pyinfra import host
from pyinfra.api import FactBase
from pyinfra.api.exceptions import FactProcessError
from pyinfra.facts.deb import DebPackages

import roles
from roles.base.clock import STATES
from standfastctl.cluster.files.layout import DATA, KAFKA
from standfastctl.cluster.releases import RELEASES


@dataclass(frozen=True)
class Kind:
    """`release` is the codename of a Debian that Standfast knows. `processor` is `uname -m`.
    `sysctl` and `clock` say whether the kernel's settings and the clock can be set, which a
    container often forbids. `disk` is the size in bytes of the file system for a broker's log.
    `waits` has the state of each unit that waits for the clock.
    """

    release: str
    processor: str
    sysctl: bool
    clock: bool
    disk: int
    waits: Mapping[str, str] = field(default_factory=dict)


class KindOf(FactBase[Kind]):
    """A host's Kind, asked by one command to save round trips."""

    def command(self) -> str:
        return (
            '. /etc/os-release; echo "$VERSION_CODENAME $PRETTY_NAME"; uname -m; '
            f"for d in {DATA} {KAFKA} /var/lib; do [ -e $d ] && break; done; "
            "df --block-size=1 --output=size $d | tail -n 1; "
            "if [ -w /proc/sys/vm/swappiness ]; then echo sysctl; fi; "
            f"if ! systemd-detect-virt --quiet --container; then echo clock; {STATES}; fi"
        )

    def process(self, output: Iterable[str]) -> Kind:
        release, processor, disk, *able = output
        codename, _, pretty = release.partition(" ")
        if codename not in RELEASES:
            raise FactProcessError(
                f"{pretty} is not supported; cluster/releases.py knows {', '.join(RELEASES)}"
            )
        waits = dict(line.split("=", 1) for line in able if "=" in line)
        return Kind(codename, processor, "sysctl" in able, "clock" in able, int(disk), waits)


def kind() -> Kind:
    """Return the Kind of the machine that pyinfra is at. It is asked once per deploy."""
    return roles.once(host, KindOf)


class Packages(DebPackages):
    """pyinfra's DebPackages, but without failing if dpkg is missing: KindOf reports that."""

    def command(self) -> str:
        return f"if command -v dpkg >/dev/null; then {super().command()}; fi"


class HostsFile(FactBase[str]):
    """The text of /etc/hosts."""

    default = str

    def command(self) -> str:
        return "cat /etc/hosts"

    def process(self, output: Iterable[str]) -> str:
        return "\n".join(output) + "\n"
