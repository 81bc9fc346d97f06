"""A few rounds of change_kills.py; scripts/soak runs more."""
import change_kills
import pytest
from harness import SEED


@pytest.mark.smoke
@pytest.mark.slow
def test_change_kills(make_cluster):
    run = change_kills.run_change_kills(8, SEED, make_cluster(3), print)
    print(run.summary())
    assert sum(run.outcomes.values()) == 8
