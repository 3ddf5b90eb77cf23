"""The sets of consumers that run the user's own code, from the inventory to a running process."""

import os
import subprocess
import sys
import tomllib
from dataclasses import replace
from pathlib import Path

import pytest

from roles.sets.operations import archive
from standfast.collector.collect.config import load
from standfastctl.cluster.files import program, unitfile
from standfastctl.cluster.files.render import Artifact, file_sets
from standfastctl.cluster.health import services
from standfastctl.cluster.plan.plan import plan
from standfastctl.cluster.roll.due import due, is_staged, not_staged
from standfastctl.cluster.security.grants import grants
from standfastctl.tasks.monitoring import redact
from standfastctl.tasks.roll import left
from tests.unit import programs_base, verify_base
from tests.unit.cluster.plan.plan_base import seen
from tests.unit.files_base import ARTIFACTS, ROOT, sets_of
from tests.unit.inventory_base import PLAIN, loaded
from tests.unit.programs_base import HANDLER, looked, mine, put, staged

JAR = b"PK\x03\x04\0\r\n\xff"


@pytest.fixture
def root(tmp_path, monkeypatch):
    seen()  # renders the lab's sets, once, from the real project folder
    return programs_base.project(tmp_path, monkeypatch)


def test_a_handler_is_a_collector_that_may_lack_a_sink(root):
    cluster = loaded(root, HANDLER)
    assert list(cluster.collectors) == ["collector", "billing"]
    assert list(cluster.with_sinks) == ["collector"] and not cluster.in_parts("billing")
    config = tomllib.loads(sets_of(cluster, "kafka1")["billing"].files["collector.toml"])
    assert (config["handler"], config["handler_path"]) == ("billing:handle", [".", "app"])
    assert config["handler_seconds"] == 30 and "sink" not in config


def test_a_handler_gets_its_libraries_its_variables_and_its_memory(root):
    more = "{sink: warehouse, env: {N: 1}, secrets: {KEY: secret}, memory: 512MB}"
    artifacts = replace(ARTIFACTS, scripts={"billing": Artifact("/own")})
    cluster = loaded(root, HANDLER, f"consumers: {{billing: {more}}}")
    found = sets_of(cluster, "kafka1", artifacts)["billing"]
    config = tomllib.loads(found.files["collector.toml"])
    assert config["handler_path"] == [".", "app", "/own/lib"]
    assert found.files[config["handler_environment"]] == "N=1\n"
    assert found.secrets == {".environment.secret", "pgpass"}
    assert unitfile.directives(found.files[found.unit])["MemoryMax"] == ["512000000"]


def test_a_script_without_new_keys_gets_what_earlier_releases_gave_it(root):
    put(root, "a/b/rules.txt", b"one\r\ntwo\r\n")
    found = mine(root, "files: [scripts/mine.py, a/b/rules.txt]")
    ours = {"consumer-mine.service", "consumer.properties", "producer.properties"}
    assert found.digests.keys() == {"mine.py", "rules.txt", ".version", *ours}
    assert found.files["rules.txt"] == "one\ntwo\n"
    unit = unitfile.directives(found.files[found.unit])
    assert unit["ExecStart"][0].endswith(" run --hold -- /opt/standfast/bin/python3 mine.py")
    assert unit["MemoryMax"] == ["1G"]


def test_a_folder_arrives_with_its_tree_its_bytes_and_its_modes(root):
    put(root, "app/bin/it's a.sh", "#!/bin/sh\n", 0o775)
    put(root, "app/rows.csv", b"a\r\n")
    put(root, "app/key", mode=0o640)
    put(root, "app/closed/token").parent.chmod(0o700)
    put(root, "target/app.jar", JAR)
    for junk in ("__pycache__/a.pyc", ".git/HEAD", "env/pyvenv.cfg", "billing.py~"):
        put(root, f"app/{junk}")
    wanted = mine(root, "command: [java, -jar, app.jar], files: [app, target/app.jar]")
    here = staged(wanted, root / "etc")
    files = here.files[wanted.fingerprint]
    assert {name: file.mode for name, file in files.items() if name.startswith("app")} == {
        "app.jar": 0o644, "app/billing.py": 0o644, "app/bin/it's a.sh": 0o755,
        "app/closed/token": 0o400, "app/key": 0o400, "app/rows.csv": 0o644,
    }  # fmt: skip
    assert (root / "etc/mine/staged/app.jar").read_bytes() == JAR
    assert (root / "etc/mine/staged/app/rows.csv").read_bytes() == b"a\r\n"
    assert is_staged(wanted, here)
    assert services.files([wanted], verify_base.machine(sets={"mine": here})) == []


def test_a_large_file_is_read_on_the_host_only_if_it_was_touched(root, monkeypatch):
    put(root, "big.csv", "a,b\n" * 50_000)
    wanted = mine(root, "files: [scripts/mine.py, big.csv]")
    assert staged(wanted, root / "etc").files[wanted.fingerprint]["big.csv"].text is None
    read, plain = [], Path.read_bytes
    monkeypatch.setattr(Path, "read_bytes", lambda path: read.append(path.name) or plain(path))
    assert is_staged(wanted, looked(wanted, root / "etc")) and "big.csv" not in read
    put(root, "etc/mine/staged/big.csv", "c,d\n" * 50_000)
    assert not is_staged(wanted, looked(wanted, root / "etc"))


def test_a_damaged_tree_is_repaired_in_place_and_pruning_reads_it(root, monkeypatch):
    put(root, "app/deep/er/rules.py")
    wanted = mine(root, "files: [scripts/mine.py, app]")
    staged(wanted, root / "etc")
    folder = root / "etc/mine/staged/app"
    (folder / "billing.py").unlink()
    put(folder, "billing.py/stranger")
    (folder / "deep").rename(folder / "moved")
    put(folder, "deep")
    assert is_staged(wanted, staged(wanted, root / "etc"))
    monkeypatch.setattr(left, "SETS", root / "etc")
    assert "/opt/standfast/host/ccc" in left.look()["sets"][0]["archives"]


def test_a_file_that_changes_during_a_deploy_is_not_staged_under_its_old_digest(root):
    wanted = mine(root, "files: [scripts/mine.py, app]")
    assert wanted.fingerprint
    put(root, "app/billing.py", "saved just now")
    with pytest.raises(OSError, match="has changed during the deploy"):
        archive([wanted])


@pytest.mark.parametrize(
    ("stored", "value"),
    [
        (b"hunter2\n", b"hunter2"),
        (b"\xef\xbb\xbf a 'b' \"$c\" %d \\ \r\n", b" a 'b' \"$c\" %d \\ "),
        (b"-----BEGIN\r\nkey\n", b"-----BEGIN\r\nkey\n"),
        (bytes(range(255, 9, -1)), bytes(range(255, 9, -1))),
    ],
)
def test_a_shell_script_runs_with_its_variables_byte_for_byte(root, stored, value):
    put(root, "key", stored, 0o600)
    put(root, "run.sh", '#!/bin/sh\nprintf "%s|" "$@" "$MODE" "$KEY"\n', 0o755)
    keys = "command: [./run.sh, --, -x], files: [run.sh], env: {MODE: '5% \"$a\"'}"
    wanted = mine(root, keys + ", secrets: {KEY: key}")
    here = staged(wanted, root / "etc")
    (root / "etc/mine/current").symlink_to("staged")
    unit = unitfile.directives(wanted.files[wanted.unit])
    line = unit["ExecStart"][0].replace("/etc/standfast", str(root / "etc")).replace("--hold", "")
    done = subprocess.run(
        [sys.executable, "-m", "standfast", *unitfile.words(line)[1:]],
        cwd=root / "etc/mine/current", env=os.environ | {"PYTHONPATH": str(ROOT / "consumers")},
        capture_output=True, timeout=60,
    )  # fmt: skip
    assert done.stdout == b'--|-x|5% "$a"|' + value + b"|", done.stderr
    assert here.files[wanted.fingerprint][".environment.secret"].mode == 0o400
    assert unit["SyslogIdentifier"] != ["standfast"]  # or it could end Standfast's own alarms


def told(root, old, new):
    """All that a plan, a roll and verify say on the way from one set to another."""
    before, after = staged(old, root / "etc"), staged(new, root / "etc")
    both = replace(before, staged=new.fingerprint, files={**before.files, **after.files})
    lab, sets = verify_base.lab(), {"kafka1": [new]}
    unit = {new.unit: {"ActiveState": "active"}}
    hosts = [verify_base.machine(sets={"mine": of}, units=unit) for of in (before, both)]
    first, second = (replace(seen(), machines={"kafka1": host}) for host in hosts)
    step = due(lab, sets, second)["kafka1", "mine"]
    assert step.kind == "restart"
    found = plan(lab, sets, first, [])
    return step.why, f"{found.files} {found.steps} {services.files([new], hosts[0])}"


def test_a_new_secret_is_a_restart_that_shows_no_value(root):
    keys = "files: [scripts/mine.py, app.env, app], secrets: {KEY: key}, env: {MODE: %s}"
    sets = []
    for mode, password in (("test", "hunter2"), ("live", "hunter3")):
        for name in ("key", "app.env", "app/db.ini"):
            put(root, name, f"password={password}\n", 0o600)
        sets.append(frozen(mine(root, keys % mode), root / mode))
    why, planned = told(root, *sets)
    assert why == (
        ".environment: MODE: test -> live",
        ".environment.secret: another content (a secret: not shown)",
        "app.env: another content (a secret: not shown)",
        "app/: db.ini changed",
    )
    assert "hunter" not in planned and "+MODE=live" in planned


def frozen(wanted, folder):
    """The set with its own copies of the files, so that the project's can change."""
    copies = {n: replace(f, path=put(folder, n, f.content())) for n, f in wanted.copies.items()}
    return replace(wanted, copies=copies)


@pytest.mark.parametrize(
    ("modes", "files"),
    [((0o644, 0o600), ", app.env"), ((0o600, 0o644), ", app.env"), ((0o644, 0o644), "")],
    ids=["made private", "made public", "taken out"],
)
def test_a_password_that_was_in_a_file_is_in_no_diff(root, modes, files):
    put(root, "app.env", "password=hunter2\n", modes[0])
    old = mine(root, "files: [scripts/mine.py, app.env]")
    put(root, "app.env", "password=hunter3\n", modes[1])
    said = str(told(root, old, mine(root, f"files: [scripts/mine.py{files}]")))
    assert "hunter2" not in said and old.digests["app.env"] not in said


def test_a_new_mode_alone_is_a_new_set(root):
    put(root, "helper.sh")
    old = mine(root, "files: [scripts/mine.py, helper.sh]")
    put(root, "helper.sh", mode=0o755)
    assert told(root, old, mine(root, "files: [scripts/mine.py, helper.sh]"))[0]


def test_verify_does_not_advise_to_open_a_secret_that_the_inventory_has_dropped(root):
    old, new = mine(root, "secrets: {KEY: secret}"), mine(root, "")
    sets = {**verify_base.set_seen(old).files, **verify_base.set_seen(new).files}
    here = replace(verify_base.set_seen(old), staged=new.fingerprint, files=sets)
    assert services.guarded([new], verify_base.machine(sets={"mine": here})) == []


@pytest.mark.parametrize(
    ("content", "says"),
    [(None, "cannot be read"), (b"\n", "is empty"), (b"hunter2\0", "no variable can hold a NUL")],
)
def test_a_secret_that_cannot_be_used_stops_a_deploy_and_no_recovery(root, content, says):
    if content is not None:
        put(root, "key", content)
    cluster = loaded(root, "consumers: {mine: {secrets: {KEY: key}}}")
    with pytest.raises(OSError, match=f"consumers.mine.secrets.KEY: .*{says}") as error:
        sets_of(cluster, "kafka1")
    assert "hunter2" not in str(error.value)
    sets = file_sets(cluster, cluster.hosts["kafka1"], ARTIFACTS, partly=True)
    missing = not_staged({"kafka1": sets}, seen())
    assert ("kafka1", "collector") in missing and ("kafka1", "mine") not in missing


def test_an_encrypted_secret_is_decrypted(root):
    put(root, "key", "aHVudGVyMgo=\n")
    found = mine(root, "secrets: {KEY: key}, decrypt: [base64, -d]")
    assert found.files[".environment.secret"] == "KEY=hunter2\0"


def test_a_log_is_shown_without_the_secrets_that_it_quotes(root, monkeypatch):
    monkeypatch.setattr(redact, "PROJECT", root)
    put(root, "key", b"first line of it\nsecond\\line\xff\n")
    put(root, "pin", "4711\n")
    put(root, "app/db.ini", 'dsn = "in a private file"\n', 0o600)
    keys = "{files: [scripts/mine.py, app], secrets: {KEY: key, PIN: pin}}"
    cluster = loaded(root, PLAIN, f"consumers: {{mine: {keys}}}")
    log = "ValueError: 'first line of it\\nsecond\\\\line' 4711, in a private file"
    clean = "ValueError: '[removed]\\n[removed]' [removed], [removed]"
    assert program.without_secrets(log, cluster.consumers["mine"]) == clean
    assert redact.redacted(log, redact.known(cluster)) == clean
    (root / "pin").unlink()
    assert "4711" not in program.without_secrets(log, cluster.consumers["mine"])


def test_a_handlers_limits_topics_and_migrations_reach_its_collector(root, tmp_path):
    for name in ("sql/10_late.sql", "sql/2_early.sql", "sql/.#2_early.sql", "sql/notes", "0.sql"):
        put(root, name, "SELECT 1;\r\n")
    keys = "sink: warehouse, writes: [trades], workers: 8, attempts: 5, retry_for: 10m"
    more = f"consumers: {{billing: {{{keys}, migrations: [sql, 0.sql]}}}}"
    cluster = loaded(root, HANDLER, more, "sinks: {warehouse: {retention: 90d}}")
    sets = sets_of(cluster, "kafka1")
    for name in ("billing", "collector"):
        staged(sets[name], tmp_path / "etc")
    plain, handler = (load(tmp_path / f"etc/{n}/staged/collector.toml") for n in cluster.with_sinks)
    assert (handler.writes, handler.workers) == (["trades"], 8)
    assert (handler.attempts, handler.retry_seconds) == (5, 600)
    assert [path.name for path in handler.migrations] == ["2_early.sql", "10_late.sql", "0.sql"]
    shipped = {(tmp_path / "etc/billing/staged" / path).read_bytes() for path in handler.migrations}
    assert shipped == {b"SELECT 1;\n"}  # whatever line endings a checkout has
    assert (handler.sink.retention_seconds, plain.sink.retention_seconds) == (0, 90 * 86_400)
    own = [g for g in grants(cluster) if "billing" in g.principal and g.name == "trades"]
    assert {g.operation for g in own} == {"read", "write", "describe_configs"}
