"""`standfastctl adopt` on played machines: its order, its gates, and where it resumes."""

from contextlib import nullcontext
from dataclasses import asdict, replace

import pytest

from standfastctl import connect, tasks
from standfastctl.cluster.files.render import FileSet
from standfastctl.cluster.observed import snapshot
from standfastctl.cluster.observed.seen import Registry
from standfastctl.cluster.settings.retention import HOLD
from standfastctl.cluster.settings.values import topic_values
from standfastctl.queries import ask
from standfastctl.tasks.adoption import adopt, handover, metadata, survey
from standfastctl.tasks.replace import copies
from tests.unit.adoption_base import drafted, found, topic, topics

KINDS, FULL = ["kafka", "zookeeper"], (0, 1, 2)
SETS = [FileSet(kind, f"{kind}.service", kind, {}) for kind in KINDS]


class Site:
    """`calls` has what changed a machine or the cluster, in order."""

    def __init__(self, fake, folder):
        self.fake, self.found, self.calls, self.before = fake, found(), [], None
        fake.cluster = drafted(folder, self.found)[1]
        self.topics, self.facts = self.found.topics, {"group shop: orders-0": 5}
        usual = {"stage": "", "recorded": {}, "whole": True, "has_tree": True, "deployed": False}
        self.machines = {name: usual | {"running": [*KINDS]} for name in fake.cluster.hosts}
        self.voters = {"kafka1": "leader", "kafka2": "follower", "kafka3": "follower"}
        self.registered, self.configs = set(FULL), {}
        fake.on(r"start --no-block (\w+)\.service", lambda name, of: self.up(name, of[1]) or "")
        for module, name, played in (
            (survey, "call", self.call),
            (survey, "survey", lambda _: self.found),
            (snapshot, "topics", lambda answer: self.topics if answer is None else topics()),
            (snapshot, "registry", self.registry),
            (ask, "topics", lambda _: None),
            (ask, "registry", lambda _: None),
            (handover.questions, "each", self.modes),
            (handover, "elect_preferred", lambda *_: None),
            (handover, "throttled", lambda *_: nullcontext()),
            (connect, "admin", lambda _: pytest.fail("no test may open a connection")),
            (copies, "fill", lambda *_: None),
            (tasks, "render", lambda of, **_: dict.fromkeys(of.nodes, SETS)),
            (adopt, "lift", lambda _: None),
            (metadata, "_facts", lambda _: dict(self.facts)),
            (metadata, "keep", lambda _, before: setattr(self, "before", before)),
            (metadata, "replicate", self.replicate),
            (metadata, "pin", lambda _, min_isr: self.calls.append(("min ISR", min_isr))),
            (metadata, "_configure", self.configure),
            (metadata, "compacted", lambda _: []),
            (metadata, "delete", lambda _, path: self.calls.append(("zookeeper", "delete", path))),
        ):
            fake.patch(module, name, played)

    def modes(self, _, asked, __):
        return {name: mode for name, mode in self.voters.items() if name in asked}

    def configure(self, _, change):
        self.configs = {entity: dict(change(entity, own)) for entity, own in self.configs.items()}

    def registry(self, _):
        return Registry(dict.fromkeys(self.registered, ""), controller=min(self.registered))

    def replicate(self, *_):
        self.calls.append(("replicate",))
        if len(self.topics.topics["orders"].partitions[0].replicas) < 3:
            self.with_isr(FULL)

    def with_isr(self, isr):
        self.topics = topics(topic(replicas=FULL, isr=isr, own={"min.insync.replicas": "2"}))

    def up(self, name, kind, up=True):
        if kind == "kafka":
            (self.registered.add if up else self.registered.discard)(int(name[-1]) - 1)
        elif up:
            self.voters[name] = "follower" if "leader" in self.voters.values() else "leader"
        else:
            self.voters.pop(name, None)

    def call(self, _, name, method, **own):
        self.fake._reach(name)
        here = self.machines[name]
        if method in ("state", "before"):
            return {**here, "running": [*here["running"]]} if method == "state" else self.before
        self.calls.append((name, method, *own.values()))
        here["stage"] = own.get("stage", "" if method == "forget" else here["stage"])
        if method == "record":
            there = self.found.machines[name].servers
            here["recorded"] = here["recorded"] | {
                kind: asdict(there[kind][0]) for kind in here["running"]
            }
        elif method == "stop" and own["kind"] in here["running"]:
            here["running"].remove(own["kind"])
            self.up(name, own["kind"], False)
        elif method == "start":
            here["running"].append(own["kind"])
            self.up(name, own["kind"])
        elif method == "retire" and own["services"][0] in KINDS:
            self.up(name, own["services"][0], False)
        return None

    def did(self, method, *words):
        return [call[0] for call in self.calls if call[1:] == (method, *words)]

    def begin(self):
        """Run until the first broker would stop."""
        self.voters.pop("kafka3")
        assert self.fake.run("adopt --yes").code == 1
        self.voters["kafka3"] = "follower"


@pytest.fixture
def site(fake, tmp_path):
    return Site(fake, tmp_path)


def test_replicas_come_before_min_isr_and_that_before_any_stop_and_the_leader_is_last(site, fake):
    assert fake.run("adopt --dry").code == 0
    assert (site.calls, fake.deploys) == ([], [])
    assert fake.run("adopt --yes").code == 0
    order = [("replicate",), ("min ISR", True), ("kafka2", "stop", "kafka")]
    assert sorted(order, key=site.calls.index) == order
    assert site.did("stop", "zookeeper") == ["kafka2", "kafka3", "kafka1"]
    assert [deploy.part for deploy in fake.deploys] == ["files", "all"]
    assert {of["stage"] for of in site.machines.values()} == {"complete"}


def test_another_clusters_inventory_changes_nothing(site, fake):
    hosts = fake.cluster.hosts
    fake.cluster = replace(
        fake.cluster, hosts=hosts | {"kafka1": replace(hosts["kafka1"], broker_id=9)}
    )
    done = fake.run("adopt --yes")
    assert (done.code, "broker_id must be 0" in done.err, site.calls) == (1, True, [])


def test_no_server_stops_while_another_voter_is_away(site):
    site.begin()
    assert site.did("stop", "kafka") == site.did("stop", "zookeeper") == []


@pytest.mark.parametrize("line", ["adopt --yes", "adopt --back --yes"])
def test_no_broker_stops_while_another_is_out_of_sync(site, fake, line):
    site.begin() if line == "adopt --yes" else fake.run("adopt --yes")
    site.with_isr((0, 1)) if line == "adopt --yes" else site.with_isr((0,))
    assert (fake.run(line).code, site.registered) == (1, set(FULL))


def test_an_offset_that_fell_stops_it_at_the_first_host(site, fake):
    site.begin()
    site.facts["group shop: orders-0"] = 4
    done = fake.run("adopt --yes")
    assert (done.code, site.did("stop", "kafka")) == (1, ["kafka2"])
    assert fake.run(done.next.split("standfastctl ")[1].split(";")[0] + " --yes").code == 0


def test_a_host_that_booted_without_its_log_stays_down_while_it_counts_as_in_sync(site, fake):
    site.begin()
    fake.down = {"kafka3"}
    assert "switch it on" in fake.run("adopt --yes").next
    fake.down = set()
    site.machines["kafka3"] |= {"running": [], "whole": False}
    site.registered.remove(2)
    assert (fake.run("adopt --yes").code, site.did("start", "kafka")) == (1, [])
    site.with_isr((0, 1))
    fake.run("adopt --yes")
    assert site.did("start", "kafka") == ["kafka3"]


def test_voters_that_a_boot_has_emptied_wait_for_one_with_data(site, fake):
    site.begin()
    site.voters.clear()
    for name in ("kafka2", "kafka3"):
        site.machines[name] |= {"running": [], "has_tree": False}
    assert (fake.run("adopt --yes").code, site.did("start", "zookeeper")) == (1, [])
    site.voters["kafka1"] = ""
    fake.run("adopt --yes")
    assert site.did("start", "zookeeper") == ["kafka2", "kafka3"]


@pytest.mark.parametrize("left", [{}, {"retention.ms": "7776000000"}])
def test_the_way_back_undoes_only_its_own_settings(site, fake, left):
    old = {"topics/orders": {"min.insync.replicas": "1"}, "brokers/0": {"num.io.threads": "4"}}
    nodes = {f"/config/{entity}": {"config": own} for entity, own in old.items()}
    site.found, site.configs = replace(site.found, nodes=nodes), old
    assert (fake.run("adopt --yes").code, site.configs["brokers/0"]) == (0, {})
    deployed = topic_values(fake.cluster, fake.cluster.topics["orders"])
    site.configs["topics/orders"] = deployed | {
        key: str(HOLD + int(of)) for key, of in left.items()
    }
    assert fake.run("adopt --back --yes").code == 0
    assert site.configs == old | {"topics/orders": old["topics/orders"] | left}


@pytest.mark.parametrize("line", ["adopt", "adopt --finalize"])
def test_a_machine_from_an_earlier_snapshot_is_replaced(site, fake, line):
    fake.run("adopt --yes")
    site.machines["kafka2"] |= {"stage": "", "running": [*KINDS]}
    assert fake.run(f"{line} --yes").next.endswith("standfastctl replace kafka2")


def test_a_stopped_broker_that_stays_in_sync_gets_a_new_controller(site, fake):
    fake.run("adopt --yes")  # the played ISRs never shrink
    assert len(site.did("delete", "/controller")) == 3


def test_a_fresh_machine_is_filled_first_and_has_no_way_back(site, fake):
    site.begin()
    site.machines["kafka3"] |= {"stage": "", "running": [], "recorded": {}}
    site.up("kafka3", "kafka", False)
    assert fake.run("adopt --yes").code == 0
    assert site.did("take", 3) + site.did("take", 2) == site.did("mark", "taken")[:2]
    assert "never had" in fake.run("adopt --back --yes").err


def test_the_way_back_is_open_until_finalize(site, fake):
    assert fake.run("adopt --finalize --yes").code == 1
    assert (fake.run("adopt --yes").code, fake.run("adopt --back --yes").code) == (0, 0)
    assert {(of["stage"], len(of["running"])) for of in site.machines.values()} == {("", 2)}
    site.machines["kafka1"]["stage"] = "final"
    assert "no way back" in fake.run("adopt --back --yes").err
