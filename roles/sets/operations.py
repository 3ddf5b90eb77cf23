"""Stage sets under their fingerprint, and bring a service up on its set for the first time."""

from __future__ import annotations

import base64
import io
import shlex
import tarfile
from collections.abc import Iterator, Mapping, Sequence

from pyinfra import host
from pyinfra.api import StringCommand, operation

from roles.sets.facts import read
from standfastctl.cluster.files.layout import SETS
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.observed.seen import MachineSeen, SetSeen
from standfastctl.cluster.roll.commands import link
from standfastctl.cluster.roll.due import is_staged

Commands = Iterator[str | StringCommand]
RELOAD = "systemctl daemon-reload"


@operation()
def stage(sets: list[FileSet]) -> Commands:
    """Send the host every set that it lacks or has damaged, in one archive, and point `staged` to
    each.

    What runs is not touched: `current` stays.
    """
    seen = read(host)
    missing = [s for s in sets if not (seen and is_staged(s, seen.set_of(s.service)))]
    if not missing:
        host.noop("every configuration is staged")
        return
    # Use standard input: everybody could read an uploaded file, and the passwords in it.
    yield StringCommand(
        " && ".join(unpack(missing)), _stdin=base64.b64encode(archive(missing)).decode()
    )


def unpack(sets: list[FileSet]) -> list[str]:
    """Return the commands that read a base64 archive of sets from stdin, and put each set in its
    place by a rename, so that none is ever half there.
    """
    commands = [
        f"rm -rf {SETS}/.new",
        f"mkdir -p {SETS}/.new",
        f"base64 -d | tar -C {SETS}/.new -xf -",
    ]
    for s in sets:
        commands += [
            f"chown {s.user} {SETS}/.new/{s.service}/{s.fingerprint}/{shlex.quote(name)}"
            for name in sorted(s.secrets)
        ]
        new = f"{SETS}/.new/{s.service}/{s.fingerprint}"
        commands += [
            f"mkdir -p {SETS}/{s.service}",
            f"if [ -d {s.path} ]; then {_over(new, s.path)}; else mv -T {new} {s.path}; fi",
            link(s.service, s.fingerprint, "staged"),
        ]
    return [*commands, f"rm -rf {SETS}/.new", "sync"]


def _over(new: str, old: str) -> str:
    """Return the command that gives the folder `old` the files of `new`, each by a rename.

    `old` may be the current set. If it were gone for an instant, a power cut could leave the
    service without its unit, and systemd would call the unit bad until its next reload.
    """
    stranger = f'[ -f "{new}/${{f##*/}}" ] && [ ! -d "$f" ] || rm -rf "$f"'
    return (
        f"for f in {old}/* {old}/.[!.]*; do {stranger}; done && sync && "
        f"find {new} -mindepth 1 -exec mv -ft {old} {{}} + && "
        f"chown --reference={new} {old} && chmod --reference={new} {old}"
    )


def archive(sets: list[FileSet]) -> bytes:
    """A tar of the sets, <service>/<fingerprint>/<file>, owned by root; a secret can be read by
    its owner alone.
    """
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.PAX_FORMAT) as tar:
        for s in sets:
            for name, text in sorted(s.files.items()):
                data = text.encode(errors="surrogateescape")
                info = tarfile.TarInfo(f"{s.service}/{s.fingerprint}/{name}")
                info.size, info.mode = len(data), 0o400 if name in s.secrets else 0o644
                tar.addfile(info, io.BytesIO(data))
    return buffer.getvalue()


@operation()
def activate(
    sets: Sequence[FileSet],
    waits: Mapping[str, str] | None = None,
    then: str | None = None,
    rolled: bool = True,
) -> Commands:
    """Bring services up, all at once. A new service starts on its staged set, and a stopped one on
    the set that it had. `bring_up` has the details; `waits` is by service.
    """
    each = [bring_up(s, read(host), (waits or {}).get(s.service), then, rolled) for s in sets]
    if any(each):
        yield together(each)
    else:
        host.noop("each is up, or left to the roll")


def together(each: Sequence[list[str]]) -> str:
    """Join several services' commands into one, in which systemd reloads its units once.

    The services then start and are awaited in parallel. The command fails if any of them does.
    """

    def line(commands: Sequence[str]) -> str:
        return " && ".join(f"{{ {command}; }}" for command in commands) or "true"

    before, starts = [], "jobs= code=0; "
    for commands in filter(None, each):
        at = commands.index(RELOAD) if RELOAD in commands else len(commands)
        before += commands[:at]
        starts += f'({line(commands[at + 1 :])}) & jobs="$jobs $!"; '
    before += [RELOAD] if any(RELOAD in commands for commands in each) else []
    return line([*before, f"{starts}for job in $jobs; do wait $job || code=1; done; exit $code"])


def bring_up(
    wanted: FileSet,
    seen: MachineSeen | None,
    wait: str | None = None,
    then: str | None = None,
    rolled: bool = True,
) -> list[str]:
    """The commands that bring a service up; none where it runs.

    A deploy moves `current` only until the service was healthy once (`good` is set); after that
    only a roll does. A service that is down while another set is staged is left to the roll too:
    the set that it has may be what broke it. A service that is not `rolled` is restarted on each
    new set.

    `wait` is a command that returns when the service is healthy, or fails with a sentence. `then`
    is a command that runs once the set's files are in place.
    """
    here, unit = seen.set_of(wanted.service) if seen else SetSeen(), wanted.unit or ""
    active, enabled = (seen.runs(unit), seen.is_enabled(unit)) if seen else (False, False)
    first = here.good is None or (wanted.unit is None and here.current != wanted.fingerprint)
    first = first or (not rolled and {here.good, here.current} != {wanted.fingerprint})
    left = wanted.unit is not None and not first and here.current != wanted.fingerprint
    # `systemctl disable` takes a linked unit's own link away as well.
    missing = wanted.unlinked(seen.links) if seen else wanted.targets
    up = wanted.unit is None or ((active or left) and enabled)
    if not first and not missing and up:
        return []
    commands = []
    if seen is None and wanted.unit:  # without Python, plan.occupied could not check this
        taken = shlex.quote(f"standfast: {wanted.unit} exists, and is not Standfast's: remove it")
        there = f"systemctl cat {wanted.unit} >/dev/null 2>&1"
        commands.append(f"if {there}; then echo {taken} >&2; exit 1; fi")
    if first:
        commands.append(link(wanted.service, wanted.fingerprint, "current"))
    for target, source in missing.items():
        commands.append(f"mkdir -p {target.rsplit('/', 1)[0]} && ln -sfn {source} {target}")
    if wanted.unit:
        commands.append(f"systemctl enable --quiet --no-reload {wanted.unit}")
    if wanted.links:
        commands.append(RELOAD)
    if then:
        commands.append(then)
    if wanted.unit and (first or not (active or left)):
        # A first start that failed is tried again on what is staged now.
        word = "restart" if first and here.running != wanted.fingerprint else "start"
        commands.append(f"systemctl {word} --no-block {wanted.unit}")
        commands += [wait] if wait else []
    if first:
        commands.append(f"{link(wanted.service, wanted.fingerprint, 'good')} && sync")
    return commands


def or_roll_back(wait: str, of: FileSet, good: str) -> str:
    """Wrap `wait`: if it fails, restart the service on its `good` set, and still fail."""
    back = f"{link(of.service, good, 'current')} && {RELOAD} && systemctl restart {of.unit}"
    said = f"echo 'standfast: {of.unit} was rolled back' >&2"
    return f"( {wait} ) || {{ {back} && {said}; exit 1; }}"
