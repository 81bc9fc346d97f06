"""A normal user installs raftd from a git URL, and forms a cluster with the lines of the manual.

The present files are committed to a new repository. The user nobody clones it, installs it below a prefix, and deletes
the clone. Each of three hosts is a network namespace with a copy of that user's home. All of this is in memory."""
import json
import os
import pathlib
import pwd
import shlex

import pytest
import readme
from harness import ROOT
from sandbox import new_sandbox

USER = pwd.getpwnam("nobody")
HOME = pathlib.Path("/run/home")
PREFIX = HOME / ".local"
HOSTS = {f"web{number}": f"10.0.0.{number}" for number in (1, 2, 3)}
# The optimiser would take most of the test's time.
AS_USER = ["setpriv", f"--reuid={USER.pw_uid}", f"--regid={USER.pw_gid}", "--clear-groups", "env", "-i", f"-C{HOME}",
           f"HOME={HOME}", f"PATH={PREFIX}/bin:{PREFIX}/sbin:/usr/local/bin:/usr/bin:/bin", "LC_ALL=C.UTF-8",
           "CFLAGS=-O0 -g0", "CCACHE_DISABLE=1"]
INSTALL = readme.line("meson install", "docs/installing.md")
# A script is faster than a person, and has to wait for the start.
START = readme.line("setsid", "docs/installing.md") + " && raftctl wait --for has-leader --timeout 60s"


def shell(box, commands, *launcher, given=""):
    return box.run(*launcher, "bash", "-e", "-o", "pipefail", "-c", commands, given=given)


def on(box, host, commands, given=""):
    """As the user. Each `ip netns exec` has mounts of its own."""
    return shell(box, commands, "ip", "netns", "exec", host, "sh", "-c",
                 f'mount --bind /run/{host} {HOME} && exec "$@"', "sh", *AS_USER, given=given)


def install(box):
    shell(box, f""". {shlex.quote(str(ROOT))}/scripts/common
        mkdir /run/origin {HOME}
        copy_tree /run/origin --exclude=./.git
        chown -R {USER.pw_uid}:{USER.pw_gid} /run/origin {HOME}""")
    said = shell(box, f"""git -C /run/origin init -q
        git -C /run/origin add .
        git -C /run/origin -c user.name=test -c user.email=test@localhost commit -q -m test
        git clone -q file:///run/origin raftd
        cd raftd
        ({INSTALL}) | cat""", *AS_USER)  # a pipe that belongs to the user, as a terminal does
    assert f"Created {PREFIX}/etc/raftd/raftd.conf" in said
    assert not shell(box, f"find {HOME}/raftd/build*/tests -name '*.o'"), "tests were compiled"

    shell(box, f"DESTDIR=/run/staged meson install --no-rebuild -C {HOME}/raftd/build*")
    staged = map(pathlib.Path, box.run("find", "/run/staged", "-printf", "/%P\n").splitlines())
    assert not [path for path in staged if not path.is_relative_to(PREFIX) and path not in PREFIX.parents]
    shell(box, f"rm -r /run/origin /run/staged {HOME}/raftd")


def make_hosts(box):
    shell(box, "ip link add name lan up type bridge")
    for host, address in HOSTS.items():
        shell(box, f"""cp -a {HOME} /run/{host}
            ip netns add {host}
            ip link add name {host} up master lan type veth peer name eth0 netns {host}
            ip -n {host} address add {address}/24 dev eth0
            ip -n {host} link set eth0 up
            ip -n {host} link set lo up""")


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can make namespaces and be another user")
def test_a_normal_user_installs_and_forms_a_cluster():
    with new_sandbox() as box:
        install(box)
        make_hosts(box)
        for line in readme.block("raftctl init"):
            here, _, remote = line.replace("systemctl start raftd", START).partition(" | ssh ")
            output = on(box, "web1", here)
            if remote:
                on(box, *shlex.split(remote), output)
        for host in HOSTS:
            on(box, host, "raftctl wait --for voter --timeout 60s")
        on(box, "web2", "raftctl put k v")
        assert on(box, "web3", "raftctl get k").strip() == "v"
        status = json.loads(on(box, "web3", "raftctl status --json"))
        assert status.get("tls") and [m["role"] for m in status["members"]] == ["voter"] * 3
