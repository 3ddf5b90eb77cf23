"""The catalogue: every setting that Standfast sets or checks, as data, with its reason.

An entry of cluster/settings/catalogue/*.yml has
  name     the setting
  value    what is written; {names in braces} are computed from the inventory, and where nothing
           comes of that there is no line
  reason   why, in sentences: the comment above its line
  each     `voter`: one line for each voter
  owned    which key of the inventory decides it, so that it cannot be overridden as a setting
  since    the first stage between plaintext and TLS that has the line (cluster.model.Stage)
  before   the first stage that has it no more. A cluster with `security` is at the last stage
  when     `passwords`: only where an application has a password; `external`: where hosts have that
  only     `zookeeper` or `kraft`: only in that mode
  shared   true: with KRaft the controllers' file has the brokers' line too (is_shared)
  aliases  other names of the same setting, each with its unit as a multiple of this one's
  safe     a rule {equals | one_of | at_least | at_most | between | with, why}: breaking it needs
           accept_risk. `between: [2, 10, 0]` is 2 to 10, or 0; `with`: what a list must hold
  limit    the same, but breaking it is refused
cluster/settings/catalogue/fixed.yml says what cannot change any more once a cluster holds data.
The settings of librdkafka's clients are read from the package that runs on the hosts, their second
names from cluster/settings/names/librdkafka.json.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from typing import Any

import yaml

from standfastctl.cluster.model import Metadata, Stage
from standfastctl.cluster.problems import InventoryError, Problem
from standfastctl.paths import HOME

HERE = Path(__file__).resolve().parent
CLIENTS = HOME / "consumers" / "standfast" / "settings"
# Which list of legal names each kind of setting has, in cluster/settings/names.
NAMES = {
    "broker": "kafka-broker.json",
    "zookeeper": "zookeeper.json",
    "controller": "kafka4-broker.json",
    "topic": "kafka-topic.json",
    "producer": "librdkafka.json",
    "consumer": "librdkafka.json",
}
KRAFT_NAMES = NAMES | {"broker": "kafka4-broker.json", "topic": "kafka4-topic.json"}
KINDS = tuple(NAMES)
CLIENT_KINDS = ("producer", "consumer")


@dataclass(frozen=True)
class Rule:
    """What a value must be, as text with {names}, and what happens otherwise."""

    kind: str  # equals, one_of, at_least, at_most, between, with
    bound: tuple[str, ...]
    why: str


@dataclass(frozen=True)
class Entry:
    """One setting of the catalogue; `section` and `value` are None where it is only checked."""

    name: str
    section: str | None = None
    value: str | None = None
    reason: str = ""
    each: str | None = None
    owned: str | None = None
    when: str | None = None
    only: Metadata | None = None
    shared: bool = False
    stages: range = range(len(Stage))
    aliases: Mapping[str, int] = field(default_factory=dict)
    safe: Rule | None = None
    limit: Rule | None = None


@dataclass(frozen=True)
class Setting:
    """One line of a file: `reason` is the comment above it, `risk` why a risk was accepted."""

    name: str
    value: str
    reason: str
    section: str
    risk: str | None = None


@dataclass(frozen=True)
class Catalogue:
    """One file's settings, in its order, and the names that are legal beside the known ones."""

    kind: str
    file: str
    version: str
    entries: tuple[Entry, ...]
    plugin_names: tuple[str, ...]
    plugin_prefixes: tuple[str, ...]

    @property
    def written(self) -> list[Entry]:
        """The settings that are written into the file, in its order."""
        return [entry for entry in self.entries if entry.section is not None]

    def find(self, name: str) -> tuple[Entry, int] | None:
        """The entry that `name` belongs to, and `name`'s unit as a multiple of the entry's."""
        for entry in self.entries:
            if name == entry.name:
                return entry, 1
            if name in entry.aliases:
                return entry, entry.aliases[name]
            if "{" in entry.name and re.fullmatch(fill(entry.name, {"id": r"\d+"}), name):
                return entry, 1
        return None


@dataclass(frozen=True)
class Fixed:
    """Why something cannot change once there is data, and what to do instead."""

    why: str
    instead: str


@cache
def fixed() -> Mapping[str, Fixed]:
    """What cannot change once there is data, by the inventory's key or the setting's name."""
    raw = _data("fixed")
    return {name: Fixed(**entry) for name, entry in raw.items()}


@cache
def names(kind: str, metadata: Metadata = "zookeeper") -> dict[str, dict[str, Any]]:
    """Every legal setting of `kind`, one of KINDS, with its "type", "default", "valid" and more.

    Raises InventoryError where the list is missing: it is part of the repository.
    """
    path = HERE / "names" / (KRAFT_NAMES if metadata == "kraft" else NAMES)[kind]
    try:
        found: dict[str, dict[str, Any]] = json.loads(path.read_text(encoding="utf-8"))
    except (OSError, ValueError) as error:
        raise InventoryError([Problem("", f"cannot be read: {error}")], path) from None
    return found


@cache
def catalogue(kind: str, metadata: Metadata | None = "zookeeper") -> Catalogue:
    """The catalogue of `kind`, one of KINDS, in a cluster of that mode; None gives both modes'."""
    raw = _data(kind)
    entries = [_entry(item, part["title"]) for part in raw["sections"] for item in part["settings"]]
    checked = [_entry(item, None) for item in raw["also_checked"]]
    if kind in CLIENT_KINDS:
        rules = {_main(entry.name): entry for entry in checked}
        for name, value, reason, title in read_properties(CLIENTS / f"{kind}.properties"):
            rule = rules.pop(_main(name), None)
            written = Entry(name, title, value, reason)
            if rule is not None:
                written = replace(rule, name=name, section=title, value=value, reason=reason)
            entries.append(written)
        checked = list(rules.values())
        entries, checked = [_aliased(e) for e in entries], [_aliased(e) for e in checked]
    plugins = raw["plugins"]
    version = raw["version"]
    if isinstance(version, dict):
        version = version[metadata] if metadata else " or ".join(version.values())
    return Catalogue(
        kind, raw["file"], version,
        tuple(e for e in (*entries, *checked) if not metadata or e.only in (None, metadata)),
        tuple(plugins["names"]), tuple(plugins["prefixes"]),
    )  # fmt: skip


def is_shared(name: str) -> bool:
    """Whether KRaft's controllers get a setting of the brokers: one that they act on, or a topic's
    default, which they report to whoever creates a topic.
    """
    entry, _ = catalogue("broker", "kraft").find(name) or (Entry(name), 1)
    topics = names("topic", "kraft").values()
    return entry.shared or any(about["broker_setting"] == entry.name for about in topics)


@cache
def _data(name: str) -> Any:
    """A file of the catalogue. Every command reads them all, so libyaml does it."""
    return yaml.load((HERE / "catalogue" / f"{name}.yml").read_bytes(), yaml.CSafeLoader)


def _main(name: str) -> str:
    """Return librdkafka's main name for a setting, which may be given by an alias."""
    return names("producer").get(name, {}).get("alias_of") or name


def _aliased(entry: Entry) -> Entry:
    """`entry` with the other names that librdkafka has for the same setting."""
    known = names("producer")
    same = {name: 1 for name in known if name != entry.name and _main(name) == _main(entry.name)}
    return replace(entry, aliases={**same, **entry.aliases})


def _entry(raw: Mapping[str, Any], section: str | None) -> Entry:
    return Entry(
        name=raw["name"],
        section=section,
        value=str(raw["value"]) if "value" in raw else None,
        reason=raw.get("reason", ""),
        each=raw.get("each"),
        owned=raw.get("owned"),
        when=raw.get("when"),
        only=raw.get("only"),
        shared=raw.get("shared", False),
        stages=range(
            Stage[raw.get("since", "PLAINTEXT")],
            Stage[raw["before"]] if "before" in raw else len(Stage),
        ),
        aliases=raw.get("aliases", {}),
        safe=_rule(raw.get("safe")),
        limit=_rule(raw.get("limit")),
    )


def _rule(raw: Mapping[str, Any] | None) -> Rule | None:
    if raw is None:
        return None
    (kind,) = raw.keys() - {"why"}
    bound = raw[kind] if isinstance(raw[kind], list) else [raw[kind]]
    return Rule(kind, tuple(str(value) for value in bound), raw.get("why", ""))


def read_properties(path: Path) -> Iterator[tuple[str, str, str, str]]:
    """Name, value, reason and section of each setting of a client's properties file.

    `# --- Title ---` begins a section; the comment lines right below it are about all of it and go
    to its first setting; the comment above a setting is its reason; a setting right below another
    one shares its reason.
    """
    title, about, reason = "", "", ""
    comment: list[str] = []
    after_title = False
    for line in path.read_text(encoding="utf-8").splitlines():
        if heading := re.fullmatch(r"# -+ (.+?) -+", line):
            title, about, comment, after_title = heading[1], "", [], True
        elif line.startswith("#"):
            comment.append(line[1:].strip())
        elif not line.strip():
            if after_title and comment:
                about = " ".join(comment)
            if comment:
                after_title = False
            comment = []
        else:
            name, _, value = line.partition("=")
            if comment:
                reason = " ".join(filter(None, [about, *comment]))
                about, comment, after_title = "", [], False
            yield name.strip(), value.strip(), reason, title


def fill(text: str, facts: Mapping[str, object]) -> str:
    """`text` with each {name} replaced by that fact."""
    if "{" not in text:
        return text
    return re.sub(r"\{([\w.]+)\}", lambda found: str(facts[found[1]]), text)
