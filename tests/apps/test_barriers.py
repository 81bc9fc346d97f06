"""The scripts of the barriers, with a real raftd and stand-ins for their tools. tests/vm has the real disks."""
import os
import shutil
import signal
import socket
import subprocess

import pytest
import shipped
from exec_jobs import Exec
from harness import RAFTCTL, wait_until
from lock_jobs import holding

HOST = socket.gethostname()
RESERVE, DRBD = shipped.share("reserve"), shipped.share("drbd")
POWER = shipped.example("power.sh")

# A disk with one reservation, in the file `reservation`: its host and its key.
SG_PERSIST = r"""[ ! -e plain ] || { echo 'PR in (Read reservation): command not supported'; exit 9; }
read -r owner key <reservation
for word; do case $word in --param-sark=*) other=${word#*=} ;; --param-rk=*) own=${word#*=} ;; esac; done
case $* in
*--read-reservation*)
    if [ -n "$key" ]; then echo "    Key=$key"; else echo 'there is NO reservation held'; fi ;;
*--preempt-abort*) exit 5 ;;
*--register-ignore*) [ "$owner" != $ME ] || echo $ME $other >reservation ;;
*--preempt*)
    [ ! -e overtaken ] || { mv overtaken reservation; exit 24; }
    [ $other = $key ] && echo $ME $own >reservation ;;
*--reserve*) [ "${owner:-$ME}" = $ME ] && echo $ME $own >reservation ;;
esac"""
# Linux reads the cache type of the disk when it is told to. The disk describes itself only to the host that has it.
SG_MODES = r"""read -r owner key <reservation
[ $owner = $ME ] || exit 24
[ ! -s class/block/sda/device/rescan ] || [ -e overridden ] || echo write back >class/block/sda/queue/write_cache
printf '08\n12\n%s\n00\n' ${CACHE:-14}"""
LSBLK = """case $* in *TYPE*) echo ${KIND:-disk} ;; *--nodeps*) echo sda ;; *) echo sda sda1 $ABOVE ;; esac"""
DRBDADM = """[ ! -e misspelt ] || exit 10
case $1 in
--version) [ -z "$VERSION" ] || echo DRBD_KERNEL_VERSION=$VERSION ;;
dump) cat resource ;;
--dry-run) cat resource common ;;
dstate) if [ -e race ]; then mv race running; echo UpToDate/UpToDate; sh running || true; else cat dstate; fi ;;
cstate) [ -e connected ] || echo StandAlone ;;
connect) echo >connected ;;
role) cat role ;;
primary) echo Primary/Unknown >role ;;
secondary) echo Secondary/Unknown >role ;;
esac"""
RESOURCE = '  protocol C;\n  fencing resource-and-stonith;\n  fence-peer "/usr/share/raftd/drbd alone";\n'
HOSTS = f"    on {HOST} {{\n    }}\n    on other {{\n    }}\n"


class Bench:
    """A directory that is the PATH of the scripts, their working directory, and their runtime directory."""

    def __init__(self, directory):
        self.dir, self.groups = directory, []
        self.env = {"PATH": str(directory), "RUNTIME_DIRECTORY": str(directory), "RAFTD_LOCK": "db", "ME": "me"}
        for name in ("sh", "cat", "grep", "mv", "perl", "sed", "sleep", "uname"):
            (directory / name).symlink_to(shutil.which(name))
        (directory / "raftctl").symlink_to(RAFTCTL)

    def tool(self, name, script):
        self.write(name, f"#!/bin/sh\n{script}\n").chmod(0o755)

    def write(self, name, text):
        (self.dir / "draft").write_text(text)
        return (self.dir / "draft").rename(self.dir / name)

    def read(self, name):
        return (self.dir / name).read_text().strip()

    def run(self, *words, **env):
        """The exit status, and all output. A process that is left keeps running until the end of the test."""
        with (self.dir / "output").open("w") as output:
            process = subprocess.Popen(words, env={**self.env, **env}, cwd=self.dir, stdout=output, stderr=output,
                                       start_new_session=True)
        self.groups.append(process)
        ended = os.waitid(os.P_PID, process.pid, os.WEXITED | os.WNOWAIT)  # so the id of its group stays valid
        return ended.si_status, self.read("output")

    def fails(self, why, *words, **env):
        status, output = self.run(*words, **env)
        assert status == 1 and why in output, output


@pytest.fixture
def bench(tmp_path):
    bench = Bench(tmp_path)
    yield bench
    for process in bench.groups:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()


@pytest.fixture
def node(single, bench):
    """The scripts run under the lock db."""
    with Exec(single[1], "sleep", "1d", options=("--ttl", "1h"), lock="db") as job:
        holding(job)
        bench.env.update(RAFTCTL_SOCKET=str(single[1].sock), RAFTD_FENCE=str(single[1].ok("holder", "db")["fence"]))
        yield single[1]


def value(node, key):
    return {kv["key"]: kv["value"] for kv in node.ok("list", key)["kvs"]}.get(key)


def lose_the_lock(node):
    node.ok("remove-lease", "--force", node.ok("holder", "db")["lease"])


# ---- raftd-reserve@ ----

@pytest.fixture
def disk(bench):
    for name, script in {"sg_persist": SG_PERSIST, "sg_turs": "", "sg_modes": SG_MODES, "lsblk": LSBLK,
                         "blockdev": "echo $1 $(cat reservation) >forgotten"}.items():
        bench.tool(name, script)
    for name in ("sda/device", "sda/queue", "sda1", "dm-0/queue"):
        (bench.dir / "class/block" / name).mkdir(parents=True)
    for name in ("sda", "dm-0"):
        bench.write(f"class/block/{name}/queue/write_cache", "write through\n")
    bench.env.update(RAFTD_FENCE="20", SYSFS_PATH=str(bench.dir))
    return bench


@pytest.mark.parametrize("before", ["", "other 0x13", "me 0x5", "me 0x14"])
def test_the_holder_takes_the_reservation(disk, before):
    disk.write("reservation", before + "\n")
    assert disk.run(RESERVE, "/dev/sda") == (0, "/dev/sda is reserved for this host, with the fence 20")
    assert disk.read("reservation") == "me 0x14"


@pytest.mark.parametrize("before, why", [("other 0x15", "above this holder's fence 20"),
                                         ("other 0xffffffffffffffff", "--clear"), ("other 0x14", "another host has")])
def test_a_late_start_leaves_the_reservation(disk, before, why):
    disk.write("reservation", before + "\n")
    disk.fails(why, RESERVE, "/dev/sda")
    assert disk.read("reservation") == before


def test_a_start_that_is_overtaken_fails(disk):
    disk.write("reservation", "first 0x13\n")
    disk.write("overtaken", "third 0x15\n")
    disk.fails("another host has", RESERVE, "/dev/sda")
    assert disk.read("reservation") == "third 0x15"


def test_a_host_that_has_booted_beside_the_reservation_sends_flushes(disk):
    disk.write("reservation", "other 0x13\n")
    assert disk.run(RESERVE, "/dev/sda")[0] == 0
    assert disk.read("class/block/sda/queue/write_cache") == "write back"
    assert disk.read("forgotten") == "--flushbufs me 0x14"


def test_a_cache_that_gets_no_flushes_is_refused(disk):
    disk.write("reservation", "other 0x13\n")
    disk.write("overridden", "")
    disk.fails("/dev/sda has a write cache, but Linux sends it no flushes", RESERVE, "/dev/sda")
    assert disk.run(RESERVE, "/dev/sda", CACHE="10", ABOVE="dm-0")[0] == 0
    (disk.dir / "overridden").unlink()
    disk.fails("dm-0 is on /dev/sda, and sends no flushes", RESERVE, "/dev/sda", ABOVE="dm-0")


def test_a_disk_that_cannot_be_reserved_is_named(disk):
    disk.write("plain", "")
    disk.fails("/dev/sda has no persistent reservations", RESERVE, "/dev/sda")
    disk.fails("has the type 'mpath'", RESERVE, "/dev/sda", KIND="mpath")
    disk.fails("only under a lock", RESERVE, "/dev/sda", RAFTD_FENCE="")
    (disk.dir / "sg_persist").unlink()
    disk.fails("Install sg3-utils", RESERVE, "/dev/sda")


# ---- raftd-drbd@ ----

@pytest.fixture
def mirror(bench, node):
    bench.tool("drbdadm", DRBDADM)
    bench.tool("logger", "")
    for name, text in {"resource": RESOURCE, "common": HOSTS, "dstate": "UpToDate/DUnknown\n",
                       "role": "Secondary/Unknown\n"}.items():
        bench.write(name, text)
    bench.env["DRBD_RESOURCE"] = "r0"
    return bench


def test_an_outdated_copy_is_not_promoted(mirror, node):
    node.ok("put", "raftd-drbd/r0", "other")
    for verb in ("ready", "start"):
        mirror.fails("only other has the current data of r0", DRBD, verb, "r0")
    node.ok("put", "raftd-drbd/r0", HOST)
    assert mirror.run(DRBD, "ready", "r0") == (0, "")
    mirror.fails("raftctl: get: ", DRBD, "start", "r0", RAFTCTL_SOCKET=str(mirror.dir / "absent"))
    mirror.write("dstate", "Inconsistent/UpToDate\n")
    mirror.fails("this copy of r0 is Inconsistent", DRBD, "start", "r0")
    assert mirror.read("role") == "Secondary/Unknown"


@pytest.mark.parametrize("old, new, why", [("C", "A", "protocol C"), ("-and-stonith", "-only", "resource-and-stonith"),
                                           ("drbd alone", "crm-fence-peer.sh", "needs the handler")])
def test_an_unsafe_resource_is_refused(mirror, old, new, why):
    mirror.write("resource", RESOURCE.replace(old, new))
    mirror.fails(why, DRBD, "start", "r0")


@pytest.mark.parametrize("line, why", [("protocol A;", "protocol C"), ("allow-two-primaries yes;", "an old holder")])
def test_an_unsafe_common_section_is_refused(mirror, line, why):
    mirror.write("common", f"        {line}\n")
    mirror.fails(why, DRBD, "ready", "r0")


def test_drbd_9_is_refused_by_name_and_demoted(mirror):
    for verb in ("ready", "start"):
        mirror.fails("this host has DRBD 9.2.8, and this barrier works only with", DRBD, verb, "r0", VERSION="9.2.8")
    mirror.write("role", "Primary\n")
    assert mirror.run(DRBD, "stop", "r0", VERSION="9.2.8")[0] == 0 and mirror.read("role") == "Secondary/Unknown"


def test_a_stop_fails_if_the_file_of_a_primary_is_broken(mirror):
    mirror.write("misspelt", "")
    mirror.tool("drbdsetup", "echo r0 role:$ROLE; echo '  peer role:Primary'")
    mirror.fails("r0 is still the primary", DRBD, "stop", "r0", ROLE="Primary")
    assert mirror.run(DRBD, "stop", "r0", ROLE="Secondary") == (0, "")


@pytest.mark.parametrize("state, current", [
    ("UpToDate/Diskless", HOST), ("UpToDate/Inconsistent", HOST), ("UpToDate/Outdated", HOST),
    ("Diskless/UpToDate", "other"), ("Inconsistent/UpToDate", "other"), ("UpToDate/UpToDate\nUpToDate/Failed", HOST),
    ("UpToDate/Diskless\nDiskless/UpToDate", f"the pair of {HOST} and other")])
def test_each_state_with_one_current_copy_is_recorded(mirror, node, state, current):
    mirror.write("dstate", "UpToDate/UpToDate\n")
    assert mirror.run(DRBD, "start", "r0") == (0, "") and value(node, "raftd-drbd/r0") is None
    mirror.write("dstate", state + "\n")
    wait_until(lambda: value(node, "raftd-drbd/r0") == current, 15, "the key names the current copy")
    mirror.write("dstate", "UpToDate/UpToDate\n")
    wait_until(lambda: value(node, "raftd-drbd/r0") is None, 15, "the key is deleted")


def test_a_peer_without_a_name_is_recorded(mirror, node):
    mirror.write("common", "    floating ipv4 10.0.0.1:7789 {\n")
    assert mirror.run(DRBD, "start", "r0")[0] == 0
    mirror.write("dstate", "Diskless/UpToDate\n")
    wait_until(lambda: value(node, "raftd-drbd/r0") == f"the peer of {HOST}", 15, "the key names the peer")
    mirror.write("dstate", "Consistent/DUnknown\n")
    mirror.fails(f"only the peer of {HOST} has", DRBD, "ready", "r0")
    node.ok("put", "raftd-drbd/r0", "the peer of other")
    assert mirror.run(DRBD, "ready", "r0") == (0, "")


def test_a_start_beside_a_failed_disk_is_recorded_before_the_first_write(mirror, node):
    mirror.write("dstate", "UpToDate/Diskless\n")
    assert mirror.run(DRBD, "start", "r0")[0] == 0 and value(node, "raftd-drbd/r0") == HOST
    lose_the_lock(node)
    node.ok("del", "raftd-drbd/r0")
    mirror.fails("raftd has not recorded which copy of r0 is current", DRBD, "start", "r0")


def test_a_copy_that_was_away_needs_its_peer_or_the_key(mirror, node):
    """Its disk has failed, and the holder has died before it could record that."""
    mirror.write("dstate", "Consistent/DUnknown\n")
    mirror.fails(f"waits for its peer. To use it anyway, run: raftctl put raftd-drbd/r0 {HOST}", DRBD, "start", "r0")
    node.ok("put", "raftd-drbd/r0", HOST)
    assert mirror.run(DRBD, "ready", "r0") == (0, "")


@pytest.mark.parametrize("volumes", ["UpToDate/UpToDate\nDiskless/UpToDate", "Diskless/DUnknown\nConsistent/DUnknown"])
def test_each_volume_has_to_be_current(mirror, volumes):
    mirror.write("dstate", volumes + "\n")
    mirror.fails("this copy of r0 is Diskless", DRBD, "ready", "r0")


def test_a_copy_without_a_link_is_ready_only_for_a_fail_over(mirror):
    assert mirror.run(DRBD, "ready", "r0") == (0, "")
    mirror.fails("has no link to its peer", DRBD, "ready", "r0", RAFTD_PLANNED_MOVE="1")
    mirror.write("dstate", "UpToDate/Diskless\n")
    assert mirror.run(DRBD, "ready", "r0", RAFTD_PLANNED_MOVE="1") == (0, "")


def test_only_the_holder_goes_on_alone(mirror, node):
    assert mirror.run(DRBD, "alone")[0] == 1
    mirror.write("dstate", "UpToDate/UpToDate\n")
    assert mirror.run(DRBD, "start", "r0")[0] == 0 and mirror.read("role") == "Primary/Unknown"
    mirror.write("dstate", "UpToDate/DUnknown\n")
    assert mirror.run(DRBD, "alone")[0] == 4 and value(node, "raftd-drbd/r0") == HOST
    lose_the_lock(node)
    node.ok("del", "raftd-drbd/r0")
    assert mirror.run(DRBD, "alone")[0] == 1 and value(node, "raftd-drbd/r0") is None
    assert mirror.run(DRBD, "stop", "r0")[0] == 0 and mirror.read("role") == "Secondary/Unknown"


def await_two_rounds(mirror):
    """Returns when the holder has looked at the key twice."""
    (mirror.dir / "raftctl").unlink()
    mirror.tool("raftctl", f'echo >>asked; exec {RAFTCTL} "$@"')
    wait_until(lambda: (mirror.dir / "asked").exists() and (mirror.dir / "asked").stat().st_size > 1, 30, "two rounds")


@pytest.mark.parametrize("state", ["UpToDate/UpToDate", "UpToDate/DUnknown"])
def test_the_record_of_another_pair_stays(mirror, node, state):
    """Two pairs of hosts have given their resources the same name."""
    mirror.write("dstate", "UpToDate/UpToDate\n")
    assert mirror.run(DRBD, "start", "r0")[0] == 0
    node.ok("put", "raftd-drbd/r0", "stranger")
    mirror.write("dstate", state + "\n")
    await_two_rounds(mirror)
    assert "another resource has the name r0" in mirror.read("output")
    assert mirror.run(DRBD, "alone")[0] == 1 and value(node, "raftd-drbd/r0") == "stranger"


@pytest.mark.parametrize("second, recorded, status", [("Diskless", None, 1), ("Diskless", "other", 1),
                                                      ("Consistent", "other", 1), ("UpToDate", "other", 4)])
def test_a_holder_goes_on_alone_only_with_all_volumes(mirror, node, second, recorded, status):
    """The link breaks before the holder has looked at its disks again."""
    mirror.write("claim", f"db\n{mirror.env['RAFTD_FENCE']}\nother\n")
    if recorded:
        node.ok("put", "raftd-drbd/r0", recorded)
    mirror.write("dstate", f"UpToDate/DUnknown\n{second}/DUnknown\n")
    assert mirror.run(DRBD, "alone")[0] == status
    assert value(node, "raftd-drbd/r0") == (HOST if status == 4 else recorded)


def test_a_holder_goes_on_alone_if_it_records_that_twice_at_once(mirror, node):
    mirror.write("claim", f"db\n{mirror.env['RAFTD_FENCE']}\nother\n")
    mirror.write("race", f"raftctl put raftd-drbd/r0 {HOST} >/dev/null")
    assert mirror.run(DRBD, "alone")[0] == 4 and node.ok("get", "raftd-drbd/r0")["version"] == 2


def test_an_old_holder_does_not_connect(mirror, node):
    mirror.write("dstate", "UpToDate/UpToDate\n")
    assert mirror.run(DRBD, "start", "r0")[0] == 0
    lose_the_lock(node)
    mirror.write("dstate", "UpToDate/DUnknown\n")
    node.ok("put", "raftd-drbd/r0", "other")
    await_two_rounds(mirror)
    assert value(node, "raftd-drbd/r0") == "other" and not (mirror.dir / "connected").exists()


def test_the_key_is_deleted_only_if_both_copies_are_current(mirror, node):
    """The link breaks again just after the primary has seen both copies."""
    node.ok("put", "raftd-drbd/r0", HOST)
    assert mirror.run(DRBD, "start", "r0")[0] == 0
    mirror.write("race", f"{DRBD} alone")
    wait_until(lambda: "conflict" in mirror.read("output"), 30, "the deletion is refused")
    wait_until((mirror.dir / "connected").exists, 30, "the primary listens for its peer")
    assert value(node, "raftd-drbd/r0") == HOST
    mirror.write("dstate", "UpToDate/UpToDate\n")
    wait_until(lambda: value(node, "raftd-drbd/r0") is None, 30, "the key is deleted")


# ---- The example raftd-power@ ----

@pytest.fixture
def power(bench, node):
    bench.tool("fence_dummy", "cat >asked; [ ! -e broken ]")
    bench.env["RAFTD_POWER_OPTIONS"] = str(bench.write("power.conf", "agent=fence_dummy\nip=10.0.0.254\n"))
    return bench


def test_the_agent_resets_a_holder_that_has_not_unmounted(power, node):
    node.ok("put", "raftd-power/db", "web9")
    assert power.run(POWER, "ready")[0] == 0 and power.read("asked").split() == ["ip=10.0.0.254", "action=monitor"]
    power.write("broken", "")
    assert power.run(POWER, "ready")[0] == 1
    power.fails("web9 may still write to the disk", POWER, "start")
    assert value(node, "raftd-power/db") == "web9"
    (power.dir / "broken").unlink()
    assert power.run(POWER, "start")[0] == 0 and value(node, "raftd-power/db") == HOST
    assert power.read("asked").split() == ["ip=10.0.0.254", "action=reboot", "plug=web9"]


def test_a_stop_spares_the_host_only_if_the_disk_is_free(power, node):
    assert power.run(POWER, "start")[0] == 0 and not (power.dir / "asked").exists()
    assert "stays" in power.run(POWER, "stop", power.dir / "absent")[1] and value(node, "raftd-power/db") == HOST
    assert power.run(POWER, "stop", "/dev/null")[0] == 0 and value(node, "raftd-power/db") is None
    lose_the_lock(node)
    power.fails("stale_fence", POWER, "start")
