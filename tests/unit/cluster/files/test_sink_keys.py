"""From a sink's keys in the inventory to what its collector connects with, and takes."""

import pytest

from standfast.collector.collect.config import load
from standfast.records import unfit
from standfastctl.cluster.files.render import file_sets
from standfastctl.cluster.settings import record_size
from tests.unit.inventory_base import loaded, problems
from tests.unit.standfast.collector.sinks.sinks_base import record
from tests.unit.verify_base import ARTIFACTS


def pem(label):
    return f"-----BEGIN {label}-----\nAAAA\n-----END {label}-----\n"


def sink(keys):
    return f"sinks: {{warehouse: {{{keys}}}}}"


def deployed(root, *patches):
    """The collector's files, and its configuration as it reads it."""
    (root / "secret").write_text("password\n")
    (root / "secret").chmod(0o600)
    cluster = loaded(root, "consumers: {mine: REMOVED}", *patches)
    sets = file_sets(cluster, cluster.hosts["kafka1"], ARTIFACTS)
    (files,) = [found.files for found in sets if "collector.toml" in found.files]
    for name in ("collector.toml", "consumer.properties", "producer.properties"):
        (root / name).write_text(files.get(name, ""))
    return files, load(root / "collector.toml")


def test_an_inventory_without_the_keys_connects_with_libpqs_defaults(tmp_path):
    files, config = deployed(tmp_path)
    assert set(config.sink.connect) == {"host", "port", "dbname", "user", "passfile"}
    assert "sink-ca.crt" not in files
    assert "sslmode" not in files["collector.toml"]  # an older package refuses the key


@pytest.mark.parametrize(
    ("keys", "mode"), [("", "verify-full"), ("sslmode: verify-ca", "verify-ca")]
)
def test_an_authority_reaches_the_host_without_its_key(tmp_path, keys, mode):
    (tmp_path / "ca.pem").write_text(pem("PRIVATE KEY") + pem("CERTIFICATE") * 2)
    files, config = deployed(tmp_path, sink(f"authority: ca.pem, {keys}"))
    assert files["sink-ca.crt"] == pem("CERTIFICATE") * 2
    found = config.sink.connect
    assert (found["sslmode"], found["sslrootcert"]) == (mode, str(tmp_path / "sink-ca.crt"))


def test_a_mode_that_verifies_nothing_needs_no_authority(tmp_path):
    found = deployed(tmp_path, sink("sslmode: require"))[1].sink.connect
    assert (found["sslmode"], "sslrootcert" in found) == ("require", False)


@pytest.mark.parametrize(
    "keys", ["sslmode: verify-full", "sslmode: require, authority: ca.pem", "sslmode: yes-please"]
)
def test_a_mode_that_is_unknown_or_contradicts_the_authority_is_refused(tmp_path, keys):
    (said,) = problems(tmp_path, sink(keys))
    assert "sinks.warehouse.sslmode" in said and "verify-ca" in said


@pytest.mark.parametrize(
    ("text", "says"), [(None, "cannot be read"), ("x", "holds no certificate")]
)
def test_an_authority_that_is_none_is_named(tmp_path, text, says):
    if text:
        (tmp_path / "ca.pem").write_text(text)
    with pytest.raises(OSError, match=f"sinks.warehouse.authority: .*ca.pem {says}.*; put the PEM"):
        deployed(tmp_path, sink("authority: ca.pem"))


def test_a_collector_takes_a_record_over_its_topics_limit_of_today(tmp_path):
    """The topic holds it if its limit was higher once."""
    assert record_size.limit(loaded(tmp_path), "trades") < 8_000_000
    config = deployed(tmp_path)[1]
    assert unfit(record(0, bytes(8_000_000)), config.max_record_bytes, config.format) is None
