"""The applications' ACLs, quotas and passwords as nodes of ZooKeeper's tree. Pure.

A restore takes them from the inventory: a backup's would bring back an old password, or a key that
was revoked since.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.security.grants import grants
from standfastctl.cluster.security.quotas import quotas

LITERAL, PREFIXED, USERS = "/kafka-acl/", "/kafka-acl-extended/prefixed/", "/config/users/"
ROUNDS = 16384  # of PBKDF2, as a deploy sets them


def with_access(
    nodes: Mapping[str, Any], cluster: Cluster, passwords: Mapping[str, str], salt: bytes
) -> dict[str, Any]:
    """Return `nodes` with the inventory's ACLs, quotas and `passwords` in place of their own.
    `salt` is random. A cluster without TLS has none of these, and keeps its nodes.
    """
    if not cluster.tls:
        return dict(nodes)
    found = {p: of for p, of in nodes.items() if not p.startswith((LITERAL, PREFIXED, USERS))}
    for grant in grants(cluster):
        folder = PREFIXED if grant.name.endswith("…") else LITERAL
        path = f"{folder}{_camel(grant.kind)}/{grant.name.removesuffix('…')}"
        operation = grant.operation.removeprefix("not ")
        found.setdefault(path, {"version": 1, "acls": []})["acls"].append({
            "principal": grant.principal, "host": "*", "operation": _camel(operation),
            "permissionType": "Allow" if operation == grant.operation else "Deny",
        })  # fmt: skip

    def user(name: str) -> Any:
        path = USERS + quote(name.removeprefix("User:"), safe="")
        return found.setdefault(path, {"version": 1, "config": {}})["config"]

    for quota in quotas(cluster):
        user(quota.principal)[quota.what] = str(quota.most)
    for name, password in passwords.items():
        user(name)["SCRAM-SHA-512"] = _scram(password, salt + name.encode())
    return found


def _camel(word: str) -> str:
    return word.title().replace("_", "")


def _scram(password: str, salt: bytes) -> str:
    """Return a SCRAM credential (RFC 5802) as Kafka stores it."""
    salted = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, ROUNDS)
    stored = hashlib.sha512(hmac.digest(salted, b"Client Key", "sha512")).digest()
    server = hmac.digest(salted, b"Server Key", "sha512")
    parts = {"salt": salt, "stored_key": stored, "server_key": server}
    text = ",".join(f"{name}={base64.b64encode(of).decode()}" for name, of in parts.items())
    return f"{text},iterations={ROUNDS}"
