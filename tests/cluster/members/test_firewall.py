"""Two rounds of firewall_rounds.py; scripts/soak runs more."""
import pytest
from firewall_rounds import Fault, run_rounds, why_unavailable
from harness import SEED


@pytest.mark.smoke
@pytest.mark.no_sanitizer("its clients poll all the time, which would slow down the other tests")
def test_a_living_leader_behind_a_firewall(make_cluster):
    if reason := why_unavailable():
        pytest.skip(reason)
    faults = [Fault(True, "to and from", "reset"), Fault(True, "to", "ICMP")]
    run = run_rounds(make_cluster(3), len(faults), seed=SEED, faults=faults)
    assert list(run.landed) == faults
