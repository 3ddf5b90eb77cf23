"""Certificates are made anew under a stream, and on the day after all of them have ended."""

from __future__ import annotations

import time
from datetime import timedelta

import pytest

from standfastctl import connect
from standfastctl.cluster.model import Cluster
from standfastctl.cluster.settings.values import FEED
from standfastctl.connect import authority
from standfastctl.drills import hosts
from standfastctl.drills.fab import fab
from standfastctl.drills.hosts import Unit, unit
from standfastctl.drills.seen import Seen
from standfastctl.drills.wait import LONG, wait_until
from standfastctl.tasks.identity import handout, look, renew, restart
from tests.drills.test_roll import LITTLE, PAUSE, flowing, servers, went_well
from tests.lab.conftest import Figure

# Seconds that certificates are good for, to see what comes after. They must outlast `renew` itself.
LIFE = {"zookeeper": 150.0, "kraft": 400.0}
BACK = 180.0  # target in seconds

pytestmark = [pytest.mark.drill, pytest.mark.usefixtures("deployed")]


def only_kraft_restarted(cluster: Cluster, before: dict[str, dict[str, Unit]]) -> None:
    """Every server has restarted on KRaft, and none with ZooKeeper."""
    now = servers(cluster)
    same = {now[host][name] == unit for host, of in before.items() for name, unit in of.items()}
    assert same == {cluster.metadata == "zookeeper"}


def test_all_certificates_are_renewed_under_a_stream(cluster: Cluster, figure: Figure) -> None:
    before = servers(cluster)
    with flowing(cluster, "renew", LITTLE) as stream:
        with stream.fault("standfastctl renew"):
            went_well(fab(cluster.path, "renew"))
        figure(
            "standfastctl renew: acknowledgements paused",
            stream.faults[-1].acknowledged.worst,
            PAUSE,
        )
    only_kraft_restarted(cluster, before)
    went_well(fab(cluster.path, "certs"))  # the consumers show theirs as well


def test_other_authorities_take_over_under_a_stream(cluster: Cluster, figure: Figure) -> None:
    """At the end a broker and a voter start anew. They believe the new authority alone, so all who
    call them prove that they show its certificates as clients too.
    """
    before, first = servers(cluster), next(iter(cluster.hosts))
    old = authority.of(cluster).certificates
    for words in (["authority"], ["authority", "--retire"]):
        # The feed starts again between the steps with its new folder, as every application does.
        with flowing(cluster, "authority", LITTLE, identity=handout.write(cluster, FEED)) as stream:
            with stream.fault(what := " ".join(["fab", *words])):
                went_well(fab(cluster.path, *words))
            # `--retire` also replaces the operator's certificate, which a client reads only once.
            stream.seen = Seen(cluster, stream.folder / "clients.log")
            figure(f"{what}: acknowledgements paused", stream.faults[-1].acknowledged.worst, PAUSE)
    only_kraft_restarted(cluster, before)
    assert not {*old.values()} & {*authority.of(cluster).certificates.values()}
    with flowing(cluster, "authority", LITTLE):
        went_well(fab(cluster.path, "reboot", first))
    went_well(fab(cluster.path, "certs"))


def test_one_command_helps_on_the_day_after_all_certificates_have_ended(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, figure: Figure
) -> None:
    """A broker died meanwhile, and cannot come back by itself."""
    dead = next(iter(cluster.hosts))
    with flowing(cluster, "ended", LITTLE) as stream:
        try:
            with monkeypatch.context() as patch:
                patch.setattr(authority, "LIFE", timedelta(seconds=LIFE[cluster.metadata]))
                patch.setattr(connect, "begin", lambda _: cluster)
                # On KRaft all restart at once: one at a time they would outlast LIFE.
                patch.setattr(restart, "_lacking", lambda _, asked, *__: list(asked))
                assert renew.main("all") == 0
            held, _ = look.everything(cluster, processes=False)
            last = max(one.until for one in held if one.until and one.machine in cluster.nodes)
            time.sleep(max(0.0, last.timestamp() + 1 - time.time()))
            hosts.signal(cluster, dead, "kafka.service")
            wait_until(
                lambda: unit(cluster, dead, "kafka.service").restarts > 0, LONG, "it to fail"
            )
            status = fab(cluster.path, "status")
            assert "standfastctl renew" in status.text, status.text
            assert fab(cluster.path, "certs").code == 1
        finally:
            began = time.monotonic()
            done = fab(cluster.path, "renew")
        went_well(done)
        stream.whole(elect=True)
        figure("from ended certificates to a whole cluster", time.monotonic() - began, BACK)
        assert fab(cluster.path, "certs").code in (0, 2)  # consumers may show the ones before
