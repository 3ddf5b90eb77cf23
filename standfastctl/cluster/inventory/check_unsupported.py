"""Point to docs/start/unsupported.md where an inventory asks for something that is listed there.

It runs last, and adds to what the other checks have said.
"""

from __future__ import annotations

import re

from standfastctl.cluster.inventory.draft import Draft
from standfastctl.cluster.problems import Problem

DISKS = "for several data disks, see docs/start/unsupported.md#several-data-disks"
IPV6 = "for IPv6, see docs/start/unsupported.md#ipv6"
LOGINS = "for Kerberos and OAuth, see docs/start/unsupported.md#kerberos-and-oauth"
ADOPTING = "for servers that run already, see docs/start/adopting.md"
USELESS = f"belongs to a login that Standfast does not set up; remove it; {LOGINS}"

LOGIN = re.compile(r"(?i)kerberos|krb5|gssapi|keytab|oauth|oidc")
IPV6_ADDRESS = re.compile(r"(?i)::|(:[0-9a-f]{1,4}){7}")
# Searched in NAME=VALUE of a refused setting, and in NAME= of an unknown key.
ASKED = (
    (re.compile(r"(?i)^((log|data|datalog)?[._]?dirs?|(data_)?disks?|jbod|volumes)="), DISKS),
    (LOGIN, LOGINS),
    (re.compile(r"(?i)(^|\.)sasl(\.enabled)?(\.mechanisms?)?=|^security\.protocol=sasl"), LOGINS),
    (re.compile(r"(?i)ipv6|^address6=|address\.family=v6|listeners=.*\[.*:.*:.*\]"), IPV6),
    (re.compile(r"^(zookeeper\.connect|bootstrap\.servers|metadata\.broker\.list)="), ADOPTING),
)


def check(d: Draft) -> None:
    """Add the page to the draft's problems; no deploy takes Kerberos and OAuth settings."""
    settings = {
        f"{path}.{name}": f"{name}={value}"
        for _, path, overrides in d.overrides()
        for name, value in overrides.items()
    }
    d.problems[:] = [Problem(p.path, _with_page(p.path, p.message, settings)) for p in d.problems]
    d.undeployable |= {
        path: _with_page(path, what, settings) for path, what in d.undeployable.items()
    }
    for path, setting in settings.items():
        if LOGIN.search(setting if "sasl." in setting else setting.partition("=")[0]):
            d.undeployable.setdefault(path, USELESS)


def _with_page(path: str, what: str, settings: dict[str, str]) -> str:
    key = path.rpartition(".")[2]
    if key == "address" and IPV6_ADDRESS.search(what):
        return f"{what}; {IPV6}"
    asked = settings.get(path) or (f"{key}=" if what.startswith("unknown key") else "")
    return next((f"{what}; {page}" for pattern, page in ASKED if pattern.search(asked)), what)
