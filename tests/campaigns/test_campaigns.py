"""Runs each campaign in the size of the soak, which still covers its kinds of faults. A campaign's --help says how to
run it for longer. Those with the marker `timed` need the whole machine, and the others mostly wait."""
import signal
import subprocess
import sys

import pytest
from harness import ROOT, SEED

SEEDED = f"--seed {SEED}"

WAITING = {
    **{f"slow-elections-{what}ms{ms}": f"slow_elections.py --{what}-ms {ms} --rounds 2"
       for what, ms in (("sync", 10), ("sync", 100), ("sync", 800), ("sync", 2000), ("delay", 250))},
    # The cases take up to about 40 regions in turn.
    **{f"bit-flips{killed}-{nodes}": f"bit_flips.py --nodes {nodes} {SEEDED} {option} --rounds 50"
       for nodes in (1, 3) for killed, option in (("", ""), ("-killed", "--killed"))},
    "kill-sweep": f"kill_sweep.py --percent 10 {SEEDED}",
    "error-sweep": f"error_sweep.py --percent 10 {SEEDED}",
    **{f"differential-{protocol}": f"differential.py --protocol {protocol} {SEEDED} --requests 5000"
       for protocol in ("json", "grpc")},
    # These three draw the kind of each round, so they need several rounds for each kind.
    **{f"power-cuts-{name}": f"power_cuts.py {options} {SEEDED} --rounds 25"
       for name, options in (("1", "--nodes 1"), ("3", "--nodes 3"), ("small", "--nodes 1 --small"))},
    "spares": "spare_rounds.py --rounds 2",
    "change-kills": f"change_kills.py {SEEDED} --rounds 40",
    "exec-rounds": f"exec_rounds.py {SEEDED} --rounds 50",
    "lock-rounds": f"lock_rounds.py {SEEDED} --rounds 20",  # it takes its 20 events in turn
    "once-rounds": f"once_rounds.py {SEEDED} --periods 100",
    **{f"hand-overs-{mode}": f"hand_overs.py --mode {mode} --rounds 12"
       for mode in ("step-down", "transfer", "rolling")},
    # One of the three faults of a holder follows each 22 rounds.
    "firewall-rounds": f"firewall_rounds.py {SEEDED} --rounds 66",
    "haproxy-rounds": "haproxy_rounds.py --step-downs 3 --kills 3",
    "page-rounds": "page_rounds.py --rounds 2 --seconds 10",
    "lavinmq-rounds": f"lavinmq_rounds.py {SEEDED} --stops 20 --rounds 1",
    "slow-links": "slow_links.py --seconds 10",
    "slow-links-away": "slow_links.py --away 80 --mbit 20",
    # Each event of its three tables happens once.
    "service-rounds": f"service_rounds.py {SEEDED} --rounds 13 --standby-rounds 8 --silent-rounds 5",
    "service-rounds-provider": f"service_rounds.py --provider {SEEDED} --rounds 13",
}
TIMED = {
    "attack": f"attack.py {SEEDED} --runs 30",
    "attack-removed-rules": f"attack.py --removed-rules {SEEDED}",
    # In less than 10 minutes, memory and disk do not level off early enough.
    "attack-long": f"attack.py {SEEDED} --minutes 10",
    "service-rounds-without-filter": f"service_rounds.py --without-filter --silent-rounds 6 {SEEDED}",
    "calm-holder": f"calm_holder.py {SEEDED} --minutes 2",
    "etcd-programs": "etcd_programs.py --rounds 1",
    "check-perf": "check_perf.py",
    # The log and the changes for watches have to reach their limits in the first half.
    "endless": "endless.py --writes 1000000",
    # A leader keeps more entries for an absent node than --keep says.
    "far-behind": "far_behind.py --entries 300000",
    "small-host": "small_host.py --values 1024",
}


def test_each_campaign_is_listed():
    programs = {path.name for path in ROOT.glob("tests/campaigns/*.py") if f"usage: {path.name}" in path.read_text()}
    assert programs - {"service_web.py"} <= {command.split()[0] for command in (WAITING | TIMED).values()}


@pytest.mark.soak
@pytest.mark.time_limit(3600)
@pytest.mark.parametrize("command", [pytest.param(command, id=name, marks=[pytest.mark.timed] * (name in TIMED))
                                     for name, command in (WAITING | TIMED).items()])
def test_campaign(command):
    with subprocess.Popen([sys.executable, *f"tests/campaigns/{command}".split()], cwd=ROOT,
                          stdin=subprocess.DEVNULL) as campaign:
        try:
            status = campaign.wait()
        finally:
            campaign.send_signal(signal.SIGINT)  # it then removes its clusters, mounts and control groups
    if status == 77:
        pytest.skip("this system or user cannot run it")
    assert status == 0, f"to repeat: tests/campaigns/{command}"
