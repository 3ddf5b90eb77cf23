"""One broker that missed a revocation fails the verification."""

from __future__ import annotations

from dataclasses import astuple, replace

from standfast.servers.grants import Grant
from standfastctl.cluster.model import Security
from standfastctl.cluster.security.grants import grants
from standfastctl.verify.enforced import findings
from tests.unit.verify_base import lab


def test_each_broker_is_judged_by_its_own_cache(tmp_path):
    cluster = replace(lab(), security=Security(tmp_path, revoked=("feed",)))
    every = [Grant(*astuple(one)) for one in grants(cluster)]
    stale = [one for one in every if one.operation != "not all"]
    rules = {"kafka1": every, "kafka2": stale, "kafka3": OSError("refused")}
    assert [len(findings(cluster, name, rules)) for name in rules] == [0, 3, 1]
