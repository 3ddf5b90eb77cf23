"""`replace`: the order of its changes, which are due, and what none leaves behind."""

import json
from contextlib import contextmanager
from dataclasses import replace as changed
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from standfastctl import request
from standfastctl.cluster.observed.seen import BARE
from standfastctl.cluster.replace.route import Loss, Route
from standfastctl.cluster.roll.due import Due
from standfastctl.cluster.system.system import Program, System
from standfastctl.request import Part
from standfastctl.tasks.replace import arrival, copies, host_key, replace
from standfastctl.tasks.roll.roll import Roll, Stopped
from standfastctl.tasks.runner import Plan, Question, Step

LINE = "replace kafka2 --off"
FIRST = ["preflight", "mark"]
FILLED = ["throttle", Part.SERVICES, "copies", "no throttle"]
LAST = ["unmark", "verify"]


@pytest.fixture
def it(fake):
    """kafka2 is bare, until a deploy of its services brings the cluster to the state `then`. `done`
    has the changes in their order; the one named in `fails` raises its value.
    """
    it = SimpleNamespace(done=[], then="healthy", fails={}, cells=[], verified=0, reach={})

    def note(what):
        it.done.append(what)
        if what in it.fails:
            raise it.fails[what]

    def program(command, asked, quiet=False):
        what = command[3].rpartition(".")[2] if "verify" in " ".join(command) else asked.part
        note(what)
        it.reach[what], it.last = set(asked.only), asked
        if what is Part.SERVICES:
            fake.state(it.then)
            fake.down.clear()
        code = it.verified * (what == "verify")
        return SimpleNamespace(returncode=code, stdout=json.dumps(it.cells))

    @contextmanager
    def throttled(*_):
        note("throttle")
        try:
            yield
        finally:
            note("no throttle")

    fake.state("machine-dead")
    fake.answers["machines"]["kafka2"], fake.down = {"complaint": BARE}, set()
    fake.cluster = changed(fake.cluster, monitors={}, producers={})
    fake.on("nproc", "2\nMemTotal: 4000000 kB")
    fake.on("echo .*replacement", lambda *_: note("mark"))
    fake.on("rm -f .*replacement", lambda *_: note("unmark"))
    fake.on("systemctl kill", lambda *_: note("kill"))
    fake.patch(request, "run", program)
    fake.patch(arrival, "system", lambda *_: System(id="rocky"))
    fake.patch(host_key, "check", lambda *_: Plan())
    # What goes over Kafka's protocol:
    fake.patch(replace, "throttled", throttled)
    fake.patch(replace, "lift", lambda _: [])
    fake.patch(replace, "elect_preferred", lambda *_: None)
    fake.patch(copies, "fill", lambda *_: note("copies"))
    return it


def test_a_bare_machine_is_checked_filled_under_a_throttle_and_verified(fake, it):
    assert (fake.run(f"{LINE} --dry").code, it.done, fake.sent, fake.locked) == (0, [], [], [])
    assert (fake.run(LINE).code, it.done) == (0, [*FIRST, *FILLED, *LAST])
    assert (it.reach[Part.SERVICES], fake.got("replacement")) == ({"kafka2"}, ["kafka2"] * 2)


@pytest.mark.parametrize(("typed", "code"), [((), 2), (["y"], 1), (["kafka2"], 0)])
def test_nothing_is_deployed_without_the_word_that_the_old_machine_is_off(fake, it, typed, code):
    assert fake.run("replace kafka2 --yes", *typed).code == code
    assert (it.done == ["preflight"]) == bool(code)


@pytest.mark.parametrize(
    ("more", "typed", "fenced"),
    [("", (), False), ("", ["yes"], True), ("--yes", (), True), ("--off", (), False)],
)
def test_a_fence_needs_consent(fake, it, tmp_path, more, typed, fenced):
    old = changed(fake.cluster.hosts["kafka2"], fence=("touch", str(tmp_path / "off")))
    fake.cluster = changed(fake.cluster, hosts=fake.cluster.hosts | {"kafka2": old})
    fake.run(f"replace kafka2 {more}", *typed)
    assert (tmp_path / "off").exists() == fenced


def test_nothing_is_deployed_while_the_old_broker_is_registered(fake, it):
    fake.state("machine-dead", registry="healthy")
    fake.answers["machines"]["kafka2"], fake.down = {"complaint": BARE}, set()
    assert (fake.run(LINE).code, it.done) == (1, ["preflight"])


def test_keys_are_taken_before_the_lock_if_no_machine_is_known_but_not_by_a_dry_run(fake, it):
    take = Plan(
        [Step("note it", fake.down.clear)], ["unknown key"], Question("?", ["yes"], "--key")
    )
    fake.patch(host_key, "check", lambda *_: take)
    fake.patch(replace, "route", lambda *_: Route.JOIN)
    fake.down.update(fake.cluster.nodes)
    assert "unknown key" in fake.run(f"{LINE} --dry").out
    assert (fake.run(LINE, "no").code, it.done, len(fake.down)) == (1, [], 5)
    assert (fake.run(LINE, "yes").code, set(fake.locked)) == (0, set(fake.cluster.nodes))


@pytest.mark.parametrize(("more", "typed", "code"), [("", (), 2), ("", ["n"], 1), ("-y", (), 0)])
def test_a_discard_needs_consent(fake, it, more, typed, code):
    assert (fake.run(f"{LINE} --discard {more}", *typed).code, not it.done) == (code, bool(code))


def test_what_was_interrupted_goes_on_and_asks_nothing_again(fake, it):
    fake.state("healthy")
    assert ("nothing to replace" in fake.run("replace kafka2").out, it.done) == (True, [])
    fake.answers["machines"]["kafka2"]["replacing"], it.verified = True, 1
    assert fake.run("replace kafka2").code == 1
    assert it.done == ["throttle", "copies", "no throttle", *LAST]


def test_the_topics_are_left_to_the_guardian_while_a_last_stand_lasts(fake, it):
    it.then = "last-stand"
    fake.patch(replace.decide, "unsettled", lambda *_: "")
    fake.patch(replace.Replacement, "rejoin", lambda _: None)
    assert (fake.run(LINE).next, it.done) == ("standfastctl status", [*FIRST, *FILLED, "unmark"])


def test_the_new_machine_gets_as_long_to_settle_as_wait_says(fake, it):
    it.then = "broker-missing"
    done = fake.run(f"{LINE} --wait 7")
    assert (done.next, 7 <= fake.slept + 1 < 10) == (
        f"run standfastctl {LINE} --wait=7 to resume",
        True,
    )


@pytest.mark.parametrize(
    ("routes", "then", "code"),
    [
        ((Route.NARROW, Route.JOIN), ["narrow", *FILLED, *LAST], 0),
        ((Route.RESTORE,) * 2, ["aside", Part.FILES, "unmark"], 1),
        ((Route.ANEW,) * 2, ["aside", "unmark", Part.ALL, "verify"], 0),
        # A guardian may be about to elect a survivor.
        ((*[Loss("lost")] * (replace.ELECTS - 1), Route.JOIN, Route.JOIN), [*FILLED, *LAST], 0),
        ([Loss("lost")] * replace.ELECTS, [], 1),
    ],
)
def test_the_route_is_decided_again_once_the_old_machine_is_off(fake, it, routes, then, code):
    answers = iter((Route.JOIN, Route.JOIN, *routes))
    fake.patch(replace, "route", lambda *_: next(answers))
    fake.patch(replace, "narrow_to", lambda *_: it.done.append("narrow"))
    fake.patch(replace.Replacement, "put_voters_aside", lambda _: it.done.append("aside"))
    assert (fake.run(LINE).code, it.done) == (code, [*FIRST, *then])


@pytest.mark.parametrize(
    ("error", "code"), [(OSError("it is stuck"), 1), (KeyboardInterrupt(), 130)]
)
@pytest.mark.parametrize("at", [Part.SERVICES, "copies"])
def test_the_throttle_goes_however_it_ends(fake, it, at, error, code):
    it.fails[at] = error
    assert (fake.run(LINE).code, it.done[-1]) == (code, "no throttle")


@pytest.mark.parametrize(
    ("silent", "then"), [(set(), "kafka1,kafka2"), ({"kafka2"}, "kafka1 --without=kafka2")]
)
def test_a_refusal_keeps_the_throttle_but_not_the_word_on_the_old_machine(fake, it, silent, then):
    fake.down = silent
    done = fake.run("replace kafka1 --off --rate 2MB")
    assert (done.code, it.done) == (1, [])
    assert done.next.endswith(f"standfastctl replace {then} --rate=2MB")


def test_the_others_learn_a_new_address_once_the_copies_are_in_sync(fake, it):
    """The list of topics names it too, and only a whole deploy puts that in place."""
    fake.patch(replace.decide, "unknown", lambda *_: True)
    fake.patch(replace, "roll_out", lambda *_, **__: it.done.append("roll"))
    assert (fake.run(LINE).code, it.done) == (0, [*FIRST, *FILLED, Part.ALL, "roll", *LAST])
    assert it.reach[Part.SERVICES] == it.reach[Part.ALL] >= set(fake.cluster.nodes)


def test_a_roll_that_stops_leaves_the_mark_and_names_the_replacement(fake, it):
    fake.patch(replace.decide, "unknown", lambda *_: True)
    fake.patch(Roll, "next", Mock(side_effect=Stopped("ill")))
    fake.patch(Roll, "order", lambda *_: [Due("kafka1", "guardian", "", "restart", "", None)])
    assert f"run standfastctl {LINE} to resume" in fake.run(LINE).next
    assert it.done[-1] is Part.ALL


def test_a_controller_at_a_new_address_starts_only_once_the_brokers_know_it(fake, it):
    fake.patch(replace.decide, "unaware", lambda *_: ["kafka on kafka1"])
    fake.patch(replace.moved, "announce", lambda *_: it.done.append("announce"))
    fake.run(LINE)
    assert it.done == [*FIRST, "throttle", Part.BROKERS, "copies", "announce", *FILLED[1:], *LAST]


def test_an_emptied_data_folder_is_replaced_without_a_word_on_the_old_machine(fake, it):
    fake.state("healthy")
    fake.patch(replace.losses, "emptied", lambda *_: {"kafka2": ["kafka"]})
    assert (fake.run("replace kafka2").code, it.done[:3]) == (0, ["kill", "mark", "throttle"])


@pytest.mark.parametrize("words", ["db1", "kafka9", "kafka2 --rate fast"])
def test_what_makes_no_sense_ends_with_2(fake, words):
    assert (fake.run(f"replace {words} --off").code, fake.locked) == (2, [])


APT = frozenset({"apt-get"})
PYTHON = {"python3": Program("/usr/bin/python3", (3, 11))}


@pytest.mark.parametrize(
    ("system", "package"),
    [
        (System(id="debian", codename="bookworm", tools=APT), "python3"),
        (System(id="ubuntu", codename="jammy", tools=APT), "python3.11"),
        (System(id="debian", codename="bookworm", tools=APT, programs=PYTHON), None),
        (System(id="rocky"), None),
    ],
)
def test_an_unfit_machine_gets_nothing_but_a_missing_python(fake, it, system, package):
    it.cells = [
        {"machine": "kafka2", "check": "SELinux is off", "outcome": "unusual", "text": "enforcing"},
        {"machine": "kafka2", "check": "a disk", "outcome": "failed", "text": "too small"},
    ]
    fake.patch(arrival, "system", lambda *_: system)
    done = fake.run(LINE)
    assert (done.code, it.done) == (1, ["preflight"])
    assert [f"install {package};" in line for _, line in fake.sent] == [True] * bool(package)
    assert "kafka2: SELinux is off: enforcing" in done.out


@pytest.mark.parametrize("fails", [None, "deploy.py:3: oops", OSError("gone"), KeyboardInterrupt()])
def test_a_role_runs_on_the_new_machine_and_cannot_stop_the_replacement(fake, it, fails):
    fake.give_role("all", fails=fails)
    done = fake.run(LINE)
    assert (done.code, it.done, fake.got("^role")) == (0, [*FIRST, *FILLED, *LAST], ["kafka2"])
    checked = [role.machines for role in it.last.cluster.roles.values()]
    assert checked == ([] if fails else [("kafka2",)])
    assert ("later: standfastctl deploy" in done.err) == bool(fails)
