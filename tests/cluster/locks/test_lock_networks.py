"""Floating addresses on networks and hosts that are not plain: switches that answer, other prefixes, qdiscs, labels."""
import re
import signal
import socket
import subprocess

import pytest
from exec_jobs import FAILED
from harness import CALM, DEFAULT_TIMING, SLOWDOWN, enter_network, new_network, wait_until
from lan import AnsweringSwitch, ip
from sites import ADDRESS, V4, V6, stays_true

SHORT = ("--ttl", "2s")
PREFIX = {V4: 24, V6: 64}
MANY = [*(f"10.0.0.{number}" for number in range(100, 148)), *(f"fd00::{number}" for number in range(100, 116))]


def run(site, number, line):
    return subprocess.check_output([*site.hosts[number].inside, "sh", "-ec", line], text=True)


def mac(site, number):
    return re.search(r"ether (\S+)", run(site, number, f"ip link show eth{number}"))[1]


def holder(site, number, address, *options):
    job = site.start(number, *site.file(number, f"address = {address}"), *options)
    job.said("holding", 30)
    return job


def standby(site, number, address, *options):
    job = site.start(number, *site.file(number, f"address = {address}"), *options)
    job.said("waiting until", 30)
    return job


def until_known_at(site, client, address, wanted):
    wait_until(lambda: wanted in run(site, client, f"ip neighbour show {address}"), 30, f"{address} is at {wanted}")


def udp(site, number):
    with new_network():  # to return from there
        enter_network(site.hosts[number].holder.pid)
        return site.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))


# ---- A switch that answers from its table ----

@pytest.fixture
def switch(site):
    with AnsweringSwitch(site.hosts.values()) as switch:
        yield switch


@pytest.mark.parametrize("address", [V4, V6])
def test_it_moves_on_a_switch_that_answers(site, switch, address):
    first, second = holder(site, 1, address), standby(site, 2, address)
    wait_until(lambda: switch.knows(address) == mac(site, 1), 30, "the switch knows the holder")
    run(site, 3, f"ip neighbour replace {address} dev eth3 lladdr {mac(site, 1)} nud stale")
    first.signal(signal.SIGTERM)
    site.until_on(2, address, 10)
    until_known_at(site, 3, address, mac(site, 2))
    second.signal(signal.SIGTERM)
    assert second.wait() == 0 and "another host" not in second.err
    holder(site, 2, address)  # the table has its own MAC
    assert site.stays(address) == [1, 2, 2]


@pytest.mark.parametrize("address, in_table, pings", [(V4, 3, False), (V4, 2, True), (V4, 1, True), (V6, 3, False)])
def test_a_host_behind_that_switch_holds_it_back(site, switch, address, in_table, pings):
    """The table names that host, a previous holder, or the candidate itself."""
    run(site, 3, f"ip address add {address}/{PREFIX[address]} dev eth3 {'nodad' * (address == V6)}; "
        + "; ".join(f"echo {int(not pings)} > /proc/sys/net/{path}" for path in
                    ("ipv4/icmp_echo_ignore_all", "ipv6/icmp/echo_ignore_all")))
    switch.teach(address, site.hosts[in_table], mac(site, in_table))
    job = site.start(1, *site.file(1, f"address = {address}"))
    job.said(f"outside the queue: another host (MAC {mac(site, 3)})", 10)
    run(site, 3, f"ip address del {address}/{PREFIX[address]} dev eth3")
    site.until_on(1, address, 20)
    assert site.stays(address) == [3, 1]


def test_a_ping_finds_an_ipv6_host_that_gets_no_solicitation(site, switch):
    run(site, 3, f"ip address add {V6}/64 dev eth3 nodad")
    ip("link set port3 type bridge_slave mcast_flood off; link set lan type bridge mcast_snooping 0")
    run(site, 3, f"ip neighbour replace fd00::1 dev eth3 lladdr {mac(site, 1)}")
    switch.teach(V6, site.hosts[2], mac(site, 2))
    site.start(1, *site.file(1, f"address = {V6}")).said(f"another host (MAC {mac(site, 3)})", 10)
    assert site.stays(V6) == [3]


def test_a_holder_without_a_lease_holds_it_back_behind_that_switch(site, switch):
    first, second = holder(site, 1, V4), standby(site, 2, V4)
    wait_until(lambda: switch.knows(V4) == mac(site, 1), 30, "the switch knows the holder")
    first.signal(signal.SIGSTOP)
    site.node.ok("remove-lease", "--force", site.node.ok("holder", "m")["lease"])
    second.said("holding", 15)
    assert site.stays() == [1, 2]


@pytest.mark.smoke
def test_a_real_server_of_a_load_balancer_does_not_hold_it_back(site):
    """It has the address, but answers no ARP for it."""
    run(site, 3, f"ip link set lo up; ip route add local {V4} dev lo; echo 1 > /proc/sys/net/ipv4/conf/all/arp_ignore")
    assert "another host" not in holder(site, 1, V4).err


# ---- The source of the host's connections ----

def sources(site, *targets):
    return {re.search(r"src (\S+)", run(site, 1, f"ip route get {each}"))[1] for each in targets}


@pytest.mark.parametrize("own, floating", [(16, 24), (24, 25), (24, 16), (26, 24), (32, 24)])
def test_it_is_never_the_source(site, own, floating):
    configure = f"ip address add 10.0.0.1/{own} dev eth1; ip route replace default via 10.0.0.2 dev eth1 onlink"
    targets = ("10.0.0.2", "10.0.0.99", "10.0.0.127", "10.0.7.7", "192.0.2.1")
    run(site, 1, f"ip -4 address flush dev eth1; {configure}")
    routes = run(site, 1, "ip route")
    job = holder(site, 1, f"{V4}/{floating}%eth1")
    assert sources(site, *targets) == {"10.0.0.1"}
    assert not re.search("via|broadcast", run(site, 1, "ip route get 10.0.0.127"))
    run(site, 1, "ip -4 address flush dev eth1")
    wait_until(lambda: f"src {V4}" in run(site, 1, "ip route"), 30, "it can answer its clients")
    run(site, 1, configure)
    wait_until(lambda: sources(site, *targets[:3]) == {"10.0.0.1"}, 30, "the host's address is the source again")
    job.signal(signal.SIGTERM)
    assert job.wait() == 0 and run(site, 1, "ip route") == routes


def test_addresses_make_way_for_a_later_one_with_another_prefix(site):
    run(site, 1, "ip -4 address flush dev eth1")
    holder(site, 1, f"{V4}/24%eth1, 10.0.0.101/24%eth1").said("holding 10.0.0.101")
    run(site, 1, "ip address add 10.0.0.1/16 dev eth1")
    wait_until(lambda: "/24" not in run(site, 1, "ip -4 address"), 10, "both are /32")
    assert sources(site, "10.0.0.2") == {"10.0.0.1"}


# ---- Qdiscs, with a short TTL ----

def add_interface(site, number, then=":"):
    """Its other end is in the namespace of the test. A holder may be first, with its qdisc clsact."""
    ip(f"link add far{number} up type veth peer name new netns {site.hosts[number].holder.pid}")
    add = "tc qdisc add dev new ingress || { tc qdisc del dev new clsact; echo again; }"
    wait_until(lambda: not run(site, number, add), 30, "the interface has the qdisc ingress")
    run(site, number, f"ip address add 10.7.0.{number}/24 dev new; {then}; ip link set new up")


@pytest.mark.no_sanitizer("raftctl has to renew a TTL of 2 s")
@pytest.mark.parametrize("single", [DEFAULT_TIMING], ids=["2s"], indirect=True)
@pytest.mark.timed
def test_an_unrelated_qdisc_stops_nothing_and_its_interface_falls_silent(site):
    def answers():
        client.sendto(b"?", (V4, 7))
        try:
            return bool(server.recv(9))
        except TimeoutError:
            return False

    job = holder(site, 1, V4, *SHORT)
    add_interface(site, 1)
    wait_until(lambda: "raftctl" in run(site, 1, "tc filter show dev new ingress"), 10, "it has a filter")
    assert site.start(1, "--dry-run", *SHORT, *site.file(1, f"address = {V4}")).wait() == 0
    ip(f"address add 10.7.0.9/24 dev far1; route add {V4} dev far1")
    client, server = site.enter_context(socket.socket(type=socket.SOCK_DGRAM)), udp(site, 1)
    server.bind((V4, 7))
    server.settimeout(0.1)
    stays_true(lambda: site.owners() == ([1], 1), 1.5 / SLOWDOWN, "the holder keeps the address")
    wait_until(answers, 10, "the address is reached through that interface")
    job.signal(signal.SIGSTOP)
    run(site, 1, f"ip address replace {V4}/24 dev eth1 valid_lft 60 preferred_lft 60")
    site.until_line()
    assert not answers()
    job.signal(signal.SIGCONT)
    wait_until(lambda: "raftctl" not in run(site, 1, "tc filter show dev new ingress"), 10, "the filter is removed")


@pytest.mark.parametrize("trouble", ["ip address add 10.0.0.7/24 dev new",
                                     "tc filter add dev new ingress prio 1 u32 match u32 0 0"])
@pytest.mark.parametrize("single", [CALM], ids=["a raised TTL"], indirect=True)
def test_a_standby_and_a_dry_run_find_an_unsafe_qdisc(site, trouble):
    holder(site, 1, V4, *SHORT)
    job = standby(site, 2, f"{V4}%eth2", *SHORT)
    add_interface(site, 2, trouble)
    job.said("outside the queue: cannot attach the filter for a TTL below 3s to new", 10)
    trial = site.start(2, "--dry-run", *SHORT, *site.file(2, f"address = {V4}%eth2"))
    assert trial.wait() == FAILED and "to new: " in trial.err
    run(site, 2, "ip link set new down")
    site.until_line(1, 2)


# ---- Changes under a holder ----

@pytest.mark.parametrize("address", [V4, V6])
@pytest.mark.timed
def test_a_new_mac_is_announced_as_a_move_is(site, address):
    """The pauses between announcements double. So a second one within a few puts shows that they have restarted."""
    def puts():
        site.owners(address)
        return sum(change[0] == address for change in site.changes)

    def misdirect():
        run(site, 3, f"ip neighbour replace {address} dev eth3 lladdr 02:00:00:00:00:99 nud stale")

    holder(site, 1, address)
    wait_until(lambda: puts() >= 13, 30, "announcements are seconds apart")
    run(site, 1, "ip link set eth1 address 02:00:00:00:00:77")
    before = puts()
    for _ in range(2):
        misdirect()
        until_known_at(site, 3, address, "02:00:00:00:00:77")
    assert puts() - before < 12


@pytest.mark.parametrize("addresses", ["10.8.0.100/24%eth1", "10.8.0.100/24%eth1, 10.6.0.100/24%eth1"])
def test_a_repair_is_logged_and_notify_adds_its_routes_again(site, addresses):
    def has_route():
        return "192.0.2.0/24" in run(site, 1, "ip route")

    job = holder(site, 1, addresses, "--notify", "test $3 != MASTER || ip route replace 192.0.2.0/24 via 10.8.0.1 "
                                                 "src 10.8.0.100")
    wait_until(has_route, 30, "notify has added the route")
    assert "was gone" not in job.err
    run(site, 1, "ip address del 10.8.0.100/24 dev eth1")
    job.said("10.8.0.100 was gone from eth1, and is added again", 10)
    wait_until(has_route, 10, "the route is back")


# ---- Spellings and numbers ----

@pytest.mark.parametrize("options", [(), pytest.param(SHORT, marks=pytest.mark.timed)])
def test_a_link_local_address_on_two_interfaces(site, options):
    for number in (1, 2):
        site.hosts[number].add_second_interface()
    first = holder(site, 1, "fe80::1/64%eth1, fe80::1/64%second", *options)
    first.said("holding fe80::1/64 on second")
    second = standby(site, 2, "fe80::1/64%eth2, fe80::1/64%second", *options)
    first.signal(signal.SIGKILL)
    second.said("holding fe80::1/64 on second", 30)
    assert [run(site, number, "ip address").count("fe80::1/64") for number in (1, 2)] == [0, 2]
    for twice in ("fe80::1%eth1, fe80::1%eth1", f"{V6}%eth1, {V6}%second"):
        job = site.start(1, "--dry-run", *site.file(1, f"address = {twice}"))
        assert job.wait() == FAILED and "given twice" in job.err


def test_labels(site):
    lines = [f"address = {V4}/24 dev eth1 label eth1:web, 10.0.0.101 label eth1:1 # why", "address = 10.0.0.102%eth1:2"]
    job = site.start(1, *site.file(1, *lines))
    job.said("holding 10.0.0.102", 10)
    assert re.findall(r"(\d+)/24 .* (eth1:\w+)", run(site, 1, "ip -4 address")) == [
        ("100", "eth1:web"), ("101", "eth1:1"), ("102", "eth1:2")]
    assert "other addresses" not in site.enter(2, *ADDRESS, "--address", "10.0.0.101 dev eth2", "--address",
                                               "10.0.0.102").err
    job.signal(signal.SIGKILL)
    site.until_on(2)
    assert "eth1:" not in run(site, 1, "ip -4 address | grep inet")
    for address, says in {f"{V4} label": "one name", f"{V4} label {'x' * 16}": "at most 15",
                          f"{V6} label a": "only for IPv4", f"{V4}%eth3 dev eth3": "one name"}.items():
        job = site.start(3, "--dry-run", *site.file(3, f"address = {address}"))
        assert job.wait() == FAILED and says in job.err


@pytest.mark.parametrize("options", [(), pytest.param(SHORT, marks=pytest.mark.timed)])
def test_64_addresses_move_together(site, options):
    site.events.setsockopt(socket.SOL_SOCKET, 33, 1 << 25)  # SO_RCVBUFFORCE
    file = site.file(1, *(f"address = {address}" for address in MANY), "check = true", "ready = true")
    first = site.start(1, *file, *options)
    first.said(f"holding {MANY[-1]}", 30)
    site.enter(2, *file, *options)
    site.node.ok("step-down", "--lock", "m")
    site.until_on(2, MANY[-1])
    site.until_line(2, 1)
    site.node.ok("evict", "m")
    site.until_on(1, MANY[-1])
    site.until_line(1, 2)
    first.signal(signal.SIGKILL)
    for address in MANY:
        site.until_on(2, address)
    assert all(site.owners(address) == ([1, 2, 1, 2], 2) for address in MANY) and "was gone" not in first.err
    job = site.start(3, "--dry-run", *site.file(3, *(f"address = {address}" for address in (*MANY, "10.0.0.99"))))
    assert job.wait() == FAILED and "at most 64" in job.err
