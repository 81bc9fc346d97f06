"""A few rounds of exec_rounds.py; scripts/soak runs more."""
import exec_rounds
import pytest
from harness import SEED


@pytest.mark.smoke
@pytest.mark.timed
def test_exec_rounds(make_cluster):
    run = exec_rounds.run_rounds(make_cluster(3), 8, seed=SEED, say=print)
    print(run.summary())
    assert len(run.witness.runs) > 8
