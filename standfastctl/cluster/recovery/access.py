"""The applications' ACLs, quotas and passwords as ZooKeeper's nodes or KRaft's records. Pure.

A restore takes them from the inventory: a backup's would bring back an old password, or a key that
was revoked since.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
from collections.abc import Iterator, Mapping
from typing import Any
from urllib.parse import quote

from standfastctl.cluster.model import Cluster
from standfastctl.cluster.security.grants import grants
from standfastctl.cluster.security.quotas import quotas

LITERAL, PREFIXED, USERS = "/kafka-acl/", "/kafka-acl-extended/prefixed/", "/config/users/"
ROUNDS = 16384  # of PBKDF2, as a deploy sets them
# The protocol's numbers.
KINDS = {"topic": 2, "group": 3, "transactional_id": 5}
OPERATIONS = {
    "all": 2, "read": 3, "write": 4, "create": 5, "delete": 6, "describe": 8,
    "describe_configs": 10,
}  # fmt: skip
IS_LITERAL, IS_PREFIXED, DENY, ALLOW, SHA_512 = 3, 4, 2, 3, 2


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
        parts = _scram(password, salt + name.encode())
        text = ",".join(f"{key}={base64.b64encode(of).decode()}" for key, of in parts.items())
        user(name)["SCRAM-SHA-512"] = f"{text},iterations={ROUNDS}"
    return found


def access_records(
    cluster: Cluster, passwords: Mapping[str, str], salt: bytes
) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the same as metadata records, each as its kind and its fields."""
    for grant in grants(cluster):
        operation = grant.operation.removeprefix("not ")
        yield "AccessControlEntry", {
            "id": hashlib.sha256(salt + repr(grant).encode()).digest()[:16],
            "kind": KINDS[grant.kind], "resource": grant.name.removesuffix("…"),
            "pattern": IS_PREFIXED if grant.name.endswith("…") else IS_LITERAL,
            "principal": grant.principal, "host": "*", "operation": OPERATIONS[operation],
            "permission": ALLOW if operation == grant.operation else DENY,
        }  # fmt: skip
    for quota in quotas(cluster):
        user = [{"kind": "user", "name": quota.principal.removeprefix("User:")}]
        yield (
            "ClientQuota",
            {"entity": user, "key": quota.what, "value": quota.most, "remove": False},
        )
    for name, password in passwords.items():
        how = {"name": name, "mechanism": SHA_512, "iterations": ROUNDS}
        yield "UserScramCredential", {**how, **_scram(password, salt + name.encode())}


def _camel(word: str) -> str:
    return word.title().replace("_", "")


def _scram(password: str, salt: bytes) -> dict[str, bytes]:
    """Return the parts of a SCRAM credential (RFC 5802), by Kafka's names."""
    salted = hashlib.pbkdf2_hmac("sha512", password.encode(), salt, ROUNDS)
    stored = hashlib.sha512(hmac.digest(salted, b"Client Key", "sha512")).digest()
    server = hmac.digest(salted, b"Server Key", "sha512")
    return {"salt": salt, "stored_key": stored, "server_key": server}
