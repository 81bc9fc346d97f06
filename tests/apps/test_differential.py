"""A short run of differential.py; scripts/soak sends 100,000 requests."""
import differential
from harness import CALM


def test_raftd_answers_like_etcd(make_cluster):
    run = differential.compare(make_cluster(3, options=CALM, api=True), 4000, seed=1)
    print(run.summary())
    assert run.events > 500 and len(run.errors) >= 13, "the requests no longer cover enough"
    assert set(+run.differences) == set(differential.Difference), "the run has not used every row"
