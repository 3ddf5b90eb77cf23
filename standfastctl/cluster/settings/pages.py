"""Writes docs/settings.md from the catalogue: `python -m cluster.settings.pages`."""

from __future__ import annotations

from collections.abc import Iterator

from standfastctl.cluster.model import Stage
from standfastctl.cluster.settings.catalogue import (
    KINDS,
    Catalogue,
    Entry,
    Rule,
    catalogue,
    fill,
    names,
)
from standfastctl.cluster.settings.legal import update_mode
from standfastctl.paths import HOME

TARGET = HOME / "docs" / "settings.md"
TITLES = {
    "broker": "Kafka: server.properties",
    "zookeeper": "ZooKeeper: zookeeper.properties",
    "topic": "Each topic",
    "producer": "The producer: producer.properties",
    "consumer": "Consumers: consumer.properties",
}
WHERE = {
    "broker": "kafka.settings",
    "zookeeper": "zookeeper.settings",
    "topic": "topics.NAME.settings",
    "producer": "feed.settings",
    "consumer": "consumers.NAME.settings",
}
MODES = {
    "read-only": "restart",
    "per-broker": "restart",
    "cluster-wide": "live, one broker after the other",
}
# What the catalogue's {names} stand for, in words.
WORDS = {
    "broker_id": "the host's `broker_id`",
    "rack": "the host's `rack`",
    "address": "ADDRESS",
    "cluster": "NAME",
    "identity": "the folder of its identity",
    "listeners": "PROTOCOL://ADDRESS:PORT",
    "protocol": "that of the archive, such as 3.9",
    "zookeeper_port": "`ports.zookeeper`",
    "zookeeper_connect": "every voter's ADDRESS:PORT",
    "replication": "3",
    "retention_days": "`retention_days`",
    "outage_days": "`outage_days`",
    "promised_ms": "`retention_days` + `outage_days`, in ms",
    "producer_id_ms": "`outage_days` and a day, in ms",
    "producer_id_int": "`outage_days` and a day, in ms; at most 2147483647",
    "promised_minutes": "`retention_days` + `outage_days`, in minutes",
    "offsets_retention_minutes": "30 days, or twice `retention_days` + `outage_days`, in minutes",
    "id": "N",
    "voter_address": "ADDRESS",
    "peer_port": "PORT",
    "election_port": "PORT",
}
RULES = {"at_least": "at least ", "at_most": "at most ", "with": "with "}

HEAD = """\
# The settings, each with its reason

<!-- Written by `python -m cluster.settings.pages` from cluster/settings/catalogue/ and
     consumers/standfast/settings/. Change those. A test says whether this page is up to date. -->

What Standfast sets, in the order of the files on the hosts, where each line has its reason above
it. What is not listed has its own default. An inventory changes or adds settings under their own
names (`kafka.settings`, `zookeeper.settings`, `topics.NAME.settings`, `feed.settings`,
`consumers.NAME.settings`); a name that this version does not know is refused, and so is a value of
the wrong type.

**Refused unless accepted**: a value that could lose data needs an entry under `accept_risk` with
its path and a reason, which then stands above the setting in the rendered file:

```yaml
accept_risk:
  - setting: kafka.settings.log.flush.interval.messages
    reason: three feeds on three power lines, and the throughput is needed
```

The same goes for `promise.retention_days` below 7, `promise.outage_days` below 1,
`topics.NAME.replication` below 3, and a sink of `kind: sqlite` outside a lab.

**Refused with `security`**, whatever `accept_risk` says: a setting that changes who is trusted, or
as whom. These are the ones that the tables below mark as decided by `security`, and the following.
A listener's prefix (`listener.name.ssl.`) makes no difference. One of the following may restate its
default, and a prefixed one the value that Standfast sets.

- Brokers: `ssl.principal.mapping.rules`, `principal.builder.class`,
  `ssl.endpoint.identification.algorithm` (also with `zookeeper.`), `ssl.engine.factory.class`,
  `ssl.trustmanager.algorithm`, `ssl.truststore.certificates`, `ssl.keystore.key`,
  `ssl.keystore.certificate.chain`, `sasl.jaas.config`, `sasl.login.class`,
  `sasl.server.callback.handler.class`, `delegation.token.secret.key`,
  `delegation.token.master.key`, `control.plane.listener.name`, and a listener's
  `sasl.enabled.mechanisms`.
- ZooKeeper: `skipACL`, `authProvider.*`, `ssl.authProvider`; under `ssl.` and `ssl.quorum.`:
  `clientAuth`, `hostnameVerification`, `context.supplier.class`.
- Clients: `enable.ssl.certificate.verification`, `ssl.endpoint.identification.algorithm`,
  `ssl.ca.pem`, `ssl.certificate.pem`, `ssl.keystore.location`.

Ciphers, protocol versions, crypto providers and revocation checks are yours to set. A whole number
must fit its type in Java: 32 bits, unless the setting is a `long` or a `short`.
"""


def text() -> str:
    """The whole page."""
    return "\n".join([HEAD, *(line for kind in KINDS for line in _part(catalogue(kind)))])


def _only(entry: Entry) -> str:
    """Return a heading's suffix that says which clusters have the setting."""
    if entry.when:
        return " (where one does)"
    secured = Stage.SECURE in entry.stages and Stage.PLAINTEXT not in entry.stages
    return " (with `security` alone)" if secured else ""


def _part(about: Catalogue) -> Iterator[str]:
    kind = about.kind
    yield f"## {TITLES[kind]}\n"
    yield f"{about.version}; in the inventory: `{WHERE[kind]}`.\n"
    live = kind == "broker"
    for section in dict.fromkeys(entry.section for entry in about.written):
        only = {_only(entry) for entry in about.written if entry.section == section}
        yield f"### {section}{only.pop() if len(only) == 1 else ''}\n"
        yield f"| Setting | Value | By default |{' A change |' if live else ''} Why |"
        yield f"|---|---|---|{'---|' if live else ''}---|"
        for entry in about.written:
            if entry.section == section:
                yield _row(kind, entry)
        yield ""
    checked = [entry for entry in about.entries if _rules(entry) or entry.owned]
    if checked:
        yield "### What is refused\n"
        yield "| Setting | Must be | Otherwise |"
        yield "|---|---|---|"
        yield from (_refusal(entry) for entry in checked)
        yield ""


def _row(kind: str, entry: Entry) -> str:
    name, value = fill(entry.name, WORDS), entry.value or ""
    shown = _words(value) if "{" in value else f"`{value}`"
    default = names(kind).get(entry.name, {}).get("default")
    cells = [f"`{name}`", shown, f"`{default}`" if default not in (None, "") else ""]
    if kind == "broker":
        cells.append(MODES[update_mode(entry.name)])
    return _table([*cells, _words(entry.reason)])


def _refusal(entry: Entry) -> str:
    others = "".join(f", `{alias}`" for alias in entry.aliases)
    setting = f"`{fill(entry.name, WORDS)}`{others}"
    if entry.owned:
        return _table([setting, f"left alone: decided by {entry.owned}", "refused"])
    (rule, accepted), *_ = _rules(entry)
    bounds = [_value(bound) for bound in rule.bound]
    if rule.kind == "between":
        bounds[:2] = [" to ".join(bounds[:2])]
    must = RULES.get(rule.kind, "") + (" and " if rule.kind == "with" else " or ").join(bounds)
    return _table([setting, must, f"{_words(rule.why)}{'' if accepted else ' (always refused)'}"])


def _rules(entry: Entry) -> list[tuple[Rule, bool]]:
    """The entry's rules, each with whether breaking it can be accepted."""
    both = ((entry.limit, False), (entry.safe, True))
    return [(rule, accepted) for rule, accepted in both if rule is not None]


def _value(bound: str) -> str:
    return _words(bound) if "{" in bound else f"`{bound}`"


def _words(value: str) -> str:
    facts = {**WORDS, **{name: f"the brokers' `{name}`" for name in names("broker")}}
    return fill(value, facts)


def _table(cells: list[str]) -> str:
    return f"| {' | '.join(cell.replace('|', chr(92) + '|') for cell in cells)} |"


if __name__ == "__main__":
    TARGET.write_text(text(), encoding="utf-8")
