"""A user's own checks: on the right machines, over SSH, in the verification's table."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from standfastctl.verify import __main__ as verify
from tests.unit import inventory_base
from tests.unit.ssh_base import Machine, acting_on, make_key

Results = dict[tuple[str, str], tuple[str, str]]
Verify = Callable[[str], tuple[int, Results, str]]


@pytest.fixture
def made(tmp_path: Path, capfd: pytest.CaptureFixture[str]) -> Iterator[Verify]:
    """Writes a file of checks, and verifies with it: the exit code, each result by check and
    machine, and what was complained of.

    kafka1 and kafka2 answer, and a witness beside each; kafka3 is off.
    """
    user = tmp_path / "id"
    make_key(user)
    with Machine(tmp_path / "one", user) as one, Machine(tmp_path / "two", user) as two:
        config, known = tmp_path / "ssh_config", tmp_path / "known_hosts"
        config.write_text(
            f"Host *\n  HostName 127.0.0.1\n  IdentityFile {user}\n"
            f"Host kafka1 witness1\n  Port {one.port}\nHost kafka2 witness2\n  Port {two.port}\n"
            "Host kafka3\n  Port 1\n"
        )
        known.write_text("".join(f"[127.0.0.1]:{m.port} {m.public}\n" for m in (one, two)))
        ssh = f"ssh: {{config: {config}, known_hosts: {known}}}"
        checks = tmp_path / "checks" / "test_mine.py"
        checks.parent.mkdir()

        def run(text: str) -> tuple[int, Results, str]:
            checks.write_text(text)
            capfd.readouterr()
            code = verify.main(["--json", "-k", "test_mine"])
            printed, complaint = capfd.readouterr()
            results = {
                (r["check"], r["machine"]): (r["outcome"], r["text"])
                for r in json.loads(printed or "[]")
            }
            return code, results, complaint

        with acting_on(inventory_base.loaded(tmp_path, ssh)):
            yield run


def test_a_check_runs_on_each_host_and_one_that_cannot_be_asked_never_passes(made: Verify) -> None:
    code, results, _ = made(
        "def test_nothing_is_in_the_way(host):\n    assert not host.file('/in/the/way').exists\n"
    )
    assert code == 1
    assert {where: outcome for where, (outcome, _) in results.items()} == {
        ("nothing is in the way", "kafka1"): "passed",
        ("nothing is in the way", "kafka2"): "passed",
        ("nothing is in the way", "kafka3"): "failed",
    }, results
    text = results["nothing is in the way", "kafka3"][1]
    assert text.startswith("cannot be asked: kafka3: unreachable over SSH: ")


def test_a_file_says_on_which_machines_and_a_check_without_a_host_is_the_clusters(
    made: Verify, tmp_path: Path
) -> None:
    (tmp_path / "two" / "here").touch()
    code, results, _ = made(
        "import pytest\ntestinfra_hosts = ['witnesses', 'kafka2']\n"
        "@pytest.mark.parametrize('number', [1, 2])\n"
        "def test_a(host, number):\n"
        "    '''{number} is {here}'''\n"
        "    assert host.run('test -e ~/here').rc == (host.backend.hostname == 'witness1')\n"
        "def test_b():\n    pass\n"
    )
    names = ("witness1", "witness2", "kafka2")
    assert results == {
        **{(f"{n} is {{here}}", name): ("passed", "") for n in (1, 2) for name in names},
        ("b", "cluster"): ("passed", ""),
    }
    assert code == 0


def test_a_failure_has_the_assertions_own_words(made: Verify, tmp_path: Path) -> None:
    file = tmp_path / "secret"
    file.write_text("")
    file.chmod(0o644)
    code, results, _ = made(
        "testinfra_hosts = ['kafka1']\n"
        f"FILE = {str(file)!r}\n"
        "def test_a(host):\n    assert host.file(FILE).mode == 0o600\n"
        "def test_b(host):\n    assert not (\n        host.file(FILE).exists\n"
        "    ), 'take it away'\n"
        "def test_c(host):\n    host.check_output('echo gone >&2; exit 3')\n"
        "def test_d(host):\n    assert host.fiel(FILE).exists\n"
    )
    assert code == 1
    lines = {check: text.splitlines() for (check, _), (_, text) in results.items()}
    assert lines["a"][:3] == [
        f"file {file}",
        "  expected  host.file(FILE).mode == 0o600",
        "  found     420 == 384",
    ]
    assert lines["a"][3].endswith("checks/test_mine.py:4")
    assert lines["b"][:3] == [
        "take it away",
        "  expected  not ( host.file(FILE).exists )",
        "  found     not True",
    ]
    assert "gone" in lines["c"][2]
    assert lines["d"][2] == "  found     'Host' object has no attribute 'fiel'"
    assert {outcome for outcome, _ in results.values()} == {"failed"}


@pytest.mark.parametrize(("away", "code"), [("kafka3", 1), ("kafka3", 0), ("", 1)])
def test_a_failure_says_which_machines_its_hints_must_leave_out(made, away, code):
    cluster = replace(verify.connect.cluster(), without=frozenset(away.split()))
    with acting_on(cluster):
        ended, _, complaint = made(f"def test_a():\n    assert not {code}\n")
    assert ended == code
    assert (f"put WITHOUT={away} before" in complaint) == bool(away and code)


def test_what_is_skipped_has_not_passed(made: Verify) -> None:
    code, results, _ = made(
        "import pytest\ntestinfra_hosts = 'kafka1'\n"
        "def test_a(host):\n    pytest.skip('no myapp here')\n"
    )
    assert (code, results) == (0, {("a", "kafka1"): ("skipped", "no myapp here")})


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("testinfra_hosts = ['wittnesses']\ndef test_a(host): pass\n", "there is no 'wittnesses'"),
        ("import pytest\npytest.skip('for now', allow_module_level=True)\n", "Skipped: for now"),
        ("def test_a(host) pass\n", "SyntaxError"),
    ],
)
def test_a_file_that_cannot_be_read_fails_and_the_others_run(
    made: Verify, tmp_path: Path, text: str, said: str
) -> None:
    (tmp_path / "checks" / "test_mine_too.py").write_text("def test_a(): pass\n")
    code, results, complaint = made(text)
    assert (code, results) == (1, {("a", "cluster"): ("passed", "")})
    assert said in complaint
