"""A draft: an inventory as far as it could be read. Each invalid entry is None."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Any, get_args

from pydantic import Field

from standfastctl.cluster import fields, model
from standfastctl.cluster.inventory.fit import fit, values
from standfastctl.cluster.problems import Problem, no_such, shown

REQUIRED = ("name", "promise", "hosts", "kafka", "topics", "consumers")
OPTIONAL = (
    "lab", "hardened", "foreign", "guest", "witnesses", "databases", "ports", "firewall", "sinks",
    "feed", "applications", "alert", "security", "monitors", "producers", "metrics", "accept_risk",
    "metadata", "zookeeper", "controller", "ssh", "offsite", "hooks", "roles",
)  # fmt: skip
# The section and the ports that only one mode has.
ONLY = {
    "zookeeper": (
        "zookeeper", "ports.zookeeper", "ports.zookeeper_peer", "ports.zookeeper_election",
        "ports.zookeeper_agent",
    ),
    "kraft": ("controller", "ports.controller", "ports.controller_agent"),
}  # fmt: skip


@dataclass(frozen=True)
class Feed:
    """The changes to the producer's settings."""

    settings: fields.Settings = field(default_factory=dict)


@dataclass(frozen=True)
class AcceptRisk:
    """Why a value that could lose data is taken."""

    setting: Annotated[
        fields.Text, Field(description="the path of the setting, such as promise.retention_days")
    ]
    reason: Annotated[str, Field(description="why the risk is taken")]


@dataclass
class Draft:
    """The entries by name; `problems` is what was found so far; `undeployable` as a Cluster's."""

    raw: Mapping[str, Any]
    root: Path
    problems: list[Problem] = field(default_factory=list)
    undeployable: dict[str, str] = field(default_factory=dict)
    name: str | None = None
    lab: str | None = None
    ssh: model.Ssh | None = None
    promise: model.Promise | None = None
    ports: model.Ports | None = None
    firewall: model.Firewall | None = None
    kafka: model.Server | None = None
    zookeeper: model.Server | None = None
    metadata: model.Metadata = "zookeeper"
    controller: model.Controller | None = None
    feed: Feed | None = None
    alert: model.Alert | None = None
    security: model.Security | None = None
    offsite: model.Offsite | None = None
    hooks: model.Hooks | None = None
    metrics: model.Metrics | None = None
    monitors: dict[str, model.Monitor | None] = field(default_factory=dict)
    producers: dict[str, model.Producer | None] = field(default_factory=dict)
    hosts: dict[str, model.Host | None] = field(default_factory=dict)
    witnesses: dict[str, model.Witness | None] = field(default_factory=dict)
    databases: dict[str, model.Database | None] = field(default_factory=dict)
    topics: dict[str, model.Topic | None] = field(default_factory=dict)
    sinks: dict[str, model.Sink | None] = field(default_factory=dict)
    consumers: dict[str, model.Consumer | None] = field(default_factory=dict)
    applications: dict[str, model.Application | None] = field(default_factory=dict)
    roles: dict[str, model.Role | None] = field(default_factory=dict)
    risks: list[tuple[int, AcceptRisk]] = field(default_factory=list)

    @property
    def required(self) -> tuple[str, ...]:
        """The sections that the inventory must have."""
        return (*REQUIRED, "zookeeper") if self.metadata == "zookeeper" else REQUIRED

    @property
    def modes(self) -> set[str]:
        """Its mode; or both for a cluster that migrates, which keeps its `zookeeper` with KRaft."""
        return {self.metadata, *(["zookeeper"] if self.raw.get("zookeeper") is not None else [])}

    @property
    def idle(self) -> list[str]:
        """The paths that belong to the other mode."""
        return [path for mode, paths in ONLY.items() if mode not in self.modes for path in paths]

    def problem(self, path: str, message: str) -> None:
        """Note that something is wrong at `path`."""
        self.problems.append(Problem(path, message))

    def fit[E](self, entry: type[E], raw: object, path: str, name: str | None = None) -> E | None:
        """Convert `raw`, found at `path`, to an `entry`; or add problems and return None."""
        own = {} if name is None else {"name": name}
        return fit(entry, raw, path, self.problems, self.root, **own)

    def entries(self, section: str) -> Mapping[str, Any]:
        """What stands under `section`, as it was written."""
        entries = self.raw.get(section)
        return entries if isinstance(entries, Mapping) else {}

    def overrides(self) -> Iterator[tuple[str, str, dict[str, str]]]:
        """Kind, path and values of every `settings:`, whatever else is wrong with its entry."""
        for kind, section in (
            ("broker", "kafka"),
            ("zookeeper", "zookeeper"),
            ("controller", "controller"),
            ("producer", "feed"),
        ):
            if section not in self.idle:
                yield kind, f"{section}.settings", values(self.entries(section))
        for kind, section in (("topic", "topics"), ("consumer", "consumers")):
            for name, entry in self.entries(section).items():
                yield kind, f"{section}.{name}.settings", values(entry)

    def refused(self, path: str) -> bool:
        """Whether a problem is already recorded for exactly `path`."""
        return any(problem.path == path for problem in self.problems)


def draft(raw: Mapping[str, Any], root: Path) -> Draft:
    """Convert every entry of `raw` to its class. An invalid entry becomes None and adds a problem.
    Relative paths begin at `root`.
    """
    d = Draft(raw, root)
    for one in (*d.entries("hosts").values(), *d.entries("witnesses").values()):
        # The inventories inside stored backups and off-site copies may have this name for it.
        if isinstance(one, dict) and "zookeeper_id" in one and "voter_id" not in one:
            one["voter_id"] = one.pop("zookeeper_id")
    _mode(d)
    _sections(d)
    d.name = _name(
        d, raw.get("name"), "name", r"[a-z][a-z0-9-]{0,30}", "hyphens, no more than 31 of them"
    )
    d.lab = _name(d, raw.get("lab"), "lab", r"[a-z][a-z0-9]{0,11}", "no more than 12 of them")
    d.ssh = d.fit(model.Ssh, raw.get("ssh") or {}, "ssh")
    d.promise = _one(d, "promise", model.Promise)
    d.kafka = _one(d, "kafka", model.Server)
    if "zookeeper" in d.modes:
        d.zookeeper = _one(d, "zookeeper", model.Server)
    if "kraft" in d.modes:
        d.controller = d.fit(model.Controller, raw.get("controller") or {}, "controller")
    d.ports = d.fit(model.Ports, raw.get("ports") or {}, "ports")
    d.feed = d.fit(Feed, raw.get("feed") or {}, "feed")
    d.metrics = d.fit(model.Metrics, raw.get("metrics") or {}, "metrics")
    if raw.get("alert") is not None:
        d.alert = _one(d, "alert", model.Alert)
    if raw.get("security") is not None:
        d.security = _one(d, "security", model.Security)
    if "offsite" in raw:
        d.offsite = _one(d, "offsite", model.Offsite)
    if raw.get("hooks") is not None:
        d.hooks = _one(d, "hooks", model.Hooks)
    if "firewall" in raw:
        d.firewall = _one(d, "firewall", model.Firewall)
    d.hosts = _each(d, "hosts", model.Host)
    d.witnesses = _each(d, "witnesses", model.Witness)
    d.databases = _each(d, "databases", model.Database)
    d.monitors = _each(d, "monitors", model.Monitor)
    d.producers = _each(d, "producers", model.Producer)
    d.topics = _each(d, "topics", model.Topic)
    for name, entry in _entries(d, "sinks").items():
        d.sinks[name] = _sink(d, entry, name)
    for name, entry in _entries(d, "consumers").items():
        d.consumers[name] = d.fit(_consumer_kind(entry), entry, f"consumers.{name}", name)
    d.applications = _each(d, "applications", model.Application)
    d.roles = _each(d, "roles", model.Role)
    _risks(d, raw.get("accept_risk"))
    return d


def _mode(d: Draft) -> None:
    """Read `metadata`, and add a problem for each key that has no effect in that mode."""
    mode, modes = d.raw.get("metadata", d.metadata), get_args(model.Metadata)
    if mode not in modes:
        d.problem("metadata", f"must be {' or '.join(modes)}, is {shown(mode)}")
        # The rest is checked as what it looks like, so that one mistake gives one problem.
        d.metadata = "zookeeper" if "zookeeper" in d.raw else "kraft"
        return
    d.metadata = mode
    (other,) = set(modes) - {mode}
    for path in d.idle:
        section, _, key = path.rpartition(".")
        if key in (d.entries(section) if section else d.raw):
            d.problem(path, f"has no effect without `metadata: {other}`; take it out")
    if mode == "kraft" and d.raw.get("security") is None:
        d.problem(
            "security",
            "is missing, and `metadata: kraft` needs it: whoever reaches a controller could change"
            " all metadata; add it, such as {authority: inventory/secrets/authority}"
            + (
                ", and run standfastctl secure before you change the mode"
                * ("zookeeper" in d.modes)
            ),
        )


def _sections(d: Draft) -> None:
    """Add a problem for each unknown key at the top of the file, and each that is missing."""
    known = (*REQUIRED, *OPTIONAL)
    for key in d.raw:
        if key not in known:
            d.problem(key, f"unknown key{no_such(key, ('extends', *known), 'known here:')}")
    for key in d.required:
        if d.raw.get(key) in (None, {}, "") and (key, d.raw.get(key)) != ("consumers", {}):
            verb = "is empty" if key in d.raw else "is missing"
            d.problem(key, f"{verb}; inventory/production.example.yml shows what belongs there")


def _name(d: Draft, value: object, path: str, pattern: str, also: str) -> str | None:
    if value is None:
        return None
    if not isinstance(value, str) or not re.fullmatch(pattern, value):
        d.problem(
            path,
            f"must be lower-case letters, digits, {also}, and begin with a letter;"
            f" is {shown(value)}",
        )
        return None
    return value


def _one[E](d: Draft, key: str, entry: type[E]) -> E | None:
    if d.raw.get(key) in (None, {}) and key in d.required:
        return None  # _sections has said so
    return d.fit(entry, d.raw.get(key), key)


def _entries(d: Draft, section: str) -> Mapping[str, Any]:
    written = d.raw.get(section)
    if written is not None and not isinstance(written, Mapping):
        d.problem(section, f"must be a mapping of names, is {shown(written)}")
    return d.entries(section)


def _each[E](d: Draft, section: str, entry: type[E]) -> dict[str, E | None]:
    return {
        name: d.fit(entry, raw, f"{section}.{name}", name)
        for name, raw in _entries(d, section).items()
    }


def _consumer_kind(raw: object) -> type[model.Consumer]:
    """Choose a consumer's class by its keys, so that a missing key is reported as missing."""
    keys = set(raw) if isinstance(raw, Mapping) else set()
    if "handler" in keys or ({"files", "dead_letter"} <= keys and "command" not in keys):
        return model.Handler
    return model.Script if keys & {"command", "files"} else model.Collector


def _sink(d: Draft, raw: Any, name: str) -> model.Sink | None:
    kind = raw.get("kind") if isinstance(raw, Mapping) else None
    path, kinds = f"sinks.{name}", " or ".join(model.SINKS)
    if isinstance(kind, str) and kind in model.SINKS:
        return d.fit(model.SINKS[kind], raw, path, name)
    if isinstance(raw, Mapping):
        what = f"is {shown(kind)}" if "kind" in raw else "is missing"
        d.problem(f"{path}.kind", f"must be {kinds}, {what}")
    else:
        d.problem(path, f"must be a mapping with kind: {kinds}; is {shown(raw)}")
    return None


def _risks(d: Draft, raw: object) -> None:
    if raw is None:
        return
    if not isinstance(raw, list):
        d.problem("accept_risk", f"must be a list of {{setting, reason}}, is {shown(raw)}")
        return
    for index, entry in enumerate(raw):
        risk = d.fit(AcceptRisk, entry, f"accept_risk[{index}]")
        if risk is not None:
            d.risks.append((index, risk))
