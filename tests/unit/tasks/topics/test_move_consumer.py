"""`move-consumer` on a model of the hosts and the group, killed before and after each effect."""

import json
import re
import subprocess
from contextlib import nullcontext, suppress
from itertools import count
from types import SimpleNamespace

import pytest

from standfast.common.servers.members import Member
from standfastctl import connect, tasks
from standfastctl.cluster.files.layout import ROLLS
from standfastctl.cluster.topics.move import Move, Span
from standfastctl.connect import ssh
from standfastctl.errors import RemoteError, Unreachable
from standfastctl.tasks.audit import replay
from standfastctl.tasks.topics import hosts, move
from tests.unit.verify_base import lab

HOSTS, NAME = set(lab().hosts), "archive"
START = {"trades/0": 80, "trades/1": 90}
REWIND, SKIP, UNDO = "--since=1h", "--skip=trades/0:80", "--undo"


class Killed(BaseException):
    pass


class World:
    """Three hosts, and the log as the command sees it. A stopped member lingers for two looks."""

    def __init__(self, fake):
        self.fake = fake
        self.offsets, self.hour_ago = dict(START), {"trades/0": 20, "trades/1": 30}
        self.end, self.id = 100, "id"
        self.running, self.down, self.lingers, self.strangers = set(HOSTS), set(), 0, []
        self.files, self.letters, self.buries = {host: {} for host in HOSTS}, set(), True
        self.fuse, self.at_stop = None, lambda: None

    def tick(self):
        if self.fuse is not None:
            self.fuse -= 1
            if self.fuse < 0:
                raise Killed

    def reach(self, host):
        self.tick()
        if host in self.down:
            raise Unreachable(f"{host}: unreachable over SSH")

    def run(self, host, sent):
        if ROLLS in (command := sent.string):
            return ""
        self.reach(host)
        if "|| cat " in command:
            state = "active" if host in self.running and "consumer-" in command else "inactive"
            path = re.search(r"cat (\S+);", command)[1]
            return f"{state}\n{self.files[host].get(path, '')}"
        if "systemctl stop" in command:
            self.at_stop()
            self.running.discard(host)
            self.lingers = 2
        elif "systemctl start" in command:
            self.running.add(host)
        elif not self.buries:
            raise RemoteError("no such option")
        else:
            self.letters.add(re.search(r"\[\[(\d+)", command)[1])
        return ""

    def feed(self, _cluster, host, command, content):
        self.reach(host)
        self.files[host][re.search(r'mv "\$new" (\S+)', command)[1]] = content.decode()

    def members(self, _brokers, group):
        self.lingers = max(0, self.lingers - 1)
        ours = group in lab().consumers and (self.running or self.lingers)
        return [Member("", "client", "10.0.0.1")] * bool(ours) + self.strangers

    def spans(self, places):
        return dict.fromkeys(places, Span(10, self.end))

    def positions(self, spans):
        return {place: self.offsets[place] for place in spans}

    def committed(self, places):
        return self.positions(places)

    def at(self, spans, _time):
        return {place: self.hour_ago[place] for place in spans}

    def topic_ids(self, _places):
        return {"trades": self.id}

    def next_records(self, offsets):
        return offsets

    def read(self, place, start, _end):
        fields = {"topic": "trades", "partition": int(place[-1]), "offset": start, "headers": []}
        yield json.dumps(fields | {"timestamp": 1, "key": None, "value": "odd"}).encode()

    def note_passed(self, collector, now, to, ids):
        self.passed = {place: (now[place], offset) for place, offset in to.items()}

    def commit(self, offsets, has_sink):
        self.tick()
        assert not (self.lingers or (self.running and self.group == NAME)), "Kafka refuses that"
        self.offsets |= offsets
        self.tick()

    def saved(self):
        return {h for h, files in self.files.items() if any('"odd"' in f for f in files.values())}

    def move(self, options, group=NAME, killed_at=None):
        """Return the exit code, or None if it was killed."""
        self.fuse, self.group, self.groups = killed_at, group, [group]
        try:
            with suppress(Killed):
                code, self.out, self.err = self.fake.run(f"move-consumer {group} {options} --yes")
                return code
        finally:
            self.fuse = None


@pytest.fixture
def new(monkeypatch, fake):
    def new():
        world = World(fake)
        fake.on("", world.run)
        monkeypatch.setattr(tasks, "feed", world.feed)
        monkeypatch.setattr(move, "members", world.members)
        monkeypatch.setattr(move, "opened", lambda *_: nullcontext(world))
        return world

    monkeypatch.setattr(
        ssh, "ThreadPoolExecutor", lambda **_: nullcontext(SimpleNamespace(map=map))
    )
    monkeypatch.setattr(replay, "topics", lambda *_: {"trades": 2})
    monkeypatch.setattr(move, "json_line", lambda record: record)
    monkeypatch.setattr("os.fsync", lambda _: None)
    return new


@pytest.fixture
def world(new):
    return new()


def killed_at_each_step(new, wanted, first=None):
    """Yield a world for each point at which the move can be killed."""
    for step in count():
        world = new()
        if first:
            world.move(first)
        if world.move(wanted, killed_at=step) is not None:
            assert step > 15
            return
        yield world


def unfinished(world):
    notes = [json.loads(f) for of in world.files.values() for n, f in of.items() if n[-1] == "n"]
    return bool(notes) and not max(notes, key=lambda note: note["serial"])["done"]


def test_a_killed_rewind_resumes_at_its_first_target_and_can_be_undone(new):
    for world in killed_at_each_step(new, REWIND):
        target = dict(world.hour_ago)
        if unfinished(world):
            world.hour_ago = {"trades/0": 25, "trades/1": 35}
        assert world.move(REWIND) == 0
        assert (world.offsets, world.running) == (target, HOSTS)
        assert world.move(UNDO) == 0
        assert (world.offsets, world.running) == (START, HOSTS)


def test_a_killed_undo_resumes(new):
    for world in killed_at_each_step(new, UNDO, first=REWIND):
        world.move("" if unfinished(world) else UNDO)
        assert (world.offsets, world.running) == (START, HOSTS)


@pytest.mark.parametrize("wanted", [REWIND, SKIP])
def test_a_killed_move_can_be_undone_instead(new, wanted):
    for world in killed_at_each_step(new, wanted):
        world.move(UNDO)
        assert (world.offsets, world.running) == (START, HOSTS)


def test_a_killed_skip_never_passes_an_unsaved_record_nor_a_second_one(new):
    for world in killed_at_each_step(new, SKIP):
        passed = world.offsets["trades/0"] == 81
        assert not passed or (world.saved(), world.letters) == (HOSTS, {"80"})
        if passed:
            world.offsets["trades/0"] = 85  # a reboot has started the consumer
        world.move(SKIP)
        assert world.offsets == START | {"trades/0": 85 if passed else 81}
        assert (world.saved(), world.letters, world.running) == (HOSTS, {"80"}, HOSTS)


def test_the_undo_returns_to_where_the_consumer_stopped_and_never_rewinds_it(world):
    world.at_stop = lambda: world.offsets.update({"trades/0": 83})
    world.move(REWIND)
    world.at_stop = lambda: world.offsets.update({"trades/1": 99})
    world.move(UNDO)
    assert world.offsets == {"trades/0": 83, "trades/1": 99}
    assert world.move(UNDO) == 1


@pytest.mark.parametrize(("name", "says"), [(NAME, "reruns nothing"), ("app", "records again")])
def test_the_preview_says_what_a_rewind_reruns_and_changes_nothing(world, name, says):
    assert world.move(f"{REWIND} --dry", name) == 0
    assert says in world.out
    assert (world.offsets, world.running, world.files["kafka1"]) == (START, HOSTS, {})


def test_only_discard_moves_past_unread_records(world):
    world.hour_ago["trades/1"] = 95
    assert world.move(REWIND) == 0
    assert world.move("--offset=trades/0:21") == 1
    assert world.offsets == {"trades/0": 20, "trades/1": 90}
    assert world.move(f"{REWIND} --discard") == 0
    assert world.offsets["trades/1"] == 95
    assert "never gets the records" in world.out
    world.move(UNDO)
    assert world.offsets["trades/1"] == 90


def test_a_skip_of_a_later_record_is_refused(world):
    assert (world.move("--skip=trades/0:81"), world.offsets) == (1, START)
    assert "is trades/0:80" in world.err


def test_a_skip_passes_nothing_more_if_the_group_was_rewound_meanwhile(world):
    world.at_stop = lambda: world.offsets.update({"trades/0": 40})
    assert (world.move(SKIP), world.offsets["trades/0"], world.running) == (1, 40, HOSTS)
    assert "--offset=trades/0:40" in world.err
    assert (world.move("--offset=trades/0:40"), unfinished(world)) == (0, False)


def test_a_skip_without_a_dead_letter_is_saved_and_not_refilled(world):
    world.buries = False
    assert (world.move(SKIP), world.saved(), world.offsets["trades/0"]) == (0, HOSTS, 81)
    assert "--undo retries it" in world.out
    assert world.passed == {"trades/0": (80, 81)}


@pytest.mark.parametrize("change", [{"id": "another"}, {"end": 70}])
def test_the_offsets_of_another_log_are_not_put_back(world, change):
    world.move(REWIND)
    vars(world).update(change)
    assert (world.move(UNDO), world.offsets) == (1, world.hour_ago)


def test_an_applications_group_is_refused_while_it_has_members(world):
    world.strangers = [Member("", "\x1b[2J", "10.0.0.9")]
    assert (world.move(REWIND, "app"), world.offsets) == (1, START)
    assert r"has members: \x1b[2J at 10.0.0.9" in world.err
    world.strangers = []
    assert (world.move(REWIND, "app"), world.offsets, world.running) == (0, world.hour_ago, HOSTS)


def test_a_host_that_only_ssh_cannot_reach_stops_the_move_and_the_others_run_again(world):
    world.down = {"kafka2"}
    assert (world.move(REWIND), world.offsets, world.running) == (1, START, HOSTS)


def test_a_dead_host_does_not_stop_it_and_its_old_note_does_not_count(world):
    world.move("--offset=trades/0:70")
    world.down, world.running = {"kafka1"}, {"kafka2"}
    assert (world.move(REWIND), world.running) == (0, {"kafka2"})
    world.down = {"kafka3"}
    assert (world.move(UNDO), world.offsets) == (0, START | {"trades/0": 70})


def test_most_hosts_must_keep_the_note(world):
    world.down, world.running = {"kafka1", "kafka2"}, {"kafka3"}
    assert (world.move(REWIND), world.offsets) == (1, START)


@pytest.mark.parametrize(
    "options",
    [
        "", "--since=soon", "--since=1h --undo", "--since=1h --topic=other",
        f"{SKIP} --discard", f"{SKIP},trades/1:90", "--skip=trades/0:100", "--offset=trades/0",
        "--offset=trades/2:20", "--offset=trades/0:9", "--offset=trades/0:101 --discard",
        "--offset=trades/0:20,trades/0:30",
    ],
)  # fmt: skip
def test_wrong_usage_changes_nothing(world, options):
    assert world.move(options) == 2
    assert (world.offsets, world.files["kafka1"]) == (START, {})


def test_a_note_is_private_and_whole_on_a_real_disk(tmp_path, monkeypatch):
    def shell(_cluster, _host, command, content=None):
        done = subprocess.run(command, shell=True, input=content and content[:cut], stdout=-1)
        if done.returncode:
            raise RemoteError("failed")
        return done.stdout.decode()

    monkeypatch.setattr(hosts, "MOVES", str(tmp_path / "moves"))
    monkeypatch.setattr(connect, "run", shell)
    monkeypatch.setattr(tasks, "feed", shell)
    group, cut = "../it's a $group", None
    hosts.Hosts(lab(), group).note(Move("--undo", START))
    (file,) = (tmp_path / "moves").iterdir()
    assert file.stat().st_mode & 0o077 == 0
    cut = 9
    with pytest.raises(RemoteError, match="most hosts"):
        hosts.Hosts(lab(), group).note(Move("--since=1h", {}))
    assert hosts.Hosts(lab(), group).last.before == START
