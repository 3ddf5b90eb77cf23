"""The systems whose packages come by apt. Any other gets them from its owner."""

from __future__ import annotations

from dataclasses import dataclass

# The hosts' Pythons for which consumers/requirements.lock has wheels.
PYTHONS = ("3.11", "3.12", "3.13", "3.14", "3.15")


@dataclass(frozen=True)
class Release:
    """The versions that apt installs where a program is missing; `postgresql` is the lab's sink.
    `python_package` brings that Python. `too_old` names programs whose package will not do.
    """

    name: str
    python: str
    jre: int
    postgresql: str
    python_package: str = "python3"
    too_old: tuple[str, ...] = ()

    @property
    def java(self) -> str:
        """The package that brings its Java."""
        return f"openjdk-{self.jre}-jre-headless"


# Debian's, by codename. Kafka 3.9 names Java 8, 11 and 17; trixie has no 17.
RELEASES = {
    "bookworm": Release("Debian 12", "3.11", 17, "15"),
    "trixie": Release("Debian 13", "3.13", 21, "17"),
}
# By os-release's ID, then its VERSION_CODENAME.
APT = {
    "debian": RELEASES,
    "ubuntu": {
        "jammy": Release("Ubuntu 22.04", "3.11", 17, "14", "python3.11", ("node_exporter",)),
        "noble": Release("Ubuntu 24.04", "3.12", 21, "16"),
        "resolute": Release("Ubuntu 26.04", "3.14", 21, "18"),
    },
}
