"""Brings the applications' grants, quotas and passwords in line with a list."""

from __future__ import annotations

import time
from contextlib import suppress
from typing import TYPE_CHECKING

from confluent_kafka import KafkaException

from standfast import clients, textfile
from standfast.errors import Failure
from standfast.supervision import turns
from standfastd.servers import grants, passwords, quotas, registered
from standfastd.servers.ask_kafka import words
from standfastd.topics import surplus
from standfastd.topics.again import PAUSE, Unavailable, answer, passes
from standfastd.topics.plan import Change, Desired, adopted, not_allowed, not_known, not_limited

if TYPE_CHECKING:
    from collections.abc import Iterable
    from pathlib import Path

    from confluent_kafka.admin import AdminClient

    from standfastd.servers.grants import Grant
    from standfastd.servers.quotas import Quota

PATIENCE = 5.0  # seconds for one request
AT_ONCE = 50  # changes in one request
# ZooKeeper and Kafka make these nodes open to all. Who may change "/" may delete /controller.
OPEN = ("/", "/consumers", "/zookeeper", "/zookeeper/quota")


def differences(admin: AdminClient, desired: Desired, topics: Iterable[str]) -> list[Change]:
    """Return the grants, quotas and passwords that differ from the list, and which of the existing
    `topics` the new grants hand to an application. Raises Unavailable.
    """
    allowed, limited = _there(admin, desired)
    found = [*not_allowed(desired.grants, allowed), *not_limited(desired.quotas, limited)]
    found += adopted(desired.grants, allowed, topics)
    users = _users(desired)
    found += not_known(desired.passwords, users)
    return found + [one.change for one in _unwanted(desired, allowed, users)]


def give(admin: AdminClient, desired: Desired, end: float) -> None:
    """Set the missing grants and quotas. Retries until `end` (monotonic), then raises Failure."""
    while True:
        allowed, limited = answer(lambda: _there(admin, desired), end)
        denied = sorted(set(desired.grants) - set(allowed))
        free = sorted(set(desired.quotas) - set(limited))
        if not denied and not free:
            return
        try:
            for first in range(0, len(denied), AT_ONCE):
                grants.give(admin, denied[first : first + AT_ONCE], PATIENCE)
            if free:
                quotas.give(desired.bootstrap, free, PATIENCE)
        except (KafkaException, OSError) as error:
            final = isinstance(error, KafkaException) and not passes(error)
            if final or time.monotonic() > end:
                who = (denied[0] if denied else free[0]).principal
                raise Failure(who, f"cannot create its ACLs: {words(error)}") from error
        time.sleep(PAUSE)


def remove(admin: AdminClient, desired: Desired, end: float) -> None:
    """Delete the unlisted ACLs and passwords of revoked names and of `desired.surplus`. Retries
    until `end` (monotonic), then raises Failure.
    """

    def look() -> list[surplus.Surplus]:
        return _unwanted(desired, _there(admin, desired)[0], _users(desired))

    why = ""
    while left := answer(look, end):
        if why and time.monotonic() > end:
            raise Failure(left[0].change.what, f"that cannot be removed: {why}; deploy again")
        why = "Kafka still lists it"
        try:
            grants.remove(admin, [one.grant for one in left if one.grant][:AT_ONCE], PATIENCE)
            for one in (one for one in left if one.grant is None):
                passwords.remove(admin, one.principal.removeprefix(quotas.USER), PATIENCE)
        except (KafkaException, TimeoutError) as error:
            why = words(error)
        time.sleep(PAUSE)


def give_passwords(admin: AdminClient, path: Path, end: float) -> None:
    """Set every password in the file at `path`: Kafka cannot be asked whether it has the same.
    Retries until `end` (monotonic), then raises Failure.
    """
    wanted = textfile.toml(path)["passwords"]
    for _ in turns(end - time.monotonic(), PAUSE):
        try:
            return passwords.give(admin, wanted, PATIENCE)
        except (KafkaException, TimeoutError) as error:
            last = error
    raise Failure(", ".join(wanted), f"their passwords cannot be set: {words(last)}") from last


def close_tree(desired: Desired) -> None:
    """Give the OPEN nodes to the brokers, as Kafka does with all others. Raises Unavailable."""
    from kazoo.exceptions import NoNodeError
    from kazoo.security import READ_ACL_UNSAFE, make_acl

    rights = [make_acl("x509", desired.owner, all=True), *READ_ACL_UNSAFE]
    client = clients.zookeeper(desired.zookeeper, PATIENCE, steadfast=True)
    try:
        client.start(timeout=2 * PATIENCE)
        for path in OPEN:
            with suppress(NoNodeError):  # a tree that was restored has no /consumers yet
                client.set_acls_async(path, rights).get(timeout=PATIENCE)
    except registered.errors() as error:
        why = str(error) or type(error).__name__
        raise Unavailable(
            "zookeeper", f"cannot restrict access to its root node ({why})"
        ) from error
    finally:
        client.stop()
        client.close()


def _there(admin: AdminClient, desired: Desired) -> tuple[list[Grant], list[Quota]]:
    if not desired.grants:  # a cluster without TLS keeps no such list
        return [], []
    try:
        return grants.there(admin, PATIENCE), quotas.there(desired.bootstrap, PATIENCE)
    except (KafkaException, OSError) as error:
        raise Unavailable("kafka", f"cannot read the ACLs ({words(error)})") from error


def _users(desired: Desired) -> list[str]:
    """Return who has a password, if that can matter. Raises Unavailable."""
    removes = desired.grants and (desired.surplus or surplus.denied(desired.grants))
    try:
        return passwords.there(desired.bootstrap, PATIENCE) if desired.passwords or removes else []
    except OSError as error:
        raise Unavailable("kafka", f"cannot list the users with a password ({error})") from error


def _unwanted(desired: Desired, allowed: list[Grant], users: list[str]) -> list[surplus.Surplus]:
    found = surplus.find(desired.grants, allowed, desired.passwords, users)
    return [one for one in found if one.revoked or one.name in desired.surplus]
