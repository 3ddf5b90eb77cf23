"""Each refusal of something in docs/start/unsupported.md points there, and its steps work."""

import re

import pytest

from standfastctl import init
from standfastctl.errors import UsageError
from standfastctl.paths import HOME
from tests.unit.inventory_base import loaded, problems

PAGE = (HOME / "docs/start/unsupported.md").read_text()
REFUSED = {
    "several-data-disks": [
        "kafka: {settings: {log.dirs: '/a,/b'}}",
        "kafka: {settings: {log.dir: /a}}",
        "kafka: {log.dirs: /a}",
        "zookeeper: {settings: {dataLogDir: /a}}",
        "hosts: {kafka1: {disks: [/a, /b]}}",
    ],
    "ipv6": [
        "hosts: {kafka1: {address: 'fd00::1'}}",
        "witnesses: {witness1: {address: '2001:db8:0:0:0:0:0:1'}}",
        "kafka: {settings: {listeners: 'SSL://[::]:9092'}}",
        "feed: {settings: {broker.address.family: v6}}",
    ],
    "kerberos-and-oauth": [
        "kafka: {settings: {sasl.enabled.mechanisms: PLAIN}}",
        "kafka: {settings: {listener.name.x.gssapi.sasl.jaas.config: text}}",
        "feed: {settings: {security.protocol: SASL_SSL}}",
        "consumers: {collector: {settings: {sasl.oauthbearer.client.secret: text}}}",
        "security: {kerberos: true}",
        "oauth: {}",
    ],
}


@pytest.mark.parametrize(("part", "over"), [(p, o) for p, some in REFUSED.items() for o in some])
def test_a_refusal_points_to_its_part_of_the_page(tmp_path, part, over):
    (said,) = problems(tmp_path, over)
    assert said.endswith(f"see docs/start/unsupported.md#{part}")


@pytest.mark.parametrize(
    "over",
    [
        "hosts: {kafka1: {address: '10.0.0.11:9092'}}",
        "topics: {oauth: {partitions: 0}}",
        "topics: {oauth: {partitions: 1, colour: red}}",
    ],
)
def test_another_mistake_does_not(tmp_path, over):
    assert ["unsupported" in said for said in problems(tmp_path, over)] == [False]


@pytest.mark.parametrize(
    "setting",
    ["sasl.kerberos.service.name: kafka", "listener.name.ssl.sasl.enabled.mechanisms: GSSAPI"],
)
def test_a_setting_that_stops_only_a_deploy_points_there_too(tmp_path, setting):
    (said,) = loaded(tmp_path, f"kafka: {{settings: {{{setting}}}}}").undeployable.values()
    assert said.endswith("docs/start/unsupported.md#kerberos-and-oauth")


def test_init_points_there_for_an_ipv6_address(tmp_path):
    with pytest.raises(UsageError, match=r"docs/start/unsupported\.md#ipv6"):
        init.main(tmp_path, "fd00::1,fd00::2,fd00::3", "", "", "")


def test_the_pages_applications_load(tmp_path):
    (entries,) = re.findall(r"(?ms)^```yaml\n(.*?)^```", PAGE)
    assert loaded(tmp_path, entries).applications.keys() == {"billing", "reports"}


def test_another_clusters_address_points_to_the_adoption(tmp_path):
    (said,) = problems(tmp_path, "kafka: {settings: {zookeeper.connect: 'old:2181'}}")
    assert said.endswith("docs/start/adopting.md")
