"""Topics: as declared, whole, and safe from one machine's death."""

from __future__ import annotations

from standfastctl import connect
from standfastctl.cluster.health import servers as health
from standfastctl.cluster.health.finding import Finding
from standfastctl.tasks.plan.topics import differences
from standfastctl.verify.looks import Looks
from standfastctl.verify.outcome import hold, with_settings


def test_every_topic_is_as_declared(looks: Looks) -> None:
    """partitions and settings as declared"""
    name = next(iter(connect.cluster().hosts))
    seen = with_settings(looks.topics())
    hold(
        [
            Finding(
                f"{c.topic}: {c.name}",
                c.expected,
                c.found or "nothing",
                f"{c.sentence}; standfastctl deploy",
            )
            for c in differences(looks.sets(name), seen)
        ]
    )


def test_no_partition_is_offline_or_under_replicated(looks: Looks) -> None:
    """none offline or under-replicated"""
    hold(health.whole(looks.topics(), connect.cluster().dead_brokers))


def test_every_partition_has_the_in_sync_replicas_for_a_write(looks: Looks) -> None:
    """in-sync replicas at least min ISR"""
    hold(health.writable(with_settings(looks.topics())))


def test_no_topic_would_be_lost_with_one_machine(looks: Looks) -> None:
    """internal topics on three brokers"""
    hold(health.on_three(with_settings(looks.topics())))


def test_every_partition_is_led_by_its_preferred_leader(looks: Looks) -> None:
    """preferred leaders"""
    hold(health.preferred(looks.topics(), connect.cluster().dead_brokers))
