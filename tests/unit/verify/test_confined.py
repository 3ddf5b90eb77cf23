"""The check of the units' exposure, on the oldest systemd that is accepted."""

import runpy
from types import SimpleNamespace

import pytest

from standfastctl import connect
from standfastctl.verify import machines
from tests.unit import verify_base

TABLE = """UNIT                 EXPOSURE PREDICATE HAPPY
cron.service             10.0 DANGEROUS 😨
kafka.service             1.1 OK        :-)
"""


def test_it_needs_no_option_of_systemd_250(monkeypatch):
    def systemd_249(cluster, machine, command):
        if "--json" in command:
            raise OSError("systemd-analyze: unrecognized option '--json=short'")
        return TABLE

    def check(unit):
        looks = SimpleNamespace(sets=lambda _: [SimpleNamespace(unit=unit)])
        checks["test_no_service_can_do_more_than_it_needs"](looks, "kafka1")

    checks = runpy.run_path(str(connect.ROOT / "tests/verify/test_services.py"))
    monkeypatch.setattr(connect, "cluster", verify_base.lab)
    monkeypatch.setattr(machines, "run", systemd_249)
    check("kafka.service")
    for unit, found in (("cron.service", "10.0"), ("other.service", "not rated")):
        with pytest.raises(pytest.fail.Exception, match=found):
            check(unit)
