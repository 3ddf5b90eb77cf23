"""Random faults, among them an older disk and a clock that jumps, seeded by the commit's code.

SEED chooses another seed. docs/internals/drills.md says what the judge checks.
"""

import pytest

from drills.__main__ import RATE, names
from drills.judge.ladder import SLOW
from drills.run import Run
from drills.schedule import schedule
from tests.progress import seed

FAULTS = {"zookeeper": 40, "kraft": 8}
pytestmark = pytest.mark.lab("deployed", zookeeper="long", kraft="release", spoils=True)


@pytest.mark.timeout(2 * 3600)
def test_no_acknowledged_record_is_lost(cluster):
    number, count = seed(), FAULTS[cluster.metadata]
    command = f".venv/bin/python -m drills --seed {number} --faults {count}"
    print(command)
    code = Run(cluster, number, RATE, command).go(schedule(number, names(cluster), count))
    assert code in (0, SLOW), f"the verdict is bad; to repeat it: {command}"
