"""The voters: one quorum, one leader."""

from __future__ import annotations

from standfastctl import connect
from standfastctl.cluster.health import servers as health
from standfastctl.verify import controllers
from standfastctl.verify.looks import Looks
from standfastctl.verify.outcome import hold


def test_one_voter_leads_and_all_others_follow_in_sync(looks: Looks) -> None:
    """one leader, all others in sync"""
    hold(health.ensemble(connect.cluster(), looks.voters()))


def test_every_voter_runs_with_the_inventorys_ensemble(looks: Looks, voter: str) -> None:
    """the same ensemble everywhere"""
    hold(health.membership(connect.cluster(), voter, looks.voters()[voter]))


def test_the_quorum_is_static_and_elects_from_the_isr_alone(looks: Looks, kraft: str) -> None:
    """static quorum, ELR off"""
    hold(controllers.features(looks.registry()))
