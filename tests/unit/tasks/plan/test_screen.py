"""A plan can be reviewed: the summary comes first, and no change or restart is left out."""

import io
from dataclasses import replace

from rich.console import Console

from standfastctl.cluster.files.render import file_sets
from standfastctl.cluster.observed.seen import TopicsSeen
from standfastctl.cluster.plan.mends import Mend
from standfastctl.cluster.plan.plan import FileDiff, Plan, plan
from standfastctl.cluster.plan.refused import Refusal
from standfastctl.cluster.plan.steps import Change, Step
from standfastctl.cluster.security.grants import grants
from standfastctl.tasks.plan.plan import as_object, following, topics, with_roles
from standfastctl.tasks.plan.screen import show
from tests.unit import programs_base
from tests.unit.cluster.plan.plan_base import lab_with, seen
from tests.unit.inventory_base import loaded
from tests.unit.verify_base import ARTIFACTS, machine, set_seen


def lines(found, diff=False):
    out = io.StringIO()
    show(found, following(found), Console(file=out, width=120), diff)
    return out.getvalue().splitlines()


def test_one_more_handler_takes_at_most_20_lines(tmp_path, monkeypatch):
    here = seen()  # renders the lab's sets from the real project folder
    root = programs_base.project(tmp_path, monkeypatch)
    old, new = loaded(root), loaded(root, programs_base.HANDLER)
    before, sets = (
        {name: file_sets(of, node, ARTIFACTS) for name, node in of.nodes.items()}
        for of in (old, new)
    )
    machines = {
        name: machine(name, meta_properties={}, sets={s.service: set_seen(s) for s in of})
        for name, of in before.items()
    }
    for name, of in before.items():
        running = {s.unit: machines[name].units["zookeeper.service"] for s in of if s.unit}
        links = {
            p: f"/etc/standfast/{s.service}/current/{f}" for s in of for f, p in s.links.items()
        }
        machines[name] = replace(machines[name], units=running, links=links)
    held = frozenset(tuple(vars(one).values())[:4] for one in grants(old))
    here = replace(here, machines=machines, topics=TopicsSeen(grants=held))
    changes = [one for one in topics(sets, here) if one["kind"] == "grant"]
    found = plan(new, sets, here, changes)
    text = lines(found)
    assert found.code == 2 and found.topics
    assert len(text) <= 20 < 200 < len(lines(found, diff=True))
    assert "adds billing" in text[0] and "restarts probe" in text[0]
    assert {len(row) for row in as_object(new, found)["mends"]} == {2}


def test_diffs_and_reasons_come_on_request():
    found = plan(*lab_with(kafka={"zookeeper.session.timeout.ms": "7000"}), seen(), [])
    short, long = ("\n".join(lines(found, diff)) for diff in (False, True))
    assert "restarts kafka" in lines(found)[0] and "no broker" not in short
    assert "zookeeper.session.timeout.ms: 6000 -> 7000" in short
    for detail in ("+zookeeper.session.timeout.ms=7000", "How long a dead broker"):
        assert detail in long and detail not in short


def test_a_file_that_no_step_tells_of_has_its_own_line():
    edited = FileDiff(("kafka1", "kafka2"), "kafka", "server.properties", ("-edited=1",))
    step = Step(("kafka1",), "kafka", "kafka.service", "restart", False, False, (Change("other"),))
    assert any("server.properties" in line for line in lines(Plan(files=(edited,), steps=(step,))))


def test_the_summary_names_what_a_deploy_itself_restarts():
    relay = Mend(("app1",), "restart now", restarts="standfast-relay.service")
    assert "restarts standfast-relay.service" in lines(Plan(mends=(relay,)))[0]


def test_a_refusal_or_a_gap_comes_first_and_nothing_is_promised():
    refusal = Refusal((), "ports.kafka", "9092", "9093", "why", "instead")
    found = Plan(install=("kafka4",), refused=(refusal,), unasked={"kafka3": "no route"})
    first, *rest = lines(found)
    assert first.index("ports.kafka") < first.index("kafka3") < first.index("kafka4")
    assert "restarts" not in first
    assert "\n".join(rest).index("9093") < "\n".join(rest).index("kafka4")


def test_a_roles_change_is_something_to_do_and_its_failure_leaves_the_plan_incomplete(fake):
    fake.give_role("hosts")
    found = with_roles(fake.cluster, Plan())
    assert (found.code, following(found), fake.sent) == (2, "standfastctl deploy", [])
    assert (
        "  kafka1, kafka2, kafka3: role mine: Do it" in lines(found) and "mine" in lines(found)[0]
    )
    assert [row["place"] for row in as_object(fake.cluster, found)["roles"]] == ["deploy.py:1"]
    fake.give_role("hosts", fails="deploy.py:3: oops")
    found = with_roles(fake.cluster, Plan())
    assert (found.code, found.unasked) == (1, {"role mine": "deploy.py:3: oops"})
