"""What the probe found on a machine, and which of several programs is to be used."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from standfastctl.cluster.files.layout import BIN, SETS, STATE
from standfastctl.cluster.system.releases import APT, PYTHONS, Release
from standfastctl.cluster.system.shell import BUSES, TIME_SERVICES

Version = tuple[int, ...]
# node_exporter has had --web.config.file since 1.5.
LEAST: dict[str, Version] = {"python3": (3, 11), "java": (17,), "node_exporter": (1, 5)}
# The units' ProtectHome, PrivateTmp and TemporaryFileSystem hide these from the services.
HIDDEN = ("/home/", "/root/", "/run/user/", "/tmp/", "/var/tmp/", f"{SETS}/", f"{STATE}/")
BY_ROOT = ("nft", "openssl")  # no other user runs these
PACKAGED = re.compile(r"/usr/(?!local/)")
FIELDS = {
    "os": 5, "processor": 1, "glibc": 1, "systemd": 1, "tool": 1, "unit": 2, "link": 2,
    "program": 6, "version": 2, "unfinished": 1,
}  # fmt: skip


@dataclass(frozen=True)
class Program:
    """`version` is () where it is not asked, or not known. `flaw` says why it cannot be used."""

    path: str
    version: Version = ()
    flaw: str = ""


@dataclass(frozen=True)
class System:
    """A machine's operating system and programs.

    `id`, `like`, `version`, `codename` and `name` are from os-release; `processor` is `uname -m`.
    `systemd` and `glibc` are () without them. By the name of their link, `programs` are those to
    use, `unfit` those that cannot be used, and `links` where each link leads now. `tools` are those
    of shell.TOOLS on root's PATH. `time_service` is a unit, or "". `unfinished` are the packages
    that dpkg has not configured.
    """

    id: str = ""
    like: tuple[str, ...] = ()
    version: str = ""
    codename: str = ""
    name: str = ""
    processor: str = ""
    systemd: Version = ()
    glibc: Version = ()
    programs: Mapping[str, Program] = field(default_factory=dict)
    unfit: Mapping[str, Sequence[Program]] = field(default_factory=dict)
    links: Mapping[str, str] = field(default_factory=dict)
    tools: frozenset[str] = frozenset()
    time_service: str = ""
    dbus: bool = False
    unfinished: frozenset[str] = frozenset()

    @property
    def apt(self) -> Release | None:
        """The release, if its packages come by apt. Elsewhere nothing may call apt or dpkg."""
        return APT.get(self.id, {}).get(self.codename) if "apt-get" in self.tools else None

    @property
    def red_hat(self) -> bool:
        """Whether it is RHEL or a relative."""
        return bool({"rhel", "fedora", "centos"} & {self.id, *self.like})


@dataclass(frozen=True)
class _Found:
    linked: bool
    path: str
    real: str
    program: Program


def parse(output: str, root: str = "") -> System:
    """Read what `shell.probe(root)` printed. Raises OSError if that is not the probe's output."""
    rows: dict[str, list[list[str]]] = defaultdict(list)
    for line in output.splitlines():
        keyword, *values = line.split("\t")
        if count := FIELDS.get(keyword):  # pyinfra strips empty values from a line's end
            rows[keyword].append([*values, *[""] * count][:count])
    if not rows["processor"]:
        raise OSError(f"its shell did not describe the system: {output.strip()[:80]!r}")
    units = {row[0]: row[1] for row in rows["unit"]}
    clocks = sorted((u for u in TIME_SERVICES if u in units), key=lambda u: units[u] != "enabled")
    kind, like, version_id, codename, pretty = next(iter(rows["os"]), [""] * FIELDS["os"])
    system = System(
        kind, tuple(like.split()), version_id, codename, pretty or kind or "an unknown system",
        processor=rows["processor"][0][0],
        systemd=_version(str(rows["systemd"]), "systemd ")[:1],
        glibc=_version(str(rows["glibc"]), "glibc ")[:2],
        links={row[0]: row[1] for row in rows["link"]},
        tools=frozenset(tool for (tool,) in rows["tool"]),
        time_service=next(iter(clocks), ""),
        dbus=any(unit in units for unit in BUSES),
        unfinished=frozenset(package for (package,) in rows["unfinished"]),
    )  # fmt: skip
    said = {row[0]: row[1] for row in rows["version"]}
    found: dict[str, list[_Found]] = defaultdict(list)
    for name, how, path, real, unsafe, closed in rows["program"]:
        text, linked = said.get(real, ""), how == "linked"
        version = _version(text, r'version[ ="]+') if name in LEAST else ()
        places = [one.removeprefix(root) for one in (path, real)]
        flaw = _flaw(name, places, unsafe, closed, version, text)
        flaw = flaw or _not_apts(system, name, places, version, linked)
        found[name].append(_Found(linked, path, real, Program(path, version, flaw)))
    chosen = {name: _choose(name, every, root) for name, every in found.items()}
    return replace(
        system,
        programs={name: one for name, one in chosen.items() if one},
        unfit={name: _unfit(every) for name, every in found.items()},
    )


def dotted(version: Iterable[int]) -> str:
    """(3, 11) as "3.11"."""
    return ".".join(map(str, version))


def _version(text: str, before: str) -> Version:
    found = re.search(rf"{before}(\d+(?:\.\d+)*)", text, re.IGNORECASE)
    return tuple(map(int, found[1].split("."))) if found else ()


def _flaw(
    name: str, places: Sequence[str], unsafe: str, closed: str, version: Version, said: str
) -> str:
    if unsafe:
        return f"others than root can change {unsafe}"
    if name in LEAST and not version:
        return f"it does not work: {said or 'it names no version'}"
    if version < LEAST.get(name, ()):
        return f"version {dotted(version)} is too old"
    if name == "python3" and dotted(version[:2]) not in PYTHONS:
        return f"Standfast's libraries have no wheels for a Python newer than {PYTHONS[-1]}"
    if hidden := [folder for folder in HIDDEN for place in places if place.startswith(folder)]:
        return f"the services cannot see {hidden[0].rstrip('/')}"
    if closed and name not in BY_ROOT:
        return f"the services' users cannot use {closed} (chmod o+rx)"
    return ""


def _not_apts(
    system: System, name: str, places: Sequence[str], version: Version, linked: bool
) -> str:
    """Say why apt's own program is wanted instead of this one, which `patch` would never update."""
    if (release := system.apt) is None or name in release.too_old:
        return ""
    # After an upgrade in place these stay, until `apt autoremove` takes them from every host.
    own, real = tuple(map(int, release.python.split("."))), places[-1]
    python = real.startswith("/usr/bin/python3") and version < own
    java = system.id == "debian" and re.match(r"/usr/lib/jvm/java-\d+-openjdk-", real)
    if python or (java and version < (release.jre,)):
        return f"it is left from a release before {release.name}"
    if not linked and not any(map(PACKAGED.match, places)):
        return f"it is no package's: to use it, link it as {BIN}/{name}"
    return ""


def _unfit(every: Sequence[_Found]) -> list[Program]:
    """The flawed programs, each under the first of its names."""
    return list({one.real: one.program for one in reversed(every) if one.program.flaw}.values())


def _choose(name: str, every: Sequence[_Found], root: str) -> Program | None:
    """Choose the linked program while it will do. Otherwise prefer the system's default, then its
    other packages, then the oldest version, which is the best tested.
    """
    fit = [one for one in every if not one.program.flaw]
    if linked := [one for one in fit if one.linked]:
        return linked[0].program
    if not fit:
        return None

    def rank(one: _Found) -> tuple[object, ...]:
        packaged = PACKAGED.match(one.real.removeprefix(root))
        return one.path != f"{root}/usr/bin/{name}", not packaged, one.program.version

    best = min(fit, key=rank)
    series = dotted(best.program.version[: len(LEAST.get(name, ()))])
    names = [one for one in fit if one.real == best.real]
    return min(names, key=lambda one: _fleeting(one.path.removeprefix(root), series)).program


def _fleeting(path: str, series: str) -> tuple[bool, bool]:
    """Order a program's names. One with a full version ends with the next update, as RHEL's
    /usr/lib/jvm/java-17-openjdk-17.0.9.0.9-2.el9 does. One without its `series`, such as
    /usr/bin/java, leads elsewhere once a newer one is installed.
    """
    return bool(re.search(r"\d+\.\d+\.\d+", path)), series not in path
