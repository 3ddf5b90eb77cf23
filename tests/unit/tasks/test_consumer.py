"""`standfastctl consumer`, and what the other commands make of a pause and a rollback."""

import json
from dataclasses import replace

import pytest

from standfast.common.servers import controls
from standfastctl.cluster.model import Topic
from standfastctl.cluster.observed.snapshot import snapshot
from standfastctl.cluster.plan.plan import plan
from standfastctl.tasks.deploy import deploy
from tests.unit import snapshots_base as captured

NAME, UNIT, HOSTS = "archive", "consumer-archive.service", list(captured.LAB.hosts)
BACK = f"consumer rollback {NAME} --yes"


def version_of(here, fingerprint):
    return here["files"][fingerprint][".version"]["text"].split()[0].removeprefix("version=")


BAD = version_of(
    here := captured.answers("healthy")["machines"]["kafka1"]["sets"][NAME], here["staged"]
)


class Hosts:
    """The fake cluster, with the notes in Kafka, and processes that heed them at their start."""

    def __init__(self, fake):
        self.fake, self.machines = fake, fake.answers["machines"]
        self.notes = fake.answers["controls"] = {}
        for host in HOSTS:
            self.start(host)
        fake.patch(controls, "write", self.write)
        fake.on("systemctl try-restart", lambda host, _: self.start(host))

    def write(self, name, note, *_):
        self.notes[name] = json.loads(json.dumps(note))
        self.fake.sent.append(("Kafka", "note"))
        for host in HOSTS:
            if self.machines[host]["units"][UNIT]["StatusText"].startswith("on hold"):
                self.start(host)

    def start(self, host):
        note, said = self.notes.get(NAME, {}), "nothing yet"
        if note.get("paused_by"):
            said = "on hold: paused by somebody"
        elif self.runs()[HOSTS.index(host)] in note.get("rejected", ()):
            said = "on hold: version was rolled back"
        self.machines[host]["units"][UNIT]["StatusText"] = said
        return ""

    def give(self, version, links, hosts=HOSTS, **files):
        """Point links to a set like the staged one, but of this version and with these files."""
        for host in hosts:
            here = self.machines[host]["sets"][NAME]
            like = here["files"][here["staged"]]
            text = like[".version"]["text"].replace(version_of(here, here["staged"]), version)
            new = {
                name: {"digest": content, "mode": 0o644, "owner": "root", "text": content}
                for name, content in {".version": text + files.pop("more", ""), **files}.items()
            }
            here["files"] = here["files"] | {f"{version}{host}": like | new}
            here |= dict.fromkeys(links.split(), f"{version}{host}")
        return self

    def runs(self):
        sets = [self.machines[host]["sets"][NAME] for host in HOSTS]
        return [version_of(here, here["running"]) for here in sets]

    def reading(self):
        said = {host: self.machines[host]["units"][UNIT]["StatusText"] for host in HOSTS}
        return [host for host in HOSTS if not said[host].startswith("on hold")]

    def lag(self):
        """Records have waited for an hour, and nothing reads them."""
        for partition in (ends := self.fake.answers["ends"]["ends"]["trades"]):
            ends[partition] += 100
        for name, group in self.fake.answers["groups"].items():
            if name == NAME:
                group["waiting"] = self.fake.answers["at"] - 3600
            else:
                group["committed"]["trades"] = dict(ends)

    def verdict(self):
        return captured.judged(snapshot(self.fake.answers))

    def plan(self):
        return plan(captured.LAB, captured.SETS, snapshot(self.fake.answers), [])


@pytest.fixture
def hosts(fake):
    return Hosts(fake)


RUNS = "current good running started"


def test_a_pause_is_noted_first_and_status_names_who_and_how_to_resume(fake, hosts):
    assert fake.run(f"consumer pause {NAME}").code == 0
    assert (fake.got("^note|try-restart")[0], hosts.reading()) == ("Kafka", [])
    hosts.lag()
    (cause,) = (verdict := hosts.verdict()).causes
    assert verdict.state == "full" and hosts.notes[NAME]["paused_by"] in cause.what
    assert not hosts.plan().steps and any(cause.do in note for note in hosts.plan().notes)
    assert fake.run(cause.do.removeprefix("standfastctl ")).code == 0
    assert (hosts.reading(), hosts.verdict().state) == (HOSTS, "degraded")


def test_a_host_that_missed_the_pause_is_a_fault_until_it_is_repeated(fake, hosts):
    fake.down = {"kafka3"}
    done = fake.run(f"consumer pause {NAME}")
    assert (done.code, hosts.reading(), "kafka3" in done.out) == (0, ["kafka3"], True)
    fake.down, verdict = set(), hosts.verdict()
    assert verdict.state == "degraded"
    assert fake.run(verdict.next.removeprefix("standfastctl ")).code == 0
    assert (hosts.reading(), fake.got("^note")) == ([], ["Kafka"])


def test_a_pause_fails_if_a_process_goes_on(fake, hosts):
    fake.on("systemctl try-restart")
    assert fake.run(f"consumer pause {NAME}").code == 1


def test_a_pause_asks_if_retention_would_not_wait_for_it(fake, hosts):
    topics = {**fake.cluster.topics, "trades": Topic("trades", 6, wait_for_readers=False)}
    fake.cluster = replace(fake.cluster, topics=topics)
    assert (fake.run(f"consumer pause {NAME}", "no").code, hosts.notes) == (1, {})


@pytest.mark.parametrize("action", ["pause", "rollback"])
def test_a_release_that_would_ignore_the_note_is_refused(fake, hosts, action):
    fake.outdate(NAME, "kafka2")
    done = fake.run(f"consumer {action} {NAME} --yes")
    assert (done.code, hosts.notes, "roll" in done.next) == (1, {}, True)


def test_a_note_that_cannot_be_read_is_neither_overwritten_nor_rolled_over(fake, hosts):
    hosts.give("aaa", RUNS).notes[NAME] = {"complaint": "no coordinator"}
    assert [fake.run(line).code for line in (f"consumer pause {NAME}", "roll --yes")] == [1, 1]
    assert fake.got("^note|restart") == []


@pytest.mark.parametrize(
    "words",
    ["stop archive", "pause nobody", "pause archive --undo", "rollback archive --undo --to a"],
)
def test_wrong_usage(fake, words):
    assert fake.run(f"consumer {words}").code == 2


@pytest.mark.parametrize("service", ["kafka", NAME])
def test_a_roll_does_not_wait_for_a_paused_consumer(fake, hosts, service):
    fake.run(f"consumer pause {NAME}")
    hosts.lag()
    fake.outdate(service)
    assert (fake.run("roll --yes").code, len(fake.restarted(service))) == (0, 3)


def test_a_rollback_holds_until_another_version_is_deployed(fake, hosts):
    hosts.give("aaa", "previous")
    fake.patch("standfastctl.tasks.render", lambda *_, **__: pytest.fail("it needs the files"))
    done = fake.run(BACK)
    assert (done.code, hosts.runs(), fake.got("^note|restart")[0]) == (0, ["aaa"] * 3, "Kafka")
    assert f"refill --dead-letters --collector {NAME}" in done.out

    fake.patch("standfastctl.tasks.render", lambda of, *_, **__: of.there(fake.sets))
    hosts.give("older", "previous")
    assert (fake.run(BACK).code, fake.run("roll --yes").code) == (0, 0)
    assert hosts.runs() == ["aaa"] * 3
    (cause,) = hosts.verdict().causes
    assert BAD in cause.what and cause.state == "full"
    assert not hosts.plan().steps and any(BAD in note for note in hosts.plan().notes)

    for host in HOSTS:
        *others, last = sorted(fake.sets[host], key=lambda one: one.service == NAME)
        corrected = {".version": last.files[".version"].replace(BAD, "ccc")}
        fake.sets[host] = [*others, replace(last, files=last.files | corrected)]
    deploy(fake.cluster, HOSTS, relays=False)
    assert (fake.run("roll --yes").code, hosts.runs()) == (0, ["ccc"] * 3)


def test_an_undo_lets_the_roll_start_it_again_and_keeps_a_pause(fake, hosts):
    hosts.give("aaa", "previous")
    fake.run(f"consumer pause {NAME}")
    hosts.lag()
    codes = [fake.run(line).code for line in (BACK, f"{BACK} --undo", "roll --yes")]
    assert (codes, hosts.runs(), bool(hosts.notes[NAME]["paused_by"])) == ([0] * 3, [BAD] * 3, True)


def test_after_half_a_roll_only_the_rolled_hosts_go_back(fake, hosts):
    hosts.give("aaa", "previous", HOSTS[:1]).give("aaa", RUNS, HOSTS[1:])
    hosts.give("older", "previous", HOSTS[1:])
    assert (fake.run(BACK).code, hosts.runs()) == (0, ["aaa"] * 3)
    assert (fake.restarted(NAME), hosts.notes[NAME]["rejected"]) == (["kafka1"], [BAD])


def test_a_version_that_never_passed_its_check_goes_back_to_the_good_one(fake, hosts):
    hosts.give("aaa", "good").give("older", "previous")
    assert (fake.run(BACK).code, hosts.runs()) == (0, ["aaa"] * 3)


@pytest.mark.parametrize("other", ["", "older"])
def test_a_host_without_that_version_goes_on_hold(fake, hosts, other):
    hosts.give("aaa", "previous", HOSTS[:2]).give(other, "previous", HOSTS[2:] * bool(other))
    assert (fake.run(BACK).code, hosts.reading()) == (0, HOSTS[:2])
    verdict = hosts.verdict()
    assert verdict.state == "full" and "kafka3" in verdict.causes[0].what


def test_a_host_that_missed_the_rollback_follows_by_what_status_says(fake, hosts):
    hosts.give("aaa", "previous").fake.down = {"kafka3"}
    assert (fake.run(BACK).code, hosts.runs()) == (0, ["aaa", "aaa", BAD])
    fake.down, verdict = set(), hosts.verdict()
    assert verdict.state == "degraded"
    assert fake.run(f"{verdict.next.removeprefix('standfastctl ')} --yes").code == 0
    assert hosts.runs() == ["aaa"] * 3


def test_between_different_earlier_versions_the_operator_chooses(fake, hosts):
    hosts.give("aaa", "previous", ["kafka1"]).give("bbb", "previous", ["kafka2"])
    done = fake.run(BACK)
    assert (done.code, hosts.notes, "--to=bbb" in done.next) == (1, {}, True)
    assert fake.run(f"{BACK} --to=zzz").code == 1
    assert (fake.run(f"{BACK} --to=bbb").code, hosts.reading()) == (0, ["kafka2"])


def test_it_never_returns_to_a_version_that_was_rolled_back(fake, hosts):
    hosts.give("aaa", "previous").notes[NAME] = {"rejected": ["aaa"]}
    assert (fake.run(BACK).code, fake.restarted(NAME)) == (1, [])


@pytest.mark.parametrize(
    "files",
    [
        {"more": "topics=orders\n"},
        {"more": "sink=sqlite\n"},
        {"more": "dead_letter=other\n"},
        {"more": "writes=positions\n"},
        dict.fromkeys(["collector.toml", "consumer.properties", "producer.properties"], "old"),
    ],
)
def test_a_version_that_does_not_fit_the_cluster_is_refused(fake, hosts, files):
    done = hosts.give("aaa", "previous", **files).fake.run(BACK)
    assert (done.code, hosts.notes, "consumer pause" in done.next) == (1, {}, True)


def test_an_earlier_password_is_tried_before_anything_changes(fake, hosts):
    hosts.give("aaa", "previous", pgpass="old")
    fake.on("standfast sink", OSError("password authentication failed"))
    assert (fake.run(BACK).code, hosts.notes, fake.restarted(NAME)) == (1, {}, [])


def test_the_preview_names_the_migrations_that_stay(fake, hosts):
    hosts.give("aaa", "previous").give("bbb", RUNS, **{".migrations/2.sql": "ALTER"})
    assert "2.sql" in fake.run(f"consumer rollback {NAME} --dry").out


def test_it_fails_if_the_earlier_version_does_not_start_on_one_host(fake, hosts):
    hosts.give("aaa", "previous").fake.broken = {"aaakafka3"}
    done = fake.run(BACK)
    assert (done.code, "kafka3" in done.err) == (1, True)


def test_it_fails_if_the_earlier_version_makes_no_progress(fake, hosts):
    hosts.give("aaa", "previous").lag()
    assert (fake.run(BACK).code, hosts.runs()) == (1, ["aaa"] * 3)
