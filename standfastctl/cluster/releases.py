"""What differs from one release of Debian to the next."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Release:
    """`glibc` is the minor version of its glibc 2, `java` the package that brings its Java,
    `postgresql` the version of the lab's sink.
    """

    name: str
    python: str
    glibc: int
    java: str
    postgresql: str


# Kafka 3.9 names Java 8, 11 and 17; trixie has no 17.
RELEASES = {
    "bookworm": Release("Debian 12", "3.11", 36, "openjdk-17-jre-headless", "15"),
    "trixie": Release("Debian 13", "3.13", 41, "openjdk-21-jre-headless", "17"),
}
