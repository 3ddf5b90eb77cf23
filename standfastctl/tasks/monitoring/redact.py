"""Takes secrets out of a text: those that the inventory knows, and what looks like one."""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Iterable
from itertools import chain
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from standfastctl.cluster.files.program import GONE, SHORTEST, secret_texts
from standfastctl.cluster.inventory.extend import merged
from standfastctl.cluster.inventory.program_files import LARGEST_TEXT, files_of
from standfastctl.cluster.model import Alert, Cluster, Script
from standfastctl.connect import authority
from standfastctl.paths import PROJECT
from standfastctl.tasks.identity.handout import PASSWORD

NAMED = (
    r"(?:password|passwd|passphrase|(?<!by)pass|pwd?|secret|token|credentials?"
    r"|(?:api|access|secret|private|routing|service)[_.-]?key|jaas\.config)"
)
# The text that a pattern's group matches is kept.
SHAPES = re.compile(
    "|".join(
        (
            r"(-----BEGIN )[A-Z ]*PRIVATE KEY-----(?:(?s:.{0,20000}?)END [A-Z ]*KEY-----|.*)",
            rf"""({NAMED}\\?["']?[ ]*[=:][ ]*)(?:\\?"[^"\n]*"|'[^'\n]*'|[^\n"]+)""",
            rf"(--{NAMED} |\bBearer |\bAuthorization: \w+ )[^\s\"]+",
            # A script's arguments, as its unit has them.
            r"(\nExecStart=(?!\S+ \\\n|/opt/standfast/(?!bin/(?:python3|java) )"
            r"|/usr/bin/env /opt/standfast/bin/nft )\S+ ).+",
            # A ? before an @ is in a password or begins a query, so both sides go.
            r'(://)[^\s/?]*\?[^\s/]*@[^\s"\\]*',
            r"(://)(?:[^\s/:@]*:[^\s/]+|[^\s/:@]+)(?=@)",
        )
    ),
    re.I,
)
# A webhook's key is in its path or query, and Debian 12's Alertmanager logs the URL when it fails.
URL = re.compile(r'(\bhttps?://[^\s/?&"]+[/?&])[^\s"\\]+', re.I)
# In a file of the user's: a quoted text or a whole word given to such a name, and a URL's password.
VALUE = re.compile(
    rf"""{NAMED}["']?[ ]*[=:][ ]*(?:"([^"\n]+)"|'([^'\n]+)'|([^\s"'(\[]+)(?!\S))"""
    r"|://[^\s/:@]*:([^\s/]+)@",
    re.I,
)
# The inventory's keys that hold a command.
COMMANDS = ("command", "fence", "passphrase", "decrypt", "sign", "before", "after")


def known(cluster: Cluster) -> set[str]:
    """The secrets of the inventory and its files. Raises OSError where one cannot be read."""
    found = {login[-1] for sink in cluster.sinks.values() for login in sink.logins()}
    found |= {*cluster.passwords().values(), *of_alert(cluster.alert)}
    found.update(*map(secret_texts, cluster.programs.values()))
    found.update(*(one.tokens() for one in cluster.producers.values() if one.token_file))
    if cluster.security:
        found.add(authority.passphrase(cluster.security))
        stores = cluster.security.authority.glob(f"*/{PASSWORD}")
        found |= {file.read_text("utf-8", "replace").strip() for file in stores}
    commands = [cluster.alert.command, *(node.fence for node in cluster.nodes.values())]
    commands += [one.command for one in cluster.consumers.values() if isinstance(one, Script)]
    commands += [cluster.hooks.before, cluster.hooks.after] if cluster.hooks else []
    hook = urlsplit(cluster.alert.webhook)
    words = [word for command in commands for word in command[1:]]
    words += [hook.path.rpartition("/")[2], *hook.query.split("&")]
    values = {word.partition("=")[2] or word for word in words} - {*cluster.machines}
    values |= {one[one.lastindex or 0] for text in _files(cluster) for one in VALUE.finditer(text)}
    return found - {""} | {v for v in values if len(v) >= SHORTEST and not v.endswith(".py")}


def _files(cluster: Cluster) -> list[str]:
    """The texts in which a user writes secrets: a script may log one without its name."""
    paths = [monitor.alertmanager for monitor in cluster.monitors.values()]
    paths += [layer.path for layer in merged(cluster.path).layers]
    for program in cluster.programs.values():
        files = files_of(program, PROJECT).values()
        paths += [file.path for file in files if file.size <= LARGEST_TEXT]
    return [path.read_text("utf-8", "replace") for path in paths if path and path.is_file()]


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
    # All are found in the original: a secret such as "password" would hide a shape's name.
    spans = [found.span() for form in forms for found in re.finditer(re.escape(form), text)]
    for found in chain(SHAPES.finditer(text), URL.finditer(text)):
        spans.append((found.end(found.lastindex or 0), found.end()))
    kept: list[str] = []
    done = 0
    for start, end in sorted(spans):
        if start > done or not kept:
            kept.append(text[done:start])
        done = max(done, end)
    return GONE.join([*kept, text[done:]])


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
