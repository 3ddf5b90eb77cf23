"""`standfastctl destroy`: stop a cluster, and remove what its deploys have installed.

With --data it is the same removal, followed by the deletion. Each step is taken on all machines
before the next begins, and every run takes all of them.
"""

from __future__ import annotations

import os
import shlex
import shutil
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatch
from functools import partial
from pathlib import Path
from typing import Any

from standfast.collector.sinks.owner import RELEASED
from standfast.common.formats import few
from standfastctl import connect, resume, tasks
from standfastctl.cluster.files.layout import FIREWALL, PROGRAMS, REPLACEMENT, SETS
from standfastctl.cluster.model import RELAY_UNIT, UNITS, Cluster, PostgresqlSink
from standfastctl.cluster.renewal import folder as folders
from standfastctl.cluster.sizes import show_size
from standfastctl.cluster.system.shell import sh
from standfastctl.cluster.words import listed
from standfastctl.connect import inventory
from standfastctl.errors import RefusedError, UsageError
from standfastctl.tasks.destroy import footprint, stranded
from standfastctl.tasks.destroy.survey import Seen, call, survey
from standfastctl.tasks.runner import Operation, Plan, Question, Run, Step

CONF = "/etc/postgresql/*/main"  # of a lab's database


@dataclass
class Destroy(Operation):
    """Removes the cluster; with `data` its records too, and with `authority` that folder."""

    heading, doing = "removal of", "the removal of the cluster"
    data: bool
    authority: bool
    discard: bool
    confirm: str

    def cluster(self) -> Cluster:
        cluster = super().cluster()
        if self.confirm not in ("", cluster.name):
            raise UsageError(f"--confirm: this cluster is {cluster.name}, not {self.confirm}")
        if self.discard and not self.data:
            raise UsageError("--discard goes with --data: without that, no record is deleted")
        return cluster

    def plan(self, run: Run) -> Plan:
        cluster, seen = run.cluster, survey(run.cluster)
        (_check_deletion if self.data else _check_return)(cluster, seen)
        keys = _authority(cluster) if self.authority else []
        job, stays = Removal(run, seen), [*self._stays(cluster, seen)]
        if not (keys or any(of.installed or (self.data and of.record) for of in seen.values())):
            return Plan(preview=[f"{cluster.name} is not installed on these machines", *stays])
        steps = [
            Step("stop the monitors and the relays", job.close),
            Step("let the spools and the readers catch up", partial(job.drain, self.may_strand)),
            *(Step(f"stop {n}", partial(job.stop, of)) for n, of in footprint.STOPS.items()),
            Step("remove units, users, firewall rules, keys and programs", job.uninstall),
            *[Step("delete the data", job.delete)] * self.data,
            *[Step("delete the authority", partial(_delete_authority, keys))] * bool(keys),
            Step("remove the lock", partial(job.finish, self.data)),
        ]
        preview = [*self._goes(cluster, seen), *(f"deletes {path}" for path in keys[:1]), *stays]
        done = [f"{cluster.name} is removed", *stays]
        return Plan([*map(_announced, steps)], preview, self._question(cluster), done)

    @property
    def may_strand(self) -> bool:
        return self.discard or not self.data

    def _question(self, cluster: Cluster) -> Question | None:
        text, option = "Type the cluster's name to remove it:", "--yes"
        if self.data or self.authority:
            text, option = f"This cannot be undone. {text}", f"--confirm={cluster.name}"
        return None if self.confirm else Question(text, [cluster.name], option, in_lab=True)

    def _goes(self, cluster: Cluster, seen: Mapping[str, Seen]) -> Iterator[str]:
        for name, of in seen.items():
            if of.installed:
                wall = ", and the firewall's rules" * (FIREWALL in of.units)
                yield f"{name}: removes {len(of.units)} units, {len(of.users)} users{wall}"
            if of.data:
                folders_of = sorted({path.rpartition("/")[0] for path in of.data})
                verb = "DELETES" if self.data else "keeps"
                yield f"{name}: {verb} {show_size(of.size)} in {listed(folders_of)}"
        own = {machine.address for machine in cluster.machines.values()}
        if clients := sorted({at for of in seen.values() for at in of.clients} - own):
            yield f"clients are connected from {few(clients)}, and will be cut off"
        if waiting := stranded.sentences(stranded.find(cluster, seen)):
            fate = "is lost" if self.discard else "stops the removal" if self.data else "is kept"
            yield "\n  ".join([f"not delivered yet; what is left after the wait {fate}:", *waiting])
        if self.data:
            yield from (
                f"DELETES the lab's database {one.database}" for one in _sinks(cluster, True)
            )
            outside = _sinks(cluster, False)
            stored = (c for c in cluster.with_sinks.values() if cluster.sinks[c.sink] in outside)
            if only := sorted(cluster.topics.keys() - {t for c in stored for t in c.topics}):
                yield f"no sink will be left with the records of {few(only)}"

    def _stays(self, cluster: Cluster, seen: Mapping[str, Seen]) -> Iterator[str]:
        yield "stays: packages, logs, and what your own roles have installed"
        if not self.data and any(of.data for of in seen.values()):
            yield "stays: the data; standfastctl deploy brings the cluster back with them"
        for name, of in seen.items():
            yield from (f"stays: what lies behind the link {name}:{path}" for path in of.linked)
        for sink in _sinks(cluster, False):
            release = f"COMMENT ON TABLE standfast_schema IS '{RELEASED}'"
            new = f"; it refuses a new cluster until you run {release} in it" * self.data
            yield f"stays: the database {sink.database} on {sink.host}{new}"
        if copy := cluster.offsite:
            new = "; a new cluster needs another offsite.url" * self.data
            yield f"stays: the off-site copy in {copy.url}, until the store expires it{new}"
        if cluster.security and folders.exists(path := cluster.security.authority):
            yield from [f"stays: the authority in {os.path.relpath(path)}"] * (not self.authority)
        if away := listed(sorted(cluster.without)):
            yield (
                f"stays: all on {away}, with keys and data, and services that start at boot; when "
                f"it answers, and before any new deploy, run {resume.command(without=False)}"
            )


class Removal:
    """The steps. Each raises OSError."""

    def __init__(self, run: Run, seen: Mapping[str, Seen]) -> None:
        self.cluster, self.wait, self.seen = run.cluster, run.wait, seen

    def everywhere(self, method: str, **own: object) -> dict[str, Any]:
        each = connect.each(self.seen, lambda name: call(self.cluster, name, method, **own))
        return tasks.all_of(each)

    def stop(self, patterns: Sequence[str], names: Iterable[str] | None = None) -> None:
        def on(name: str) -> None:
            if units := [u for u in self.seen[name].units if any(fnmatch(u, p) for p in patterns)]:
                call(self.cluster, name, "stop", units=units)

        tasks.all_of(connect.each(self.seen if names is None else names, on))

    def close(self) -> None:
        """The hosts' own alarms last as long as the removal may still be refused."""
        outside = self.seen.keys() - self.cluster.nodes.keys()
        self.stop([UNITS["alert"], *footprint.MONITORS], outside)
        self.stop([RELAY_UNIT])

    def drain(self, may_strand: bool) -> None:
        found = stranded.drain(self.cluster, self.seen, self.wait)
        if (left := stranded.sentences(found)) and not may_strand:
            raise RefusedError(
                "\n  ".join(["nothing is deleted, since records would be lost:", *left]),
                "standfastctl deploy starts what is stopped, so that you can see to them; to lose "
                f"them: {resume.command(discard=True)}",
            )
        for what in left:
            print(f"not delivered: {what}")
        for name, its in found.items():
            call(self.cluster, name, "note", stranded=[one.what for one in its])

    def delete(self) -> None:
        cluster = self.cluster
        for name, left in self.everywhere("delete").items():
            if left:
                print(f"{name}: not known as Standfast's, and left alone: {few(left)}")
        for name, database in cluster.there(cluster.databases).items():
            if sinks := [one for one in _sinks(cluster, True) if one.host == database.address]:
                connect.run(cluster, name, _dropping(sinks), 120)
        if cluster.security:  # a new cluster is at no stage of a move
            for note in (inventory.NOTE, inventory.MIGRATION):
                inventory.note(cluster, None, note)

    def finish(self, data: bool) -> None:
        self.everywhere("finish", data=data)

    def uninstall(self) -> None:
        self.everywhere("uninstall")


def _announced(step: Step) -> Step:
    def take() -> Plan | None:
        print(f"{step.title} …", flush=True)
        return step.take()

    return Step(step.title, take)


def _check_return(cluster: Cluster, seen: Mapping[str, Seen]) -> None:
    """Refuse to keep data on which no deploy could bring the cluster back."""
    if any(of.noted.get("deleting") for of in seen.values()):
        raise RefusedError("the deletion of its data has begun", resume.command(data=True))
    unfinished = {
        "secure": cluster.securing,
        "migrate": cluster.migrating,
        "rejoin": any(of.narrowed for of in seen.values()),
        "replace": any(REPLACEMENT in of.data for of in seen.values()),
    }
    for command in (command for command, is_due in unfinished.items() if is_due):
        what = f"no deploy could start the cluster again before standfastctl {command} has ended"
        raise RefusedError(what, "finish that: standfastctl status shows how")


def _check_deletion(_: Cluster, seen: Mapping[str, Seen]) -> None:
    for name, of in seen.items():
        if linked := [path for path in of.linked if path not in (SETS, PROGRAMS)]:
            raise RefusedError(
                f"{name}: nothing is deleted through a symbolic link, such as {linked[0]}",
                f"{resume.command(data=False, discard=False)}; then delete the link and "
                "Standfast's files behind it, and run this again",
            )


def _sinks(cluster: Cluster, of_lab: bool) -> list[PostgresqlSink]:
    """Return the PostgreSQL sinks that a deploy has made in a lab, or else the others."""
    made = {database.address for database in cluster.databases.values()}
    sinks = (sink for sink in cluster.sinks.values() if isinstance(sink, PostgresqlSink))
    return [sink for sink in sinks if (sink.host in made) == of_lab]


def _dropping(sinks: Sequence[PostgresqlSink]) -> str:
    """Return the command that undoes roles/postgresql. Another lab's database keeps its own."""
    postgres, commands = "runuser -u postgres --", []
    for sink in sinks:
        database, user = shlex.quote(sink.database), shlex.quote(sink.user)
        commands += [
            f"{postgres} dropdb --if-exists --force {database}",
            f"{{ {postgres} dropuser --if-exists {user} || true; }}",  # it may own another
            f"sed -i {shlex.quote(f'/^host {sink.database} {sink.user} /d')} {CONF}/pg_hba.conf",
        ]
    settings = f"rm -f {CONF}/conf.d/standfast.conf /etc/postgresql/standfast.pem"
    commands.append(
        f"if ! grep -q '^host [^ ]* [^ ]* [0-9.]*/32 ' {CONF}/pg_hba.conf; "
        f"then {settings} && systemctl restart 'postgresql@*'; fi"
    )
    return sh("cd /", f"if command -v pg_ctlcluster; then {' && '.join(commands)}; fi")


def _authority(cluster: Cluster) -> list[Path]:
    """Return the authority's folder and its name while it is deleted; [] if neither is there."""
    if not cluster.security:
        return []
    path = cluster.security.authority
    folder, gone = folders.read(path), path.with_name(f".{path.name}-deleted")
    if folder and (folder.made_for != cluster.name or path.is_symlink()):
        what = f"{path} is not a folder that Standfast made for {cluster.name}"
        raise RefusedError(what, resume.command(authority=False))
    return [path, gone] if folder or gone.exists() else []


def _delete_authority(paths: Sequence[Path]) -> None:
    """By a rename: no command could begin with half a folder."""
    path, gone = paths
    if gone.exists():
        shutil.rmtree(gone)
    if folders.exists(path):
        shutil.rmtree(path.rename(gone))
