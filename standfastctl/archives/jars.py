"""Maven's jars, held against the lock file.

`jars.lock` has one line a jar, in a section for each archive:

    [kafka]
    <sha256>  <file name>  <group:artifact:version>
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from standfastctl.archives import maven, stamp
from standfastctl.archives.archive import sha256
from standfastctl.archives.errors import BuildError

HERE = Path(__file__).parent
LOCK = "jars.lock"  # in the folder of the poms
RELOCK = "python -m standfastctl.archives --relock"
PLUGIN = "org.apache.maven.plugins:maven-dependency-plugin:3.8.1"
# Natives of systems that no host runs.
EXCLUDED_CLASSIFIERS = "osx-x86_64,osx-aarch_64,windows-x86_64"
MAVEN_SECONDS = 900
_HEADER = """\
# Every jar of the archives: SHA-256, file, Maven coordinates. One that differs stops the build.
# Made by `python -m standfastctl.archives --relock` from the poms beside it.
"""


@dataclass(frozen=True)
class Jar:
    """One line of the lock file."""

    sha256: str
    name: str
    coordinates: str

    @property
    def folder(self) -> str:
        """Where a repository of Maven's has it."""
        group, artifact, *_, version = self.coordinates.split(":")
        return f"{group.replace('.', '/')}/{artifact}/{version}"


Lock = dict[str, dict[str, Jar]]  # archive -> file name -> jar


def read_lock(path: Path = HERE / LOCK) -> Lock:
    """The lock file. Raises BuildError where it is missing or a line has another shape."""
    lock: Lock = {}
    try:
        lines = path.read_text().splitlines()
    except FileNotFoundError:
        raise BuildError(
            str(path), f"is missing: install again; in a checkout `{RELOCK}` writes it"
        ) from None
    section: dict[str, Jar] | None = None
    for number, line in enumerate(lines, 1):
        if not line.strip() or line.startswith("#"):
            continue
        if match := re.fullmatch(r"\[(\w+)\]", line):
            section = lock.setdefault(match[1], {})
            continue
        match = re.fullmatch(r"([0-9a-f]{64})  (\S+\.jar)  (\S+:\S+:\S+)", line)
        if not match or section is None:
            raise BuildError(f"{path}:{number}", f"is not `sha256  file  coordinates`: {line!r}")
        section[match[2]] = Jar(match[1], match[2], match[3])
    return lock


def write_lock(lock: Lock, path: Path = HERE / LOCK) -> None:
    """Write the lock file, sorted."""
    text = _HEADER
    for archive, jars in sorted(lock.items()):
        text += f"\n[{archive}]\n"
        text += "".join(f"{j.sha256}  {j.name}  {j.coordinates}\n" for _, j in sorted(jars.items()))
    stamp.write(path, text)


def version_of(pom: Path, artifact: str) -> str:
    """The version that a pom of ours asks of `artifact`."""
    match = re.search(
        rf"<artifactId>{artifact}</artifactId>\s*<version>([^<]+)</version>", pom.read_text()
    )
    if not match:
        raise BuildError(str(pom), f"asks for no {artifact}")
    return match[1]


def fetch(archive: str, lock: Lock, cache: Path) -> Path:
    """A folder in `cache` with exactly the locked jars of `archive` ("kafka" or "zookeeper").

    What it lacks comes from Maven's local repository, else from the remote one. Raises BuildError
    for the first jar that differs or cannot be had, and OSError. The others are kept.
    """
    folder, wanted = _made(cache / "jars" / archive), lock.get(archive, {})
    for name, found in _hashes(folder).items():
        if name not in wanted or wanted[name].sha256 != found:
            (folder / name).unlink()
    if missing := [jar for jar in wanted.values() if not (folder / jar.name).exists()]:
        settings = maven.Settings()
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda jar: _bring(jar, settings, folder), missing))
    return folder


def _bring(jar: Jar, settings: maven.Settings, folder: Path) -> None:
    path, part = f"{jar.folder}/{jar.name}", folder / f"{jar.name}.part"
    try:
        with suppress(OSError):
            shutil.copyfile(settings.local / path, part)
        if not part.exists() or sha256(part) != jar.sha256:
            remote = settings.remote()
            remote.download(path, part)
            if (found := sha256(part)) != jar.sha256:
                what = (
                    f"from {remote} has SHA-256 {found[:12]}…, the pinned one is "
                    f"{jar.sha256[:12]}…: not used. Check that repository and any proxy before "
                    f"it, or name another in {maven.VARIABLE}"
                )
                raise BuildError(jar.name, what)
        part.replace(folder / jar.name)
    finally:
        part.unlink(missing_ok=True)


def resolve(archive: str, cache: Path, pins: Path = HERE) -> dict[str, Jar]:
    """What Maven brings for `archive` now, as lines for a new lock; the jars stay in the cache."""
    folder = cache / "jars" / archive
    with tempfile.TemporaryDirectory(dir=_made(cache), prefix="maven-") as temp:
        listing = Path(temp) / "list"
        done = _maven(
            pins / f"{archive}.pom.xml", f"{PLUGIN}:copy-dependencies", f"{PLUGIN}:list",
            "-DincludeScope=runtime", f"-DexcludeClassifiers={EXCLUDED_CLASSIFIERS}",
            f"-DoutputDirectory={temp}/jars", f"-DoutputFile={listing}",
        )  # fmt: skip
        if done.returncode != 0 or not listing.exists():
            raise BuildError("mvn", _reason(done.stdout, archive))
        coordinates = _coordinates(listing.read_text())
        shutil.rmtree(folder, ignore_errors=True)
        (Path(temp) / "jars").replace(_made(folder.parent) / archive)
    return {
        name: Jar(digest, name, coordinates.get(name, "unknown:unknown:unknown"))
        for name, digest in _hashes(folder).items()
    }


def _made(folder: Path) -> Path:
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def _hashes(folder: Path) -> dict[str, str]:
    return {jar.name: sha256(jar) for jar in sorted(folder.glob("*.jar"))}


def _maven(pom: Path, *words: str) -> subprocess.CompletedProcess[str]:
    command = [
        "mvn", "--batch-mode", "--quiet", "--strict-checksums", "-Dstyle.color=never",
        "--file", str(pom), *words,
    ]  # fmt: skip
    try:
        return subprocess.run(
            command,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=MAVEN_SECONDS,
            env={"MAVEN_OPTS": "-XX:TieredStopAtLevel=1", **os.environ},  # it lives for seconds
        )
    except FileNotFoundError:
        raise BuildError(
            "mvn", "not found: install it (apt-get install maven) and run again"
        ) from None
    except subprocess.TimeoutExpired:
        raise BuildError(
            "mvn", f"not done after {MAVEN_SECONDS} s: is the network slow? Run again"
        ) from None


def _reason(output: str, archive: str) -> str:
    """One sentence out of Maven's page of errors."""
    if "No space left" in output:
        return f"could not fetch the jars of {archive}, the disk is full: make room and run again"
    if re.search(r"Could not transfer|Unknown host|Connect(ion)? (to|timed)|offline mode", output):
        hint = "are the network, and a proxy in ~/.m2/settings.xml, in order? Run again"
        return f"cannot reach its repository for the jars of {archive}: {hint}"
    lines = [re.sub(r"\x1b\[[0-9;]*m", "", line).strip() for line in output.splitlines()]
    errors = [line.removeprefix("[ERROR]").strip() for line in lines if line.startswith("[ERROR]")]
    first = (errors or [line for line in lines if line] or ["it said nothing"])[0]
    return f"could not fetch the jars of {archive}: {first[:300]}"


def _coordinates(listing: str) -> dict[str, str]:
    """File name -> coordinates, of lines `group:artifact:jar[:classifier]:version:scope`."""
    found = {}
    for line in listing.splitlines():
        match = re.match(r"\s+([\w.-]+(?::[\w.-]+){4,5})(\s|$)", line)
        if not match:
            continue
        group, artifact, _, *classifier, version, _ = match[1].split(":")
        name = "-".join([artifact, version, *classifier]) + ".jar"
        found[name] = ":".join([group, artifact, *classifier, version])
    return found
