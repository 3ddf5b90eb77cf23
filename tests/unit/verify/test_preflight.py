"""What a preflight says of a machine: a table of what may be found there, each with its remedy."""

from __future__ import annotations

import ast
import fcntl
import socket
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from standfastctl.cluster.model import Firewall, Monitor
from standfastctl.cluster.observed.seen import FirewallSeen, Listener, MachineSeen, SetSeen
from standfastctl.cluster.plan import occupied
from standfastctl.cluster.preflight import software
from standfastctl.cluster.preflight.listeners import cut_off
from standfastctl.cluster.preflight.preflight import CHECKS, Seen, Survey, same_files
from standfastctl.cluster.preflight.reach import (
    CONTROLLER,
    OPEN,
    REFUSED,
    SILENT,
    Knock,
    no_session,
    reached,
    silent,
)
from standfastctl.cluster.system.system import Program, System
from standfastctl.queries import knock, look, survey
from standfastctl.verify import ground
from standfastctl.verify.preflight import Preflight
from tests.unit.verify_base import lab, machine, sets

PLAIN = Survey(0o022, (), "", False, "", True, "", "127.0.0.1 localhost\n")
KAFKA1 = lab().hosts["kafka1"]


def bare(**changes: Any) -> MachineSeen:
    """A machine that nothing was ever deployed on."""
    nothing = {"sets": {}, "units": {}, "links": {}, "processes": {}, "meta_properties": {}}
    return machine(**{**nothing, "listeners": (Listener("*", 22, "sshd", 1),), **changes})


def said(seen: Seen) -> dict[str, str]:
    """Every finding, by the check that has it."""
    found = {c.label: c.judge(lab(), KAFKA1, seen) for c in CHECKS if c.on != "producers"}
    return {label: " | ".join(map(str, findings)) for label, findings in found.items() if findings}


@pytest.mark.parametrize("there", [bare(), machine()], ids=["bare", "with a cluster that runs"])
def test_a_machine_that_is_fit_has_no_finding(there: MachineSeen) -> None:
    assert said(Seen(there, PLAIN)) == {}


@pytest.mark.parametrize(("own", "tried"), [(True, ["kafka1"]), (False, ["kafka1", "kafka3"])])
def test_a_bare_host_must_reach_the_sites_database_but_not_yet_a_labs_own(own, tried, monkeypatch):
    it = Preflight.__new__(Preflight)
    it.cluster, it.results = lab() if own else replace(lab(), databases={}), []
    it.seen = {"kafka1": Seen(machine(), PLAIN), "kafka3": Seen(bare(), PLAIN)}
    monkeypatch.setattr(ground, "knocks", lambda *_: {})
    monkeypatch.setattr(ground, "database", lambda *_: [])
    it.network()
    assert [result.machine for result in it.results] == tried


META = {"cluster.id": "abc", "broker.id": "7"}
TABLE: list[tuple[str, MachineSeen, dict[str, Any], str]] = [
    ("SELinux is off", bare(), {"selinux": "enforcing"}, "enforcing; Standfast has no policy"),
    ("SELinux is off", bare(), {"selinux": "permissive"}, "permissive; it denies nothing"),
    (
        "one firewall",
        bare(firewall=FirewallSeen(beside=("firewalld",))),
        {},
        "firewall-cmd --permanent --add-port={9092,2181,2888,3888,9140}/tcp && firewall-cmd --rel",
    ),
    ("no data of another cluster", bare(myid="4"), {}, "adopting.md"),
    ("packages can be installed", bare(), {"interrupted": True}, "a deploy finishes that"),
    ("the inventory's address", bare(), {"owns_address": False}, "hosts.kafka1.address: expected"),
    (
        "programs run where they are put",
        bare(),
        {"noexec": ("/opt/standfast",)},
        "/opt/standfast: ",
    ),
    ("programs run where they are put", bare(), {"fapolicyd": True}, "systems.md#fapolicyd"),
    ("programs run in /tmp", bare(), {"noexec": ("/tmp",)}, "Java gets a place of its own"),
    ("namespaces for the units' sandbox", bare(), {"namespaces": "No space"}, "user_namespaces"),
    ("clock synchronised", bare(synchronised=False), {}, "not synchronised; timedatectl"),
    ("disk as large as declared", bare(disks={}), {}, "/var/lib/kafka/data"),
    (
        "no data of another cluster",
        bare(meta_properties=META),
        {},
        "broker 7 of cluster abc; whose",
    ),
    ("no data of another cluster", bare(myid="4"), {}, "voter 4 of some ensemble; whose"),
    ("apt is free", bare(), {"installing": "apt-get"}, "found apt-get; a deploy waits for it"),
    ("files for others to read", bare(), {"umask": 0o027}, "umask: expected 0022, found 0027"),
    ("a log-in shell that is silent", bare(), {"greeting": "Welcome"}, "found 'Welcome'"),
    (
        "a plain hosts file",
        bare(),
        {"hosts_file": "198.18.0.11 kafka1.corp kafka1 alias\n"},
        "found '198.18.0.11 kafka1.corp kafka1 alias'; a deploy gives each machine a line",
    ),
]


@pytest.mark.parametrize(("label", "there", "more", "expected"), TABLE)
def test_what_is_in_the_way_is_told_with_what_to_do(
    label: str, there: MachineSeen, more: dict[str, Any], expected: str
) -> None:
    assert expected in said(Seen(there, replace(PLAIN, **more)))[label]


def test_what_a_deploy_would_be_refused_for_is_told_before_it() -> None:
    there = bare(listeners=(Listener("*", 9092, "java", 7),))
    refused = occupied.refusals(lab(), {"kafka1": sets("kafka1")}, {"kafka1": there})
    found = said(Seen(there, PLAIN, tuple(refused)))["units, ports and places free"]
    assert "*:9092: expected kafka.service, found java; another program listens there" in found


def test_the_disk_of_a_machine_that_was_installed_anew_is_welcome_back() -> None:
    back = bare(meta_properties=META, myid="1")
    assert said(Seen(back, PLAIN, running=True)) == {}
    assert "no data of another cluster" in said(Seen(back, PLAIN, running=False))


def test_what_an_interrupted_first_deploy_left_is_ours() -> None:
    staged = {"kafka": SetSeen(staged="f"), "zookeeper": SetSeen(staged="f")}
    assert said(Seen(bare(sets=staged, meta_properties=META, myid="1"), PLAIN)) == {}


def test_a_controller_that_would_deploy_other_files_is_told() -> None:
    """Another commit, inventory, password or archive is another fingerprint."""
    mine, there = sets("kafka1"), machine()
    assert same_files(mine, there) == []
    changed = [
        replace(s, files={**s.files, "more": "text"}) if s.service in ("kafka", "probe") else s
        for s in mine
    ]
    (found,) = same_files(changed, there)
    assert found.what == "kafka and probe"
    assert same_files(changed, bare()) == []


# --- programs ---

BASE = System(systemd=(252,), glibc=(2, 34), tools=frozenset({"find", "runuser", "logger"}))
DEBIAN = replace(BASE, id="debian", codename="bookworm", tools=BASE.tools | {"apt-get"})


def test_what_apt_brings_is_no_obstacle() -> None:
    assert software.missing(lab(), "kafka1", DEBIAN) == []
    assert "openjdk-17-jre-headless" in software.by_apt(lab(), "kafka1", DEBIAN)[0].found


@pytest.mark.parametrize(
    ("system", "remedy"),
    [
        (replace(BASE, id="rocky", like=("rhel",)), "dnf install python3.12 "),
        (replace(BASE, id="opensuse-leap"), "install what is missing"),
        (replace(DEBIAN, systemd=(247,)), "use a newer system"),
    ],
)
def test_what_the_owner_must_provide_is_one_finding(system: System, remedy: str) -> None:
    (found,) = software.missing(lab(), "kafka1", system)
    assert found.look.startswith(remedy)


def test_the_manuals_dnf_line_has_all_that_a_bare_host_lacks() -> None:
    bare_rhel = replace(BASE, id="rhel", tools=frozenset())
    (found,) = software.missing(replace(lab(), firewall=Firewall(())), "kafka1", bare_rhel)
    page = (Path(__file__).parents[3] / "docs/start/systems.md").read_text()
    line = next(line for line in page.splitlines() if line.startswith("dnf install"))
    assert set(line.split()) == set(found.look.partition(" (")[0].split())


def test_programs_from_outside_the_systems_packages_are_named() -> None:
    paths = {"python3": "/usr/bin/python3.12", "java": "/opt/x/bin/java", "amtool": "/opt/amtool"}
    system = replace(BASE, programs={name: Program(path) for name, path in paths.items()})
    assert [f.found for f in software.unpackaged(lab(), "kafka1", system)] == [paths["java"]]


def test_a_python_too_old_for_the_services_still_looks_at_the_machine() -> None:
    old = [Program("/opt/x/python3", (), "not root's"), Program("/usr/bin/python3", (3, 9, 18), "")]
    assert software.python(replace(BASE, unfit={"python3": old})) == "/usr/bin/python3"
    with pytest.raises(OSError, match="apt-get install python3, and run this again"):
        software.python(replace(DEBIAN, unfit={"python3": old[:1]}))
    for script in (look, survey, knock):
        ast.parse(Path(str(script.__file__)).read_text(), feature_version=software.LOOKS)


# --- listeners ---

SOCKETS = {
    "tcp": [
        Listener("*", 22, "sshd"),
        Listener("127.0.0.1", 25, "master"),
        Listener("::1", 25, "master"),
        Listener("198.18.0.11", 9092, "java"),
        Listener("*", 8005, "haproxy"),
        Listener("*", 8005, "haproxy"),
    ],
    "udp": [
        Listener("*", 68, "dhclient"),
        Listener("*", 22, "odd"),
        Listener("*", 40123, "systemd-timesyn"),
        Listener("*", 51820),
    ],
    "raw": [Listener("*", 58, "NetworkManager"), Listener("224.0.0.18", 112, "keepalived")],
}


def test_the_listeners_that_the_firewall_cuts_off_are_named_with_entries_that_keep_them() -> None:
    wall = Firewall(("10.0.9.0/24",))
    (found,) = cut_off(replace(lab(), firewall=wall), KAFKA1, SOCKETS)
    assert found.found == "8005 (haproxy), 22/udp (odd), 51820/udp (the kernel), vrrp (keepalived)"
    entry = yaml.safe_load(found.look.partition("also: ")[2].replace("NETWORK", "10.0.0.0/8"))
    kept = replace(wall, also={str(key): tuple(networks) for key, networks in entry.items()})
    assert cut_off(replace(lab(), firewall=kept), KAFKA1, SOCKETS) == []
    assert cut_off(replace(lab(), firewall=None), KAFKA1, SOCKETS) == []


def test_a_range_keeps_its_listeners_and_a_monitor_has_entrances_of_its_own() -> None:
    cluster = replace(lab(), firewall=Firewall(("10.0.9.0/24",), also={"8000-8010": ("10.0.0.1",)}))
    tcp = {"tcp": [*SOCKETS["tcp"], Listener("*", 9090, "prometheus")]}
    assert cut_off(cluster, KAFKA1, tcp)[0].found == "9090 (prometheus)"
    assert cut_off(cluster, Monitor("watch", "10.0.0.9"), tcp)[0].found == "9092 (java)"


def test_sockets_of_each_kind_are_read_as_ss_prints_them(monkeypatch: pytest.MonkeyPatch) -> None:
    printed = (
        'UNCONN 0 0 224.0.0.18%eth0:112 0.0.0.0:* users:(("keepalived",pid=7,fd=12))\n'
        "UNCONN 0 0 [::1]%lo:58 *:*\nUNCONN 0 0 *:* *:*"
    )
    monkeypatch.setattr(look, "said", lambda *command: printed * (command[-1] == "--raw"))
    assert [Listener(**x) for x in look.listeners("raw")] == [
        Listener("224.0.0.18", 112, "keepalived", 7),
        Listener("::1", 58),
        Listener("*", 0),
    ]


@pytest.mark.parametrize(("text", "mode"), [("1", "enforcing"), ("0", "permissive"), (None, "")])
def test_the_mode_of_selinux_is_read_from_the_kernel(
    text: str | None, mode: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(survey, "ENFORCE", str(tmp_path / "enforce"))
    monkeypatch.setattr(look, "said", lambda *_: "")
    if text:
        (tmp_path / "enforce").write_text(text)
    assert survey.survey({"programs": [], "address": "127.0.0.1"})["selinux"] == mode


@pytest.mark.parametrize(
    ("enforce", "boolean", "refused"),
    [("1", "0 0", True), ("1", "1 1", False), ("0", "0 0", False), ("1", None, False)],
)
def test_a_policy_that_denies_execmem_is_named_with_its_boolean(
    enforce: str,
    boolean: str | None,
    refused: bool,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(look, "said", lambda *_: "")
    for name, text in {"ENFORCE": enforce, "EXECMEM": boolean}.items():
        monkeypatch.setattr(survey, name, str(tmp_path / name))
        if text:
            (tmp_path / name).write_text(text)
    found = survey.survey({"programs": [], "address": "127.0.0.1"})
    here = replace(PLAIN, selinux=found["selinux"], denies_execmem=found["denies_execmem"])
    text = said(Seen(bare(), here)).get("programs run where they are put", "")
    assert ("setsebool -P allow_execmem on" in text) == refused


# --- the way there ---


@pytest.mark.parametrize(
    ("why", "remedy"),
    [
        ("ops@198.18.0.11: Permission denied (publickey).", "ssh-copy-id ops@198.18.0.11"),
        ("Host key verification failed.", "ssh-keyscan 198.18.0.11"),
        ("connect to host 198.18.0.11 port 22: Connection refused", "ssh.port"),
        ("Could not resolve hostname kafka1.corp: Name or service not known", "HostName"),
        ("connect to host 198.18.0.11 port 22: Connection timed out", "is it on"),
    ],
)
def test_each_way_in_which_ssh_fails_has_its_remedy(why: str, remedy: str) -> None:
    assert remedy in no_session("ops", KAFKA1, why).look


def test_a_shell_that_prints_would_stand_in_every_answer() -> None:
    assert silent("") == []
    assert "found 'hello'; take it out of ~/.bashrc" in str(silent("hello\nyou\n")[0])


@pytest.mark.parametrize(
    ("answer", "listened", "expected"),
    [
        (OPEN, True, ""),
        (REFUSED, False, ""),
        (REFUSED, True, "found refused; a firewall, on kafka1"),
        (SILENT, False, "packets are dropped; a firewall, on kafka1 (nft list ruleset) or between"),
        ("No route to host", False, "found No route to host"),
    ],
)
def test_a_port_that_nobody_listens_on_may_refuse_and_a_firewall_may_not(
    answer: str, listened: bool, expected: str
) -> None:
    tries = [Knock(by, 9092, answer, listened) for by in ("kafka2", CONTROLLER)]
    found = " | ".join(map(str, reached(KAFKA1, tries)))
    assert expected in found and bool(found) == bool(expected)
    assert not found or "198.18.0.11:9092: expected open to kafka2 and the control node" in found


# --- what asks ---


def test_a_knock_tells_open_from_refused_from_dropped() -> None:
    with ExitStack() as stack:
        open_ = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        # Its queue is full: what comes now is dropped, as by a firewall.
        full = stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0))
        stack.enter_context(socket.create_connection(full.getsockname()))
        with socket.create_server(("127.0.0.1", 0)) as one:
            closed = one.getsockname()
        places = [open_.getsockname(), closed, full.getsockname()]
        assert knock.knock(places, 0.5) == [OPEN, REFUSED, SILENT]


def test_a_port_that_is_taken_is_not_held_as_well() -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        assert knock.held([taken.getsockname()]) == []


def test_who_installs_packages_is_seen_by_its_lock(tmp_path: Path) -> None:
    path = tmp_path / "lock"
    with path.open("w") as lock:
        assert survey.installing([str(path)]) == ""
        fcntl.lockf(lock, fcntl.LOCK_EX)
        assert survey.installing([str(path), "/nowhere"]) != ""


def test_a_disk_is_seen_before_its_directory_is_there(tmp_path: Path) -> None:
    found = survey.disk(str(tmp_path / "not" / "yet"))
    assert found["size"] > 0 and found["used"] == 0 and found["kind"]


@pytest.mark.parametrize(
    ("settings", "rules", "state", "enforces"),
    [
        ("permissive = 0", "deny_audit perm=execute all : all", "active", True),
        ("permissive = 1", "", "active", False),
        ("permissive = 0", "", "inactive", False),
        ("permissive = 0", "allow perm=any all : dir=/opt/standfast/", "active", False),
    ],
)
def test_fapolicyd_is_noticed_until_a_rule_allows_the_programs(
    settings, rules, state, enforces, tmp_path, monkeypatch
):
    (tmp_path / "fapolicyd.conf").write_text(settings)
    (tmp_path / "compiled.rules").write_text(rules)
    monkeypatch.setattr(survey.look, "said", lambda *_: f"{state}\n")
    assert survey.fapolicyd_enforces(str(tmp_path)) == enforces
