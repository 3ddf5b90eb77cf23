"""The deployed relay: it takes records into the cluster, and leaves its machine as it was."""

import json
import shlex
import uuid

import pytest

from standfastctl import connect
from standfastctl.cluster.files.layout import IDENTITIES, SPOOLS, STANDFAST
from standfastctl.cluster.model import RELAY_UNIT
from standfastctl.cluster.system.shell import sh
from standfastctl.demo.fab import fab
from standfastctl.demo.hosts import unit
from standfastctl.demo.wait import LONG, wait_until
from tests.lab.common import inventory_with

APP, LETTERS = "app1", "trades.dead-letter"
POST = """
import http.client, socket, sys
path, url, key = sys.argv[1:]
body = b'{"key": "ACME", "value": {"symbol": "ACME", "price": 1, "quantity": 1}}'
headers = {"Content-Type": "application/json", "Idempotency-Key": key}
relay = http.client.HTTPConnection("localhost")
relay.sock = socket.socket(socket.AF_UNIX)
relay.sock.settimeout(20)
relay.sock.connect(path)
relay.request("POST", url, body, headers)
answer = relay.getresponse()
assert answer.status == 200, answer.read()
print(answer.read().decode())
"""
pytestmark = pytest.mark.lab("deployed", zookeeper="long", on="full")


def post(cluster, topic="trades", key=None, account=()):
    path, url = cluster.producers[APP].endpoint.removeprefix("unix:"), f"/topics/{topic}/records"
    command = shlex.join([*account, "python3", "-Ic", POST, path, url, key or uuid.uuid4().hex])
    return json.loads(connect.run(cluster, APP, command))


def acknowledged(cluster, receipt, topic="trades"):
    def look():
        state = json.loads(connect.run(cluster, APP, f"{STANDFAST} spool {SPOOLS}/{topic} --json"))
        return any(first <= receipt["last"] <= last for first, last in state["acknowledged"])

    wait_until(look, LONG, f"the cluster to acknowledge {receipt}")


def succeeds(inventory, *words):
    done = fab(inventory, *words)
    assert done.code == 0, done.text
    return done.text


@pytest.mark.lab("deployed", zookeeper="lab", on="full")
def test_a_record_goes_through_the_relay_into_the_cluster(cluster):
    acknowledged(cluster, post(cluster))


@pytest.mark.lab("deployed", zookeeper="lab", on="full")
def test_the_machine_keeps_its_firewall_and_settings_and_gets_no_java(cluster):
    find = "find /etc /opt/standfast -maxdepth 2 -path '*standfast*' ! -path '/etc/standfast*'"
    found = connect.run(cluster, APP, sh(find, "! command -v java", "! grep Standfast /etc/hosts"))
    programs = ("/opt/standfast/host", "/opt/standfast/bin")
    assert [path for path in found.split() if not path.startswith(programs)] == [
        "/etc/sysusers.d/standfast.conf",
        "/opt/standfast",
    ]


def test_only_the_relays_group_may_write(cluster):
    nobody = ("runuser", "-u", "nobody")
    assert post(cluster, account=(*nobody, "-g", "standfast-relay", "--"))["first"]
    with pytest.raises(OSError, match="Permission denied"):
        post(cluster, account=(*nobody, "--"))


def test_a_renewal_restarts_the_relay_and_a_retry_across_it_is_a_repeat(cluster):
    def state():
        own = connect.run(cluster, APP, f"sha256sum {IDENTITIES}/relay/identity.pem")
        return {own, unit(cluster, APP, RELAY_UNIT).pid}

    key, before = uuid.uuid4().hex, state()
    first = post(cluster, key=key)
    succeeds(cluster.path, "renew", f"--identity={APP}")
    assert state().isdisjoint(before)
    assert post(cluster, key=key) == first | {"repeated": True}
    acknowledged(cluster, post(cluster))


def test_records_that_wait_are_sent_after_the_removal_of_their_topic(cluster, tmp_path):
    """The relay has the topic and is cut off from the brokers when the topic goes."""
    both = inventory_with(cluster, tmp_path, producers__app1__topics=["trades", LETTERS])
    assert f"{RELAY_UNIT}: restart now" in fab(both, "plan").text
    succeeds(both, "deploy")

    def routes(word):
        each = (f"ip route {word} blackhole {host.address}" for host in cluster.hosts.values())
        connect.run(cluster, APP, sh(*each))

    routes("add")
    try:
        receipt = post(cluster, LETTERS)
        succeeds(cluster.path, "deploy")
    finally:
        routes("delete")
    acknowledged(cluster, receipt, LETTERS)
    allow = f"--allow=surplus:{APP}"
    assert allow in fab(cluster.path, "verify", "-k", "access_rules").text
    succeeds(cluster.path, "deploy", allow)
    succeeds(cluster.path, "verify", "-k", "access_rules")
