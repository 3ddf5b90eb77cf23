"""Random faults, among them an older disk and a clock that jumps, seeded by the commit's code.

SEED chooses another seed. docs/internals/drills.md says what the judge checks.
"""

import pytest

from drills.__main__ import RATE, names
from drills.judge.ladder import SLOW
from drills.run import Run
from drills.schedule import schedule
from tests.progress import seed

FAULTS = 8
pytestmark = pytest.mark.lab("deployed", kraft="release", spoils=True)


@pytest.mark.timeout(2 * 3600)
def test_no_acknowledged_record_is_lost(cluster):
    number = seed()
    command = f".venv/bin/python -m drills --seed {number} --faults {FAULTS}"
    print(command)
    code = Run(cluster, number, RATE, command).go(schedule(number, names(cluster), FAULTS))
    assert code in (0, SLOW), f"the verdict is bad; to repeat it: {command}"
