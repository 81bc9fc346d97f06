"""A few rounds of exec_rounds.py; scripts/soak runs more."""
import exec_rounds
import pytest


@pytest.mark.smoke
@pytest.mark.timed
def test_exec_rounds(make_cluster):
    run = exec_rounds.run_rounds(make_cluster(3), 8, seed=1, say=print)
    print(run.summary())
    assert len(run.witness.runs) > 8
