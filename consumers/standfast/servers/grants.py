"""Reads and creates Kafka's ACLs: what applications may do with topics and groups. Kafka denies
whatever no ACL allows.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Iterable

    from confluent_kafka.admin import AdminClient

NOT = "not "  # prefix of a forbidden operation; a denial overrides any grant
ALIKE = "…"  # at a name's end: all names with this prefix


@dataclass(frozen=True, order=True)
class Grant:
    """`principal` ("User:CN=…") may do `operation` ("read") with a topic, a group or a
    transactional_id (`kind`), or with all whose name begins alike.
    """

    principal: str
    kind: str
    name: str
    operation: str


def there(admin: AdminClient, seconds: float) -> list[Grant]:
    """Return every ACL, sorted. Raises KafkaException, also on a cluster without TLS, which keeps
    no ACLs.
    """
    from confluent_kafka.admin import (
        AclBindingFilter,
        AclOperation,
        AclPermissionType,
        ResourcePatternType,
        ResourceType,
    )

    anyone: Any = None  # the library's types do not know it
    every = AclBindingFilter(
        ResourceType.ANY, anyone, ResourcePatternType.ANY, anyone, anyone,
        AclOperation.ANY, AclPermissionType.ANY,
    )  # fmt: skip
    return sorted(map(_read, admin.describe_acls(every, request_timeout=seconds).result(seconds)))


def give(admin: AdminClient, grants: Iterable[Grant], seconds: float) -> None:
    """Create an ACL for each grant, waiting `seconds` for each. Raises KafkaException."""
    from confluent_kafka.admin import (
        AclBinding,
        AclOperation,
        AclPermissionType,
        ResourcePatternType,
        ResourceType,
    )

    bindings = [
        AclBinding(
            ResourceType[grant.kind.upper()], grant.name.removesuffix(ALIKE),
            ResourcePatternType["PREFIXED" if grant.name.endswith(ALIKE) else "LITERAL"],
            grant.principal, "*", AclOperation[grant.operation.removeprefix(NOT).upper()],
            AclPermissionType["DENY" if grant.operation.startswith(NOT) else "ALLOW"],
        )
        for grant in grants
    ]  # fmt: skip
    for future in admin.create_acls(bindings, request_timeout=seconds).values():
        future.result(seconds)


def _read(found: Any) -> Grant:
    """An ACL as a Grant. One that Standfast would not make gets words that match none of ours."""
    name, operation, who = found.name, found.operation.name.lower(), found.principal
    if found.resource_pattern_type.name != "LITERAL":
        name += ALIKE
    if found.permission_type.name != "ALLOW":
        operation = f"{NOT}{operation}"
    if found.host != "*":
        who += f" from {found.host}"
    return Grant(who, found.restype.name.lower(), name, operation)
