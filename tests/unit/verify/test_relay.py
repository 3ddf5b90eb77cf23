"""The checks of a producer's relay: each passes on a healthy one, and fails on its fault."""

from dataclasses import replace

import pytest

from standfastctl.cluster.health import relay
from standfastctl.cluster.health.machines import producer_ports
from standfastctl.cluster.model import RELAY_UNIT, UNITS
from standfastctl.cluster.observed.producer import producer
from standfastctl.cluster.observed.seen import Listener, ProcessSeen
from tests.unit.spools_base import answer, state
from tests.unit.verify_base import lab, machine

APP1 = lab().producers["app1"]
NEEDED = ["WRITE", "DESCRIBE", "DESCRIBE_CONFIGS"]


@pytest.mark.parametrize(
    ("said", "found"),
    [
        (answer(state(age=1, waiting=[(9, 10)], damaged=[(1, 1)], dismissed=[(1, 1)])), []),
        (answer(refusal="answers 503: no disk"), ["it answers 503: no disk"]),
        (answer(state(fill=0.9)), ["90%"]),
        (answer(state(set_aside=[(1, 2)])), ["2 set aside, 0 damaged"]),
        (answer(spools={"trades": {"complaint": "is no spool"}}), ["is no spool"]),
        (answer(state(fill=0.5), free=5 * 10**8), []),
        (answer(free=5 * 10**8), ["500 MB"]),
    ],
)
def test_a_relay_and_its_spools(said, found):
    seen = producer(said)
    findings = [*relay.answers(seen), *relay.spools(seen), *relay.room(APP1, seen)]
    assert [one.found for one in findings] == found


def test_a_backlog_drains_as_long_as_records_are_acknowledged():
    before, after = (producer(answer(state(age=900, waiting=[(n, 10)]))) for n in (3, 4))
    assert not relay.stalled(before, after)
    assert relay.stalled(before, before)
    assert relay.stalled(before, producer({"complaint": "it is off"}))
    assert not relay.stalled(producer(answer()), producer(answer()))


@pytest.mark.parametrize(
    ("topics", "unreached", "found"),
    [
        ({"trades": NEEDED}, {}, []),
        ({}, {}, ["access denied"]),
        ({"trades": ["DESCRIBE"]}, {}, ["access denied"]),
        ({"trades": [*NEEDED, "READ"], "other": ["WRITE"]}, {}, ["also READ", "also WRITE"]),
        (None, {"kafka1:9092": "timed out"}, ["timed out"]),
    ],
)
def test_its_rights(topics, unreached, found):
    said = {"topics": topics, "unreached": unreached}
    assert [one.found for one in relay.rights(APP1, True, said)] == found


@pytest.mark.parametrize(
    ("listen", "addresses", "good"),
    [
        ("127.0.0.1:8470", ["127.0.0.1"], True),
        ("[::1]:8470", ["::1"], True),
        ("unix:/run/standfast/relay/a.sock", [], True),
        ("127.0.0.1:8470", [], False),
        ("127.0.0.1:8470", ["127.0.0.1", "*"], False),
        ("unix:/run/standfast/relay/a.sock", [APP1.address], False),
    ],
)
def test_it_listens_on_this_machine_only(listen, addresses, good):
    units = (RELAY_UNIT, UNITS["metrics"])
    processes = {unit: ProcessSeen(pid, 1, 0, "") for pid, unit in enumerate(units, 1)}
    others = [Listener(APP1.address, 9140, "", 2), Listener("*", 443, "the application", 9)]
    listeners = (*others, *(Listener(address, 8470, "", 1) for address in addresses))
    seen = machine(processes=processes, listeners=listeners)
    assert (producer_ports(lab(), replace(APP1, listen=listen), seen) == []) is good
