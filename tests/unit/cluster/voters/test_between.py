"""The cluster between two steps: every file is rendered for the voters of that moment."""

from __future__ import annotations

from dataclasses import replace

from standfastctl.cluster.model import Witness
from standfastctl.cluster.voters.between import read, told, voters_of, with_voters
from tests.unit.verify_base import lab


def test_with_its_own_voters_it_is_the_inventory_s() -> None:
    assert with_voters(lab(), voters_of(lab()), {}) == lab()


def test_a_voter_that_the_inventory_names_no_more_is_a_witness_until_it_goes() -> None:
    three = replace(lab(), witnesses={})
    old, names = lab().witnesses["witness1"], {"198.18.0.14": "witness1"}
    found = with_voters(three, voters_of(three) | {(4, old.address)}, names)
    assert found.witnesses == {"witness1": old}
    assert read(three, told(voters_of(found), names)) == found


def test_a_new_machine_may_have_the_name_of_one_that_goes() -> None:
    new = replace(lab().witnesses["witness2"], address="198.18.0.16", zookeeper_id=6)
    wanted = replace(lab(), witnesses={**lab().witnesses, "witness2": new})
    voters = voters_of(wanted) | voters_of(lab())
    found = with_voters(wanted, voters, {"198.18.0.15": "witness2"})
    assert found.witnesses["witness2"] == new
    assert found.witnesses["198.18.0.15"] == Witness("198.18.0.15", "198.18.0.15", 5)
    assert voters_of(found) == voters


def test_a_host_without_a_vote_keeps_its_broker() -> None:
    voters = {voter for voter in voters_of(lab()) if voter[0] != 3}
    found = with_voters(lab(), frozenset(voters), {})
    assert list(found.hosts) == list(lab().hosts)
    assert "kafka3" not in found.voters
