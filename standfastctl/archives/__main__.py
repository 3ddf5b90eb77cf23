"""The command line: python -m dist."""

from __future__ import annotations

import argparse
import json
import os
import platform
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from standfastctl import archives
from standfastctl.archives import archive, artifacts, crypto, jars, launchers, names, pytree, stamp
from standfastctl.archives.errors import BuildError
from standfastctl.cluster.releases import RELEASES
from standfastctl.paths import PROJECT

CACHE, OUT = PROJECT / "build/cache", PROJECT / "build/dist"
ARCHIVES = {
    "kafka": "kafka_2.13",
    "zookeeper": "zookeeper",
    "agent": "jmx_prometheus_javaagent",
}  # -> the artifact that gives the version
# Versions that earlier releases built, and that users' inventories therefore name.
SUPERSEDED = {"zookeeper": ("3.9.5",)}


def main(argv: list[str] | None = None) -> int:
    """Build what is not up to date; returns 1 where somebody has to act."""
    parser = argparse.ArgumentParser(
        prog="python -m dist",
        description=archives.__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument(
        "--relock",
        action="store_true",
        help="write jars.lock and cluster/settings/names/ anew",
    )
    parser.add_argument(
        "--pins",
        type=Path,
        default=jars.HERE,
        help="a folder with other poms and their lock: the archives of these alone",
    )
    args = parser.parse_args(argv)
    release = os.environ.get("SUITE") or next(iter(RELEASES))
    try:
        if args.pins.resolve() == jars.HERE:
            build(release, args.relock)
        else:
            java_archives(args.pins.resolve(), args.relock)
    except BuildError as error:
        print(f"standfast: {error}", file=sys.stderr)
        return 1
    except OSError as error:  # a full disk, a folder that may not be written
        print(
            f"standfast: {error.filename or 'dist'}: {error.strerror}; run again", file=sys.stderr
        )
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


def build(release: str, relock: bool) -> None:
    """Everything for hosts of `release`, in the order in which one needs the other. Raises
    BuildError, OSError.
    """
    if release not in RELEASES:
        raise BuildError("SUITE", f"must be {' or '.join(RELEASES)}, is {release}")
    link_superseded(java_archives(jars.HERE, relock))
    if (machine := platform.machine()) in crypto.CLASSIFIERS:  # a deploy builds any other
        provider = artifacts.crypto_place(machine)
        _report(provider, partial(crypto.build, machine, provider))
    python = RELEASES[release].python
    tree = OUT / f"host-{pytree.tag(python)}.tar"
    _report(tree, partial(pytree.build_host, python, tree))
    _report(names.FOLDER, partial(check_names, jars.read_lock(), tree, relock))


def java_archives(pins: Path, relock: bool = False) -> dict[str, Path]:
    """Build the archives that the poms in `pins` ask for. Returns their paths by service. Raises
    BuildError, OSError.
    """
    cache = CACHE if pins == jars.HERE else CACHE / pins.name
    there = {name: of for name, of in ARCHIVES.items() if (pins / f"{name}.pom.xml").exists()}
    if relock:
        poms = (pom.name.partition(".")[0] for pom in pins.glob("*.pom.xml"))
        locked = {name: jars.resolve(name, cache, pins) for name in poms}
        jars.write_lock(locked, pins / jars.LOCK)
    lock, found = jars.read_lock(pins / jars.LOCK), {}
    for service, artifact in there.items():
        version = jars.version_of(pins / f"{service}.pom.xml", artifact)
        found[service] = OUT / f"{service}-{version}.tar"
        fetch = partial(jars.fetch, service, lock, cache, pins)
        _report(found[service], partial(java_archive, service, lock, found[service], fetch))
    return found


def link_superseded(built: dict[str, Path]) -> None:
    """Link each superseded archive's name to the archive that replaces it. An old archive that is
    still there is replaced too: an inventory gets the same jars in every checkout.
    """
    for service, versions in SUPERSEDED.items():
        for version in versions:
            name = built[service].with_name(f"{service}-{version}.tar")
            part = name.with_name(f"{name.name}.part")
            part.unlink(missing_ok=True)
            part.symlink_to(built[service].name)
            part.replace(name)
            print(f"{os.path.relpath(name, PROJECT)}: superseded, a link to {built[service].name}")


def java_archive(service: str, lock: jars.Lock, tar: Path, fetch: Callable[[], Path]) -> bool:
    """Make an archive of the jars that `fetch` brings; False where it was up to date."""
    extra = launchers.members(service)
    inputs = stamp.digest(
        [
            *(f"{jar.sha256} {jar.name}" for jar in lock.get(service, {}).values()),
            *(f"{member.name} {member.mode:o}" for member in extra),
            *(member.content for member in extra),
            Path(archive.__file__),
        ]
    )
    if stamp.is_fresh(tar, inputs):
        return False
    folder = fetch()
    members = [archive.Member(f"libs/{jar.name}", 0o644, jar) for jar in folder.glob("*.jar")]
    archive.write(tar, [*members, *extra])
    stamp.note(tar, inputs)
    return True


def check_names(lock: jars.Lock, tree: Path, relock: bool) -> bool:
    """Hold cluster/settings/names/ against what was built (or write it); False where nothing has
    changed.
    """
    done = CACHE / "names.json"
    committed = [] if relock else sorted(names.FOLDER.glob("*.json"))
    inputs = stamp.digest(
        [jars.HERE / jars.LOCK, Path(names.__file__), names.ZOOKEEPER_SETTINGS, tree, *committed]
    )
    if not relock and stamp.is_fresh(done, inputs):
        return False
    kafka, zookeeper = (jars.fetch(service, lock, CACHE) for service in ("kafka", "zookeeper"))
    with tempfile.TemporaryDirectory(dir=CACHE, prefix="names-") as folder:
        fresh = {
            "kafka-broker": names.kafka_broker(kafka),
            "kafka-topic": names.kafka_topic(kafka),
            "zookeeper": names.zookeeper(zookeeper),
            "librdkafka": names.librdkafka(pytree.unpack_librdkafka(tree, Path(folder))),
        }
    names.plausible(fresh)
    if relock:
        names.write(fresh)
    names.check(fresh)
    if not relock:
        done.write_text(json.dumps(fresh))
        stamp.note(done, inputs)
    return True


def _report(out: Path, make: Callable[[], bool]) -> None:
    """Run one step, and say in a line what came of it."""
    started = time.monotonic()
    made = make()
    how = f"made in {time.monotonic() - started:.1f} s" if made else "up to date"
    size = f", {out.stat().st_size / 1e6:.1f} MB" if out.is_file() else ""
    print(f"{out.relative_to(PROJECT)}: {how}{size}")


if __name__ == "__main__":
    sys.exit(main())
