"""Short runs of differential.py; scripts/soak sends more requests."""
import pytest

import differential
from harness import CALM, SEED


@pytest.mark.parametrize("protocol, requests", [("json", 4000), ("grpc", 1600)])
def test_raftd_answers_like_etcd(make_cluster, protocol, requests):
    run = differential.compare(make_cluster(3, options=CALM, api=True), protocol, requests, seed=SEED)
    print(run.summary())
    assert run.events > 500 and len(run.errors) >= 13, "the requests no longer cover enough"
    unused = set(differential.Difference) - set(+run.differences) - differential.RARE
    assert unused == (set() if run.is_json else differential.ONLY_IN_JSON), "the run has not used every row"
