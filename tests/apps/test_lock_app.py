"""The command lines and the capabilities of lock-app.service, without systemd. The application runs as nobody."""
import grp
import os
import pathlib
import re
import shlex
import shutil
import signal

import pytest
import shipped
from exec_jobs import Exec, comm
from harness import RAFTCTL, new_network, wait_until
from lan import ip
from shaped import can_make_namespaces

pytestmark = [pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to run a process as another user"),
              pytest.mark.no_sanitizer("LeakSanitizer does not work after a change of the user")]

UNIT = shipped.example("lock-app.service").read_text()
ADDRESS = shipped.example("lock-address.conf").read_text()
GROUP = 7400  # of [admin]


def start(node, script, *options, unit=UNIT):
    def values(key):
        return re.findall(rf"^{key}=(.+)$", unit, re.M)

    assert not values("User") and not values("AmbientCapabilities")
    as_app = shlex.split(values("Environment")[0])[0].removeprefix("AS_APP=")
    as_app = as_app.replace("uid=app", "uid=nobody").replace("gid=app", f"gid={grp.getgrgid(65534).gr_name}")
    own, _, command = values("ExecStart")[-1].replace("$AS_APP", as_app).partition(" -- ")
    capabilities = " ".join(values("CapabilityBoundingSet")).lower().replace("cap_", ",+").replace(" ", "")
    return Exec(node, *command.split()[:-1], "sh", "-c", script, lock="app", env={"AS_APP": as_app},
                options=[*own.split()[3:], "--ttl", "1h", *options],
                prefix=["setpriv", f"--bounding-set=-all{capabilities}", f"--groups={GROUP}"])


def sleeps(job, count=1):
    wait_until(lambda: [comm(each.pid) for each in job.commands()].count("sleep") == count, 30, "the application runs")


def rights(job):
    pid = next(each.pid for each in job.commands() if comm(each.pid) == "sleep")
    assert sorted(os.listdir(f"/proc/{pid}/fd")) == ["0", "1", "2"]
    status = dict(line.split(":", 1) for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines())
    return {word for key in ("Uid", "Gid", "Groups", "CapInh", "CapPrm", "CapAmb") for word in status[key].split()}


def test_the_application_has_no_rights(make_cluster):
    cluster = make_cluster(1, options={"admin.group": str(GROUP)}).formed()
    node = cluster[1]
    node.dir.chmod(0o755)
    put = f"{shutil.copy(RAFTCTL, cluster.dir)} -s {node.sock} put k v"
    check = re.search(r"--check '(.*) curl", UNIT).group(1).replace("$$", "$")
    with start(node, f"{put}; echo $?; exec sleep 1d", "--check", f"{check} {put} 2>&1", "--check-start", "0",
               "--check-failures", "1000") as job:
        sleeps(job)
        assert job.out == "8\n" and rights(job) == {"65534", "0" * 16}
        job.said("permission_denied")
        assert node.ctl("get", "k").error == "not_found"
        job.signal(signal.SIGTERM)
        job.wait()
        assert not job.commands() and node.ctl("holder", "app").code


def test_a_killed_raftctl_takes_the_application_with_it(single):
    with start(single[1], "setsid sleep 1d & exec sleep 1d") as first:
        sleeps(first, 2)
        with start(single[1], "exec sleep 1d") as second:
            first.signal(signal.SIGKILL)
            sleeps(second)
            assert not first.commands()


def test_the_kernel_kills_the_application_without_a_guardian(single):
    with start(single[1], "sleep 1d & exec sleep 1d") as job:
        sleeps(job, 2)
        guardian = job.guardian
        job.signal(signal.SIGSTOP)
        os.kill(guardian, signal.SIGKILL)
        job.gone()


def test_with_a_floating_address(single):
    if not can_make_namespaces():
        pytest.skip("needs a network namespace")
    with new_network():
        ip("link add name eth0 up type veth peer name switch; link set switch up; address add 10.0.0.1/24 dev eth0")
        with start(single[1], "ip address; exec sleep 1d", unit=UNIT + ADDRESS) as job:
            sleeps(job)
            assert "10.0.0.100/24" in job.out and rights(job) == {"65534", "0" * 16}
