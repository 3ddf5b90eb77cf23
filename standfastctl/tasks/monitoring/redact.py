"""Takes secrets out of a text: those that the inventory knows, and what looks like one."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterable
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from standfastctl.cluster.model import Alert, Cluster, Script
from standfastctl.connect import authority

GONE = "[removed]"
SHORTEST = 8  # a command's argument of this many characters counts as a secret everywhere
NAMED = r"(?:password|passwd|passphrase|secret|token|(?:api|access|secret)[_.-]?key|jaas\.config)"
# The text that a pattern's group matches is kept.
SHAPES = re.compile(
    "|".join(
        (
            r"(-----BEGIN )[A-Z ]*PRIVATE KEY-----(?:(?s:.{0,20000}?)END [A-Z ]*KEY-----|.*)",
            rf"""({NAMED}\\?["']?[ ]*[=:][ ]*)(?:\\?"[^"\n]*"|'[^'\n]*'|[^\n"]+)""",
            rf"(--{NAMED} |\bBearer |\bAuthorization: \w+ )[^\s\"]+",
            # A script's arguments, as its unit has them.
            r"(\nExecStart=(?!\S+ \\\n|/opt/standfast/(?!bin/(?:python3|java) ))\S+ ).+",
            # A ? before an @ is in a password or begins a query, so both sides go.
            r'(://)[^\s/?]*\?[^\s/]*@[^\s"\\]*',
            r"(://)(?:[^\s/:@]+:[^\s/]+|[^\s/:@]+)(?=@)",
        )
    ),
    re.I,
)
# A webhook's key is in its path or query, and Debian 12's Alertmanager logs the URL when it fails.
URL = re.compile(r'(\bhttps?://[^\s/?&"]+[/?&])[^\s"\\]+', re.I)
COMMANDS = ("command", "fence", "passphrase", "decrypt", "sign")  # keys of the inventory


def known(cluster: Cluster) -> set[str]:
    """The inventory's secrets. Raises OSError where one cannot be read."""
    found = {login[-1] for sink in cluster.sinks.values() for login in sink.logins()}
    found |= {*cluster.passwords().values(), *of_alert(cluster.alert)}
    if cluster.security:
        found.add(authority.passphrase(cluster.security))
    commands = [cluster.alert.command, *(node.fence for node in cluster.nodes.values())]
    commands += [one.command for one in cluster.consumers.values() if isinstance(one, Script)]
    hook = urlsplit(cluster.alert.webhook)
    words = [word for command in commands for word in command[1:]]
    words += [hook.path.rpartition("/")[2], *hook.query.split("&")]
    values = {word.partition("=")[2] or word for word in words} - {*cluster.machines}
    return found - {""} | {v for v in values if len(v) >= SHORTEST and not v.endswith(".py")}


def of_alert(alert: Alert) -> set[str]:
    """The webhook's and the proxy's addresses, and their logins in each form that is sent."""
    found = {alert.webhook, alert.proxy}
    for url in map(urlsplit, (alert.webhook, alert.proxy)):
        if secret := url.password or url.username:  # a token may stand alone
            login = unquote(f"{url.username}:{url.password or ''}")
            found |= {secret, unquote(secret), base64.b64encode(login.encode()).decode()}
    return found - {""}


def redacted(text: str, secrets: Iterable[str]) -> str:
    """Remove the secrets, also JSON-escaped or URL-encoded, and whatever matches SHAPES or URL."""
    forms = {form for s in secrets for form in (s, json.dumps(s)[1:-1], quote(s, safe=""))}
    for form in sorted(forms, key=len, reverse=True):
        text = text.replace(form, GONE)
    for shape in (SHAPES, URL):
        text = shape.sub(lambda found: found[found.lastindex or 0] + GONE, text)
    return text


def in_tree(tree: Any, secrets: Iterable[str]) -> Any:
    """Redact each text in nested lists and mappings, and drop each command's arguments."""
    if isinstance(tree, dict):
        return {
            key: [of[0], GONE]
            if key in COMMANDS and isinstance(of, list) and of[1:]
            else in_tree(of, secrets)
            for key, of in tree.items()
        }
    if isinstance(tree, list | tuple):
        return [in_tree(one, secrets) for one in tree]
    return redacted(tree, secrets) if isinstance(tree, str) else tree
