"""A few rounds of service_rounds.py and calm_holder.py (scripts/soak runs many), and that each check can fail."""
import subprocess
import time

import pytest

from calm_holder import Calm
from harness import SEED
from lan import ip
from service_clients import Health
from service_hosts import ADDRESS, FLOATING, cut_off_and_killed
from service_rounds import BROKEN, EVENTS, RESTART, Rounds, StandbyRounds, why_unavailable


@pytest.mark.timed
def test_clients_follow_the_holder(make_cluster):
    if reason := why_unavailable():
        pytest.skip(reason)
    names = [name for name, event in EVENTS.items() if event.command] + ["the program is killed", "the host is cut off"]
    with Rounds(make_cluster(3), seed=SEED) as rounds:
        print(rounds.run(names).summary())

        other = rounds.machines[rounds.settle()[0].host % 3 + 1].host
        subprocess.run(rounds.copies.command(other.number, "true"), check=True)
        with pytest.raises(AssertionError, match="two copies"):
            rounds.settle()
        rounds.copies.found.clear()

        address = f"{ADDRESS}/24 dev {other.interface}"
        ip(f"address add {address}; address del {address}", other.inside)
        with pytest.raises(AssertionError, match="the address is on two hosts"):
            rounds.until(lambda: None, "a violation")


@pytest.mark.timed
def test_clients_follow_on_a_switch_that_answers(make_cluster):
    if reason := why_unavailable():
        pytest.skip(reason)
    rounds = StandbyRounds(make_cluster(3), seed=SEED)
    rounds.switch_answers = True
    with rounds:
        print(rounds.run([f"{RESTART} | healthy"]).summary())


@pytest.mark.timed
def test_clients_pass_a_broken_standby(make_cluster):
    if reason := why_unavailable():
        pytest.skip(reason)
    with StandbyRounds(make_cluster(3), seed=SEED) as rounds:
        print(rounds.run([f"{RESTART} | {BROKEN}"]).summary())

        with pytest.raises(AssertionError, match="the broken standby n. got an address"):
            with rounds.standbys(BROKEN, *rounds.settle()):
                broken = rounds.machines[rounds.line()[-1]].host
                ip(f"address add {FLOATING['IPv6']}/64 dev {broken.interface} nodad", broken.inside)
                with pytest.raises(AssertionError, match=f"the address is on two hosts: {FLOATING['IPv6']}"):
                    rounds.until(lambda: None, "a violation")


@pytest.mark.timed
def test_a_silent_holder_is_reported_and_does_not_answer(make_cluster):
    if reason := why_unavailable():
        pytest.skip(reason)
    with Calm(make_cluster(3), seed=SEED, ttl_s=2) as calm:
        with calm.fault("silence"), cut_off_and_killed(calm.machines[calm.holder], None):
            calm.until(lambda: calm.copies.starts()[1:], "another copy starts")
            now = time.monotonic()
            calm.until(lambda: calm.witness.hears_all(now), "its host answers")
        calm.finish()
        assert calm.buckets["+Inf"]
        with pytest.raises(AssertionError, match="stop 1: silence: n. was stopped"):
            calm.summary()

        other = calm.machines[calm.cluster.others(calm.holder)[0]].host
        other.cut()
        ip(f"address add {ADDRESS}/24 dev {other.interface}", other.inside)
        with pytest.raises(AssertionError, match="two hosts answer"):
            calm.until(lambda: None, "a violation")
        other.join()


@pytest.mark.parametrize("member, fence, sent, overlaps", [
    (1, 7, 3.9, False),  # it may have been answered before its successor
    (1, 7, 4.1, True),
    (2, 8, 4.1, False),
    (3, 8, 3.9, True),
    (1, 9, 4.1, False)])
def test_two_members_with_200(member, fence, sent, overlaps):
    health = Health()
    health.note(1, 7, sent=1, arrived=2)
    health.note(2, 8, sent=3, arrived=4)
    health.note(member, fence, sent, arrived=5)
    assert bool(health.violations) == overlaps
