"""The role of conf/ansible, with the real Ansible. It runs the example of the Debian package over ssh.

After each change, a second run and --check have to report no change. No output and no journal may have a secret, and
no application may have two active instances. ANSIBLE_PLAYBOOK names another ansible-playbook than that of the system.
The output of Ansible is in the directory of the hosts, below controller/."""
import re
import shutil
import textwrap
import time
from collections.abc import Callable
from typing import NamedTuple

import images
import members
import pytest
import units
from applications import leader_app
from controller import PROGRAM, Controller
from hosts import Host, allow_ssh, sh, wait_until

IN_HOSTS = ["systemd-sysv", "dbus", "iproute2", "openssh-client", "openssh-server", "sudo", "procps", "curl",
            "apt", "python3", "python3-apt", "rpm"]
AT_ONCE_S = 120  # for a whole run
MEMBERS = ("--tags", "raftd_members")
LOCK: dict[str, object] = {"address": f"{units.ADDRESS}/24", "unit": "vip.service", "check": "true"}


def install_program(c: Controller, name: str) -> None:
    """With a unit, as a package would."""
    for host in c.hosts:
        (host.root / f"usr/local/bin/{name}").write_text(PROGRAM.replace("NAME", name).replace("VERSION", "0"))
        (host.root / f"usr/local/bin/{name}").chmod(0o755)
        (host.root / f"usr/lib/systemd/system/{name}.service").write_text(
            f"[Service]\nExecStart=/usr/local/bin/{name}\n[Install]\nWantedBy=multi-user.target\n")
        host.run("systemctl", "daemon-reload")


def allow_rpm(host: Host) -> None:
    """Debian's rpm knows none of the host's packages, and that of Debian 12 installs only if it is forced.
    This rpm also demands signatures, as rpm 6 does by default."""
    (host.root / "etc/rpm").mkdir(exist_ok=True)
    (host.root / "etc/rpm/macros.verify").write_text("%_pkgverify_level all\n")
    force = "--force-debian" if "--force-debian" in host.run("rpm", "--help") else ""
    (host.root / "usr/local/bin/rpm").write_text(f'#!/bin/sh\n[ "$1" != -U ] || set -- "$@" --nodeps {force}\n'
                                                 'exec /usr/bin/rpm --dbpath /var/lib/rpm "$@"\n')
    (host.root / "usr/local/bin/rpm").chmod(0o755)


def await_address(c: Controller, address: str, program: str = "vip") -> None:
    def holders() -> list[str]:
        return [host.name for host in c.listed if f" {address}/" in host.run("ip", "-o", "address")]
    wait_until(lambda: holders() == [c.beats.await_version(program, "0")], 30, f"only the holder has {address}")


# ---- The life of a cluster ----

def form(c: Controller) -> None:
    """web2 takes the archive, and web3 the RPM."""
    c.host_vars = {c.hosts[1]: {"raftd_package": str(images.release_files()["archive"])},
                   c.hosts[2]: {"raftd_package": str(images.release_files()["rpm"])}}
    allow_rpm(c.hosts[2])
    c.apply()
    assert "raftd-" in c.hosts[2].shell("rpm -q raftd"), "web3 has the RPM"
    assert c.hosts[1].shell("command -v raftd") == "/usr/local/sbin/raftd\n", "web2 has the archive"


def first_deploy(c: Controller) -> None:
    install_program(c, "vip")
    c.versions, c.vars["raftd_locks"] = {"billing": "1", "mail": "1"}, {"vip": LOCK}
    c.apply()
    await_address(c, units.ADDRESS)
    variables = [c.listed[0].show("Environment", name) for name in c.versions]
    assert variables == ["RAFTCTL_LABEL=billing-1", "RAFTCTL_LABEL=mail-1 MODE=live"], f"the units have {variables}"


def change_lock(c: Controller) -> None:
    """Another check needs only a reload, and another address a restart."""
    before = c.processes("raftd-lock@vip", "vip")
    c.vars["raftd_locks"] = {"vip": LOCK | {"check": "test -e /"}}
    assert c.run() > 0 and c.processes("raftd-lock@vip", "vip") == before, "a reload restarts nothing"
    c.vars["raftd_locks"] = {"vip": LOCK | {"address": ["10.0.0.101/24"]}}
    c.apply()
    await_address(c, "10.0.0.101")


def remove_lock(c: Controller) -> None:
    c.vars["raftd_locks"] = {"vip": {"state": "absent"}}
    c.apply()
    for host in c.listed:
        assert host.shell("ls /etc/raftd/locks; raftctl -q locks") == "", f"{host} has no lock"
        assert host.show("ActiveState", "vip") == "inactive", f"{host} does not run its unit"


def setting(c: Controller) -> None:
    """One setting needs no restart. The run for the other one is killed in the first host's turn."""
    before = c.processes()
    c.settings["log"] = {"level": "warning"}
    assert c.run() > 0 and c.processes() == before, "a reload restarts nothing"
    c.settings["http"] = {"listen": ["127.0.0.1:7480", "127.0.0.1:7481"]}
    with c.running():
        host = wait_until(lambda: next((x for x in c.listed if (x.root / "var/lib/raftd-maintain/process").exists()
                                        and x.show("MainPID") not in before), None), 300, "the first restart")
        for each in c.listed:
            each.run("pkill", "-KILL", "-f", "^raftctl maintain", check=False)
    wait_until(lambda: host.show("ActiveState") == "active", 30, f"raftd runs on {host}")
    c.apply()
    for host in c.listed:
        host.run("curl", "-fsS", "127.0.0.1:7481/v1/leader")


def deploy(c: Controller) -> None:
    c.versions["billing"] = "2"
    c.apply()


def bad_version(c: Controller) -> None:
    c.versions["billing"] = "bad"
    c.run(failures=1)
    c.beats.await_version("billing", "2")


def repeat(c: Controller) -> None:
    """The sound host gives up before the failures are forgotten, so it does not try the others again."""
    leader = c.leader()
    term = leader.ctl("leader")["term"]
    c.run(failures=1)
    assert leader.ctl("leader")["term"] == term, "the leadership has moved"


def roll_back(c: Controller) -> None:
    c.versions["billing"] = "2"
    c.apply()


def worst_day(c: Controller) -> None:
    """The last sound host loses its power. The roll-back fails there, and in the test of the cluster."""
    bad_version(c)
    sound = c.leader()
    sound.end()
    c.versions["billing"] = "2"
    c.run(failures=2, says=f"{sound} missed this run")
    c.beats.await_version("billing", "2")
    sound.boot()
    c.run()
    c.expect_rest()


def add(c: Controller) -> None:
    """On web4, an earlier join was interrupted, and its invitation was withdrawn."""
    c.listed = c.hosts[:4]
    c.hosts[3].install()
    c.hosts[0].shell("raftctl invite web4 10.0.0.4 | ssh web4 raftctl join && raftctl remove-server web4")
    (c.hosts[3].root / "etc/raftd/tls/UNFINISHED").write_text("command=join\n")
    assert c.run("--limit", "web4") > 0, "web4 is added"
    c.expect_rest()


def remove(c: Controller) -> None:
    """The founder goes, while it leads."""
    if c.leader() is not c.hosts[0]:
        c.hosts[0].ctl("transfer", "web1")
    c.listed, c.vars["raftd_remove"] = c.hosts[1:4], ["web1"]
    c.apply()
    del c.vars["raftd_remove"]


def power_loss(c: Controller) -> None:
    """The run fails, and changes nothing: no member is removed while a host of the inventory is missing."""
    leader = c.leader()
    c.listed.sort(key=lambda host: host is not leader)
    leader.end()
    spare = c.listed.pop()
    assert c.run(failures=1) == 0, f"{c.log()}: a change beside a dead host"
    c.listed.append(spare)


def rebuild(c: Controller) -> None:
    """The host that has lost its power is the first of the inventory."""
    c.renew(c.listed[0])
    allow_rpm(c.listed[0])
    c.apply()


def put_back(c: Controller) -> None:
    c.listed = c.hosts[:4]
    c.run()
    c.expect_rest()


# ---- Releases ----

def by_hand(c: Controller) -> None:
    """The hosts have the previous release, and form a cluster by the lines of the README."""
    for host in c.listed:
        host.install()
    members.form(c.listed)
    for host in c.listed:
        (host.root / "usr/local/bin/billing").write_text(PROGRAM.replace("NAME", "billing").replace("VERSION", "0"))
        host.shell("chmod +x /usr/local/bin/billing")
        host.unit("billing.service", leader_app(host, "/usr/local/bin/billing"))
        host.run("systemctl", "enable", "--now", "billing")
    c.beats.await_version("billing", "0")


def change_release(c: Controller, package: object) -> None:
    c.vars["raftd_package"] = str(package)
    c.apply()
    version = sh("dpkg-deb", "-f", package, "Version").strip()
    assert all(version.startswith(host.ctl("status")["version"]) for host in c.listed), f"all hosts run {version}"


def unsupported_release(c: Controller) -> None:
    """A script in front of raftctl pretends that web2 has a release which cannot be upgraded host by host."""
    script = c.listed[1].root / "usr/local/bin/raftctl"
    script.write_text('#!/bin/sh\n[ "$1" = --version ] && echo raftctl 0.1.0\n')
    script.chmod(0o755)
    c.refuses("On web2: the cluster has raftd 0.1.0, but the role can upgrade only")
    script.unlink()


def take_over(c: Controller) -> None:
    """The role takes over that cluster, and keeps its release."""
    c.versions, c.vars["raftd_package"] = {"billing": "1", "mail": "1"}, str(images.previous_package())
    c.run()
    c.expect_rest()


def allow(c: Controller) -> None:
    """The reload exits with 1, because the restriction needs a restart."""
    c.settings["api"] = {"listen": "127.0.0.1:2379", "open": True}
    c.run()
    c.settings["api"] = {"listen": "127.0.0.1:2379", "allow": ["daemon", "bin"]}
    c.run()
    for host in c.listed:
        host.run("runuser", "-u", "bin", "--", "curl", "-fsS", "127.0.0.1:2379/v1/keys")
        host.fails("runuser -u nobody -- curl -fsS 127.0.0.1:2379/v1/keys")


def upgrade(c: Controller) -> None:
    """The same run also changes a setting."""
    c.settings["node"] = {"priority": 50}
    change_release(c, images.package())


def older_package(c: Controller) -> None:
    del c.settings["node"]
    change_release(c, images.previous_package())


# ---- Inventories that do not fit. Each step needs only the first one ----
# slow_stop comes before lock_typo and own_unit, because its inventory lacks the services that they leave running.

def billing(c: Controller) -> None:
    c.versions = {"billing": "1"}
    c.run()


def rename(c: Controller) -> None:
    """The program reports as billing under both names."""
    program, before = c.program("billing", "1"), c.processes("billing")
    c.vars["raftd_applications"] = {"invoices": program}
    c.refuses("invoices is new, and the application billing still runs")
    c.vars["raftd_applications"] = None
    c.run()
    assert c.processes("billing") == before, "a missing variable has stopped billing"
    c.vars["raftd_applications"] = {"invoices": program, "billing": {"state": "absent"}}
    c.run()
    c.expect_rest()
    assert c.processes("billing") == ["0"] * 3 and not (c.hosts[0].root / "opt/billing").exists(), "billing is gone"
    c.vars["raftd_applications"] = {"billing": program, "invoices": {"state": "absent"}}
    c.run()
    del c.vars["raftd_applications"]


def one_of_three(c: Controller) -> None:
    c.listed = c.hosts[:1]
    c.refuses("lacks members that answer: web., web.")
    c.listed = c.hosts[:3]
    members.await_voters(c.listed)


def lists(c: Controller) -> None:
    c.vars["raftd_services"] = {"billing": {"Environment": ["A=1", "B=2 %h"]}}
    c.run()
    variables = c.hosts[0].show("Environment", "billing")
    assert variables == 'RAFTCTL_LABEL=billing-1 A=1 "B=2 %h"', f"the unit has {variables}"


def wrong_listen(c: Controller) -> None:
    """The two hosts keep a file with which raftd starts."""
    c.settings["http"] = {"listen": "10.0.0.1:7480"}
    c.run(failures=2, says="cannot listen there", seconds=AT_ONCE_S)
    assert not any("7480" in host.conf().read_text() for host in c.hosts[1:3]), "a host has kept that file"
    del c.settings["http"]
    c.run()


def host_off(c: Controller) -> None:
    c.hosts[2].end()
    c.versions["billing"] = "2"
    c.run(failures=3, says="nothing has changed: .*web3", seconds=AT_ONCE_S)
    c.hosts[2].boot()
    c.versions["billing"] = "1"


def missed(c: Controller) -> None:
    c.versions["billing"] = "3"
    c.run("--limit", "web1,web2", says="web3 missed this run")
    c.run()
    assert "missed this run or" not in "".join(re.findall('"msg".*', c.log().read_text())), "no host has missed it"
    c.expect_rest()


def two_runs(c: Controller) -> None:
    """A rename in two runs, which web3 misses. It still has the old name."""
    program = c.program("billing", c.versions["billing"])
    c.vars["raftd_applications"] = {"billing": {"state": "absent"}}
    c.hosts[2].end()
    c.run(failures=2)
    c.vars["raftd_applications"] = {"invoices": program}
    assert c.run(failures=2, says="billing cannot be stopped on web3") == 0, f"{c.log()}: a change before the refusal"
    c.hosts[2].boot()
    del c.vars["raftd_applications"]
    c.run()


def lock_typo(c: Controller) -> None:
    """The mistake is in the successor of a lock. Then that lock gives up its unit."""
    install_program(c, "vip")
    c.vars["raftd_locks"] = {"vip": LOCK}
    c.run()
    c.vars["raftd_locks"] = {"vip": {"state": "absent"}, "front": LOCK | {"chek": "true"}}
    c.run(failures=3)
    await_address(c, units.ADDRESS)
    c.vars["raftd_locks"] = {"vip": {"state": "absent"}, "front": LOCK}
    c.run()
    await_address(c, units.ADDRESS)
    c.vars["raftd_locks"] = {"front": {"address": LOCK["address"]}}
    c.apply()
    for host in c.listed:
        assert "raftd-lock" not in host.run("systemctl", "cat", "vip"), f"the lock still holds back vip on {host}"
        assert host.show("ActiveState", "vip") == "inactive", f"{host} runs vip"


def third_voter(c: Controller) -> None:
    """web3 gives up a lock that the others keep. Two of the three voters are at one site."""
    install_program(c, "vip")
    c.vars["raftd_locks"] = {"front": LOCK}
    c.host_vars = {host: {"raftd_settings": {"node": {"site": site}}}
                   for host, site in zip(c.hosts, ("east", "west", "east"), strict=True)}
    c.run()
    c.host_vars[c.hosts[2]]["raftd_locks"] = {"front": {"state": "absent"}}
    wait_until(lambda: "site_holds_quorum" in c.hosts[0].run("raftctl", "--json", "status"), 30, "raftd warns")
    c.run(says="warning: .*east")
    c.expect_rest()
    assert not (c.hosts[2].root / "etc/raftd/locks/front.conf").exists(), "web3 still has the file"
    c.hosts[2].run("systemctl", "start", "vip")
    assert c.hosts[2].show("ActiveState", "vip") == "inactive", "web3 runs the unit beside the holder"
    await_address(c, units.ADDRESS)


def own_unit(c: Controller) -> None:
    """The operator has written a unit of that name. The new one has a misspelt setting."""
    install_program(c, "report")
    for host in c.listed:
        host.unit("report.service", "[Service]\nExecStart=/bin/true\n")
    c.vars["raftd_applications"] = {"billing": c.program("billing", c.versions["billing"]),
                                    "report": {"command": "report", "service": {"ReadWritePath": "/srv"}}}
    c.vars["raftd_lock"] = {}
    c.run(says="Did you mean raftd_locks")
    assert re.search(r"systemd\s+ignores[^!]{,200}ReadWritePath", c.log().read_text()), f"{c.log()} has no warning"
    assert "/bin/true" in c.hosts[0].run("cat", "/etc/systemd/system/report.service.before-raftd-role"), "no copy"
    c.expect_rest()


def slow_stop(c: Controller) -> None:
    """Each program needs longer to stop than a host waits for its turn. Only the first instances are slow."""
    for host in c.hosts:
        (host.root / "usr/local/bin/saver").write_text(
            "#!/bin/sh\ntrap '[ -e /shared/$1.saved ] || { sleep 45; touch /shared/$1.saved; }; exit 0' TERM\n"
            "while :; do sleep 0.1; done\n")
        (host.root / "usr/local/bin/saver").chmod(0o755)
        host.unit("slow.service", "[Service]\nExecStart=/usr/local/bin/saver lock\nKillMode=mixed\n")
    c.hosts[0].shared.chmod(0o777)
    c.vars["raftd_applications"] = {"billing": c.program("billing", c.versions["billing"]),
                                    "saver": {"command": "saver exec", "service": {"ReadWritePaths": "/shared"}}}
    c.vars["raftd_locks"] = {"slow": {"unit": "slow.service"}}
    c.run()
    c.settings["http"] = {"listen": "127.0.0.1:7481"}
    c.run()
    assert all((c.hosts[0].shared / f"{name}.saved").exists() for name in ("lock", "exec")), "a stop was cut short"
    c.vars["raftd_locks"] = {"slow": {"state": "absent"}}
    c.vars["raftd_applications"] = {"billing": c.program("billing", c.versions["billing"]),
                                    "saver": {"state": "absent"}}
    c.run()
    del c.vars["raftd_applications"], c.vars["raftd_locks"]


def only_host(c: Controller) -> None:
    """web3 is to be removed, but it is the only host of a lock."""
    install_program(c, "archive")
    c.hosts[2].shell("echo 'unit = archive.service' >/etc/raftd/locks/archive.conf; systemctl start raftd-lock@archive")
    c.beats.await_version("archive", "0")
    c.listed, c.vars["raftd_remove"] = c.hosts[:2], ["web3"]
    c.run(failures=1, says="raftd_stop_services")
    c.beats.await_version("archive", "0")
    c.vars["raftd_stop_services"] = True
    c.run()
    assert len(c.hosts[0].ctl("members")["members"]) == 2, "web3 is still a member"


# ---- The operation of a cluster. Each step needs only the first one ----

def with_learner(c: Controller) -> None:
    """web4 is a learner, and only the group raftd can open the admin socket."""
    c.listed, c.versions, c.settings["admin"] = c.hosts[:4], {"billing": "1"}, {"mode": "0660"}
    c.host_vars = {c.hosts[3]: {"raftd_learner": True}}
    c.run()
    c.await_members()
    assert c.hosts[0].modes("/run/raftd/raftd.sock") == ["raftd:raftd 660"], "the socket is closed to other users"

    def program_groups() -> list[list[str]]:
        return [line.split()[1:] for host in c.listed for line in host.shell(
            "for p in $(pgrep -f '^[^ ]*python3 .*/opt/billing/'); do grep ^Groups: /proc/$p/status || true; done"
        ).splitlines()]

    admin = {host.shell("getent group raftd").split(":")[2] for host in c.listed}
    assert not admin & {*wait_until(program_groups, 30, "billing runs")[0]}, "the application has the admin group"


def swap_voter(c: Controller) -> None:
    c.host_vars = {c.hosts[0]: {"raftd_learner": True}, c.hosts[3]: {"raftd_learner": False}}
    assert c.run(*MEMBERS, "--check") > 0 and c.hosts[3].ctl("status")["role"] == "learner", "a check only foresees it"
    c.run(*MEMBERS)
    c.await_members()


def renew(c: Controller) -> None:
    """web2 gets another name. On web3, raftd does not run."""
    def certificates() -> set[str]:
        return {(host.root / "etc/raftd/tls/node.crt").read_text() for host in c.listed}

    old, before = certificates(), c.processes()[:2]
    c.host_vars[c.hosts[1]] = {"raftd_certificate_names": ["raftd.example.org"]}
    c.hosts[2].run("systemctl", "stop", "raftd")
    c.run(*MEMBERS, "-e", "raftd_renew_certificates=true")
    assert not old & certificates() and c.processes()[:2] == before, "all certificates are new, without a restart"
    assert "raftd.example.org" in sh("openssl", "x509", "-text", "-in", c.hosts[1].root / "etc/raftd/tls/node.crt"), \
        "web2's certificate has the name"


def in_maintenance(c: Controller) -> None:
    """The other hosts get a setting that needs no restart."""
    host = c.hosts[1]
    host.shell("raftctl maintain && systemctl stop billing raftd")
    c.settings["log"] = {"level": "warning"}
    c.run(says="web2 is in maintenance")
    assert [host.show("ActiveState", unit) for unit in ("raftd", "billing")] == ["inactive"] * 2, "web2 was started"
    assert [x for x in c.listed if "warning" not in x.conf().read_text()] == [host], "only web2 lacks the setting"
    host.shell("systemctl start raftd && raftctl wait --for has-leader --timeout 30s && raftctl undrain")
    c.run()
    assert host.show("ActiveState", "billing") == "active" and "warning" in host.conf().read_text(), "web2 is back"


def omitted(c: Controller) -> None:
    """The inventory omits a voter that is turned off."""
    c.hosts[2].end()
    c.listed.remove(c.hosts[2])
    assert c.run(*MEMBERS, says="web3 stays a member") == 0, f"{c.log()}: a change"
    assert len(c.hosts[0].ctl("members")["members"]) == 4, "the run has removed a member"
    c.run(*MEMBERS, "-e", "raftd_remove=web3", says="remove-server: 2 voters are left")
    assert len(c.hosts[0].ctl("members")["members"]) == 3, "web3 is still a member"


# ---- What a new user writes ----

def addresses(c: Controller) -> None:
    """Two hosts by their addresses, without apt's lists and without the optional variables."""
    c.listed, c.versions = c.hosts[:2], {"billing": "1"}
    assert not [*(c.hosts[0].root / "var/lib/apt/lists").glob("*Packages*")], "the host has apt's lists"
    c.inventory = ("raftd:\n  hosts: {10.0.0.1: {}, 10.0.0.2: {}}\n  vars:\n"
                   f"    raftd_applications: {{billing: {c.program('billing', '1')}}}\n")
    c.apply()


def two_hosts(c: Controller) -> None:
    c.listed, c.versions = c.hosts[:2], {"billing": "1"}
    c.run()
    assert "The CA key is in /etc/raftd/tls/ca.key on web1" in c.log().read_text(), "the run does not name the key"
    c.versions["billing"], c.settings["http"] = "2", {"listen": "127.0.0.1:7481"}
    c.run()
    c.expect_rest()


def two_checked(c: Controller) -> None:
    """Two hosts also obey a standing check, and keep a bad version off the second host."""
    for host in c.listed:
        host.shell("mkdir -p /etc/raftd/maintain.d; ln -s /bin/false /etc/raftd/maintain.d/never")
    c.versions["billing"] = "bad"
    c.run(failures=2, says="maintain.d/never")
    for host in c.listed:
        host.shell("rm /etc/raftd/maintain.d/never")
    c.run(failures=1)
    c.beats.await_version("billing", "2")
    roll_back(c)


def manual(c: Controller) -> None:
    """The playbook, the inventory and the lock of the package's ansible.md, with stand-ins for the lock's units."""
    c.inventory = c.from_manual("yaml", "raftd:")
    assert len(c.inventory.splitlines()) <= 12, "that inventory has at most 12 lines"
    (c.dir / "site.yml").write_text(c.from_manual("yaml", "- hosts:"))
    shutil.copy(c.program("billing", "1"), c.dir / "billing-1.0")
    install_program(c, "postgresql")
    for host in c.hosts:
        (host.root / "usr/local/bin/pg_isready").symlink_to("/bin/true")
        host.unit("backup.service", "[Service]\nExecStart=/bin/true\n")
        host.unit("backup.timer", "[Timer]\nOnCalendar=yearly\n")
    lock = textwrap.indent(c.from_manual("yaml", "raftd_locks:"), "    ")
    c.inventory = c.inventory.replace("  vars:\n", f"  vars:\n{lock}")
    c.versions = {"billing": "1"}
    c.run()
    c.expect_rest()
    await_address(c, "10.0.0.100", "postgresql")


def other_kinds(c: Controller) -> None:
    for name in ("report", "cache"):
        install_program(c, name)
    c.inventory += ("      reporter: {command: report --title, args: ['50% of $A', 'a \"b\"']}\n"
                    "      cache: {unit: cache.service}\n")
    c.run("--tags", "raftd_services")
    c.expect_rest()
    host = next(host for host in c.hosts if host.name == c.beats.await_version("report", "0"))
    words = host.shell("cat /proc/$(pgrep -f '^/usr/bin/python3 .*/report')/cmdline").split("\0")
    assert words[2:] == ["--title", "50% of $A", 'a "b"', ""], words
    c.beats.await_version("cache", "0")


Step = Callable[[Controller], None]


class Story(NamedTuple):
    """It has new hosts. Its steps build on each other."""
    hosts: int
    steps: list[Step]
    previous: bool = False  # the hosts have the package of the previous release


STORIES = {
    "new": Story(4, [form, first_deploy, change_lock, setting, deploy, bad_version, repeat, roll_back, worst_day,
                     remove_lock, add, remove, power_loss, rebuild, put_back]),
    "upgrade": Story(3, [by_hand, unsupported_release, take_over, upgrade, allow, older_package], previous=True),
    "mistakes": Story(3, [billing, rename, one_of_three, lists, wrong_listen, host_off, missed, two_runs, slow_stop,
                          lock_typo, own_unit, third_voter, only_host]),
    "operation": Story(4, [with_learner, swap_voter, renew, in_maintenance, omitted]),
    "addresses": Story(2, [addresses]),
    "two": Story(2, [two_hosts, two_checked]),
    "manual": Story(3, [manual, other_kinds])}


@pytest.mark.soak
@pytest.mark.time_limit(7200)
@pytest.mark.parametrize("story", STORIES.values(), ids=STORIES)
def test_story(reused, story):
    """Prints the moves and the longest pause of each application in each step."""
    hosts = reused.get(object(), lambda: images.booted(story.hosts, IN_HOSTS, story.previous))
    allow_ssh(hosts)
    c = Controller(hosts)
    for step in story.steps:
        began = time.monotonic()
        step(c)
        seen = len(c.beats.rows)
        wait_until(lambda: {row[0] for row in c.beats.rows[seen:]} >= {*c.versions}, 30, "each application runs")
        print(f"{step.__name__:14} {time.monotonic() - began:4.0f} s  {c.beats.judge(began)}")
