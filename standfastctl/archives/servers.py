"""The archives of Kafka, ZooKeeper and the JMX agent: pinned jars, and their launchers."""

from __future__ import annotations

from pathlib import Path
from string import digits

from standfastctl.archives import archive, jars, launchers, stamp
from standfastctl.archives.stamp import CACHE, OUT

# The artifact that gives each archive its version, by the name of the archive's pom.
ARCHIVES = {
    "kafka": "kafka_2.13",
    "kafka4": "kafka_2.13",
    "zookeeper": "zookeeper",
    "agent": "jmx_prometheus_javaagent",
}
KAFKA = {"zookeeper": "kafka", "kraft": "kafka4"}  # the pom of each mode's Kafka
# Versions that earlier releases built, and that users' inventories therefore name.
SUPERSEDED = {"zookeeper": ("3.9.5",)}


def place(service: str, pins: Path = jars.HERE) -> Path:
    """The path of the archive that the pom in `pins` asks for."""
    version = jars.version_of(pins / f"{service}.pom.xml", ARCHIVES[service])
    return OUT / f"{service.rstrip(digits)}-{version}.tar"


def cache_of(pins: Path) -> Path:
    """Where the jars of the poms in `pins` are kept."""
    return CACHE if pins == jars.HERE else CACHE / pins.name


def build(service: str, pins: Path = jars.HERE) -> bool:
    """Write a service's archive; False where it was up to date. Raises BuildError."""
    tar, lock = place(service, pins), jars.read_lock(pins / jars.LOCK)
    extra = launchers.members(service)
    inputs = stamp.digest(
        [
            *(f"{jar.sha256} {jar.name}" for jar in lock.get(service, {}).values()),
            *(f"{member.name} {member.mode:o}" for member in extra),
            *(member.content for member in extra),
            Path(archive.__file__),
        ]
    )

    def write() -> None:
        folder = jars.fetch(service, lock, cache_of(pins))
        members = [archive.Member(f"libs/{jar.name}", 0o644, jar) for jar in folder.glob("*.jar")]
        archive.write(tar, [*members, *extra])

    return stamp.make(tar, inputs, write)


def superseded(service: str, built: Path) -> list[Path]:
    """The paths that earlier releases gave the archive `built`."""
    return [built.with_name(f"{service}-{old}.tar") for old in SUPERSEDED.get(service, ())]


def link_superseded(service: str, built: Path) -> None:
    """Link each superseded archive's name to the archive that replaces it. An old archive that is
    still there is replaced too: an inventory gets the same jars on every control node.
    """
    for name in superseded(service, built):
        if name.resolve() != built.resolve():
            with stamp.building(name):
                part = name.with_name(f"{name.name}.part")
                part.unlink(missing_ok=True)
                part.symlink_to(built.name)
                part.replace(name)


def provide(service: str, named: Path) -> None:
    """Build the archive that an inventory names, if it is one of ours. Raises BuildError."""
    ours = place(service)
    names = [path.name for path in (ours, *superseded(service, ours))]
    if named.name in names and named.parent.resolve() == OUT.resolve():
        build(service)
        link_superseded(service, ours)
