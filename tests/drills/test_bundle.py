"""A site without a network: the commands of docs/start/offline.md."""

import re
import shlex

import pytest

from bench.labs import Site
from bench.offline import Offline, make_bundle
from standfastctl.archives.stamp import CACHE
from standfastctl.demo.outside import outside
from tests.unit.wheel_base import ROOT

pytestmark = pytest.mark.lab("none", zookeeper="long")
PAGE = (ROOT / "docs/start/offline.md").read_text()
_, FIRST, UPDATE = re.findall(r"(?ms)^```sh\n(.*?)^```", PAGE)
# No program of Standfast's on the hosts has it.
REQUIREMENTS = re.search(r"(?ms)^idna==.*?[^\\]\n", (ROOT / "requirements.lock").read_text())[0]
REQUIRE = """cd my-cluster; cp ../requirements.txt .
    sed -i 's/^    handler: .*/&\\n    requirements: requirements.txt/' inventory/production.yml
    sed -i '/^import json$/a import idna' app/large_trades.py
"""


@pytest.fixture
def node(tmp_path):
    """The control node of three hosts that have their packages, with the lab's uplink cut."""
    site = Site(8)
    with outside():
        site.lab.down()
        try:
            site.lab.up(bare=["kafka1"])
            node = Offline(site, tmp_path)
            assert "default" in node.routes()
            node.cut_off()
            yield node
        finally:
            site.lab.down()


def test_a_cluster_is_deployed_and_updated_from_bundles_alone(node, figure):
    cluster, plan = node.site.cluster, node.site.lab.plan
    ssh = f"ssh -F {cluster.ssh.config}"

    def adapted(block):
        for number, host in enumerate(cluster.hosts.values(), 11):
            block = block.replace(f"10.0.0.{number}", host.address)
        block = block.replace(" --hosts ", f" --ssh-config {cluster.ssh.config} --hosts ")
        block = block.replace("standfastctl plan", "standfastctl plan || test $? = 2")
        return re.sub(r"(?m)^standfastctl (deploy|roll)$", r"\g<0> --yes", block)

    def bundle(*options):
        made = make_bundle(node.home, f"--python={python}", *options)
        made.replace(node.home / "standfast-1.run")

    version = "python3 -c 'import sys; print(*sys.version_info[:2], sep=\".\")'"
    node.run(f"{ssh} kafka1 {shlex.quote(version)}")
    python = node.said.strip()
    assert node.routes() == [str(plan.network)]
    beyond = f"timeout 5 bash -c ': < /dev/tcp/{plan.uplink_addresses[0]}/53'"
    for command in (beyond, *(f'{ssh} {host} "{beyond}"' for host in cluster.hosts)):
        with pytest.raises(OSError, match="Network is unreachable"):
            node.run(command)
    bundle()
    assert [path.name for path in node.home.iterdir()] == ["standfast-1.run"]
    figure("from a bundle to a verified cluster, with preflight", node.run(adapted(FIRST)))

    (node.home / "requirements.txt").write_text(REQUIREMENTS)
    node.run(f"{REQUIRE}grep -q 'import idna' app/large_trades.py")
    with pytest.raises(OSError, match=r"--requirements=requirements\.txt`"):
        node.run("cd my-cluster; standfastctl deploy --yes")
    node.run(f"cd my-cluster/build; rm -r cache; ln -s {CACHE} cache")  # spares the downloads
    bundle(f"--inventory={node.home}/my-cluster/inventory/production.yml")
    node.run(f"rm -r my-cluster/build; sh standfast-1.run; cd my-cluster\n{adapted(UPDATE)}")
    node.run("cd my-cluster; standfastctl verify; standfastctl plan")
    node.run(f"{ssh} kafka2 'ls -d /opt/standfast/scripts/*/lib/idna'")
