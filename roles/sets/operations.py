"""Stage sets under their fingerprint, and bring a service up on its set for the first time."""

from __future__ import annotations

import base64
import hashlib
import io
import json
import shlex
import tarfile
from collections.abc import Iterator, Mapping, Sequence

from pyinfra import host
from pyinfra.api import StringCommand, operation

import roles
from roles.sets.facts import read
from standfastctl.archives.archive import MTIME
from standfastctl.cluster.files.layout import SETS
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.inventory.program_files import DIGESTS
from standfastctl.cluster.observed.seen import MachineSeen, SetSeen
from standfastctl.cluster.roll.commands import link
from standfastctl.cluster.roll.due import is_staged

Commands = Iterator[str | StringCommand]
RELOAD = "systemctl daemon-reload"
LINE = 3 * 2**18  # bytes in one line of base64, which needs no padding then


@operation()
def stage(sets: list[FileSet]) -> Commands:
    """Send the host every set that it lacks or has damaged, in one archive, and point `staged` to
    each.

    What runs is not touched: `current` stays.
    """
    seen = read(host)
    missing = [s for s in sets if not (s.unread or (seen and is_staged(s, seen.set_of(s.service))))]
    if not missing:
        host.noop("every configuration is staged")
        return
    # Use standard input: everybody could read an uploaded file, and the passwords in it.
    data = memoryview(roles.or_stop(archive)(missing))
    lines = [base64.b64encode(data[at : at + LINE]).decode() for at in range(0, len(data), LINE)]
    yield StringCommand(" && ".join(unpack(missing)), _stdin=lines)


def unpack(sets: list[FileSet]) -> list[str]:
    """Return the commands that read a base64 archive of sets from stdin, and put each set in its
    place by a rename, so that none is ever half there.
    """
    commands = [
        f"rm -rf {SETS}/.new",
        f"mkdir -p {SETS}/.new",
        f"base64 -d | tar -C {SETS}/.new -xf -",
    ]
    if any(s.copies for s in sets):
        commands.append("sync")  # a look trusts DIGESTS, so a power cut must not leave holes
    for s in sets:
        new = f"{SETS}/.new/{s.service}/{s.fingerprint}"
        if s.secrets:
            closed = f"-type f ! -perm -004 ! -name {DIGESTS}"
            commands.append(f"find {new} {closed} -exec chown {s.user} {{}} +")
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
    strangers = (
        f'for f; do n="{new}${{f#{old}}}"; '
        'if [ -d "$f" ] && [ ! -L "$f" ]; then [ -d "$n" ]; else [ -f "$n" ]; fi || rm -rf "$f"; '
        "done"
    )
    move = (
        f'for f; do o="{old}${{f#{new}}}"; if [ -d "$f" ]; then '
        'mkdir -p "$o" && chown --reference="$f" "$o" && chmod --reference="$f" "$o"; '
        'else mv -fT "$f" "$o"; fi || exit 1; done'
    )
    return (
        f"find {old} -mindepth 1 -depth -exec sh -c {shlex.quote(strangers)} sh {{}} + && sync && "
        f"find {new} -exec sh -c {shlex.quote(move)} sh {{}} +"
    )


def archive(sets: list[FileSet]) -> bytes:
    """A tar of the sets, <service>/<fingerprint>/<file>, owned by root; a secret can be read by
    its owner alone. Raises OSError.
    """
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w", format=tarfile.PAX_FORMAT) as tar:
        for s in sets:
            for name, mode, data in _contents(s):
                info = tarfile.TarInfo(f"{s.service}/{s.fingerprint}/{name}")
                info.size, info.mode, info.mtime = len(data), mode, MTIME * (name in s.copies)
                tar.addfile(info, io.BytesIO(data))
    return buffer.getvalue()


def _contents(s: FileSet) -> Iterator[tuple[str, int, bytes]]:
    """Yield the name, mode and bytes of each file. DIGESTS is for queries/look.py."""
    for name, text in sorted(s.files.items()):
        yield name, s.mode(name), text.encode(errors="surrogateescape")
    known = {}
    for name, file in s.copies.items():
        data = file.content()
        if hashlib.sha256(data).hexdigest() != s.digests[name]:
            raise OSError(f"{file.path} has changed during the deploy: deploy again")
        known[name] = [len(data), MTIME, s.digests[name]]
        yield name, s.mode(name), data
    if known:
        yield DIGESTS, 0o400, json.dumps(known).encode()


@operation()
def activate(
    sets: Sequence[FileSet],
    waits: Mapping[str, str] | None = None,
    then: str | None = None,
    rolled: bool = True,
    on_trial: bool = False,
) -> Commands:
    """Bring services up, all at once. A new service starts on its staged set, and a stopped one on
    the set that it had. `bring_up` has the details; `waits` is by service.
    """
    seen, waits = read(host), waits or {}
    each = [bring_up(s, seen, waits.get(s.service), then, rolled, on_trial) for s in sets]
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
    on_trial: bool = False,
) -> list[str]:
    """The commands that bring a service up; none where it runs.

    A deploy moves `current` only until the service was healthy once (`good` is set); after that
    only a roll does. A service that is down while another set is staged is left to the roll too:
    the set that it has may be what broke it. A service that is not `rolled` is restarted on each
    new set.

    `wait` is a command that returns when the service is healthy, or fails with a sentence. `then`
    is a command that runs once the set's files are in place. With `on_trial` a new service is only
    started: the caller watches it, and sets `good`.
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
        commands += [wait] if wait and not (first and on_trial) else []
    if first and not on_trial:
        commands.append(f"{link(wanted.service, wanted.fingerprint, 'good')} && sync")
    return commands


def or_roll_back(wait: str, of: FileSet, good: str) -> str:
    """Wrap `wait`: if it fails, restart the service on its `good` set, and still fail."""
    back = f"{link(of.service, good, 'current')} && {RELOAD} && systemctl restart {of.unit}"
    said = f"echo 'standfast: {of.unit} was rolled back' >&2"
    return f"( {wait} ) || {{ {back} && {said}; exit 1; }}"
