"""A copy of a member's data directory runs at another address. The process at the member's address stays the member."""
import contextlib
import re
import shutil

import pytest
from certs import secured
from harness import CALM, wait_until
from moved_nodes import addresses, move
from proxy import behind_proxies

REFUSALS = 6  # so many dials take longer than a member waits before it tries another address


def copy_of(original, is_later=False):
    """Returns a copy that has not started. A later one is made from the running original, like a snapshot."""
    cluster = original.cluster
    cluster.settled()
    copy = cluster.add_node(start=False)
    copy.id = original.id
    if is_later:
        original.pause()
    else:
        original.stop()
    shutil.copytree(original.data, copy.data)
    if is_later:
        original.resume()
    else:
        original.start()
    cluster.linked()
    cluster.settled()
    return copy


def dials(member):
    """Of a member in a status: the dials since its link was up."""
    found = re.search(r"(\d+) tries$", member["trouble"] or "")
    return int(found[1]) if found else 0


def is_kept_out(copy):
    """Waits until each member has failed to link with the copy for a while."""
    def tries():
        state = copy.status()
        assert not state["leader"], "the copy takes part"
        return [dials(m) for m in state["members"] if m["id"] != copy.id]
    before = tries()
    wait_until(lambda: all(now >= then + REFUSALS for now, then in zip(tries(), before)), 20, "the copy dials in vain")


def is_member(node, others):
    wait_until(lambda: node.ctl("put", "k", "v", timeout="1s").code == 0, 20, "the node writes")
    node.cluster.settled([node, *others])
    assert all(addresses(other)[node.id] == node.options.get("node.advertise", node.address) for other in others)


def restart_together(nodes):
    """So none of them remembers a promise."""
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start()


def follower_and_others(cluster):
    follower = cluster.others(cluster.leader())[0]
    return follower, cluster.others(follower)


@pytest.mark.smoke
def test_the_copy_starts_while_the_original_is_down(trio):
    original, others = follower_and_others(trio)
    copy = copy_of(original)
    original.stop()
    is_kept_out(copy.start())
    is_member(original.start(), others)


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_the_members_restart_before_the_copy_starts(brisk, role):
    original, others = follower_and_others(brisk)
    copy = copy_of(original)
    if role == "leader":
        original.ok("transfer", original.id)
    original.kill()
    for node in others:
        node.hurry()
        node.restart()
    is_kept_out(copy.start())
    is_member(original.start(), others)


@pytest.mark.parametrize("is_later", [False, True])
def test_the_copy_restarts_while_the_original_stands_still(trio, is_later):
    original, others = follower_and_others(trio)
    copy = copy_of(original, is_later)
    is_kept_out(copy.start())
    original.pause()
    copy.restart()
    is_kept_out(copy)
    original.resume()
    is_member(original, others)


@pytest.mark.parametrize("has_tls", [False, True])
def test_a_later_copy_starts_while_the_original_stands_still(make_cluster, tmp_path, has_tls):
    cluster = make_cluster(3, options=CALM)
    if has_tls:
        secured(cluster, tmp_path)
    original, others = follower_and_others(cluster.formed())
    copy = copy_of(original, is_later=True)
    copy.options |= original.options
    original.pause()
    copy.start()
    wait_until(lambda: copy.status()["leader"] or all(any(map(dials, n.status()["members"])) for n in others),
               20, "each member dials the original a second time")
    assert not copy.status()["leader"], "the copy takes part"
    original.resume()
    is_kept_out(copy)
    is_member(original, others)


def test_the_members_restart_beside_a_later_copy(trio):
    original, others = follower_and_others(trio)
    copy = copy_of(original, is_later=True)
    is_kept_out(copy.start())
    original.kill()
    for node in others:
        node.options["raft.election_timeout"] = "1500ms"
    restart_together(others)
    is_kept_out(copy)
    is_member(original.start(), others)


def test_a_member_is_cut_off_from_the_original(make_cluster):
    cluster = make_cluster(3, options=CALM)
    proxies = behind_proxies(cluster)
    with contextlib.ExitStack() as stack:
        for proxy in proxies.values():
            stack.callback(proxy.close)
        original, others = follower_and_others(cluster.formed())
        copy = copy_of(original, is_later=True)
        near, far = others
        proxies[original.id].cut(far.id)
        wait_until(lambda: not all(m["connected"] for m in far.status()["members"]), 10, "the link is down")
        is_kept_out(copy.start())  # only the near member can prove it
        proxies[original.id].cut_from = None
        is_member(original, [near, far])


def test_set_address_makes_the_copy_the_member(trio):
    original, others = follower_and_others(trio)
    copy = copy_of(original)
    is_kept_out(copy.start())
    original.stop()
    others[0].ok("set-address", copy.id, copy.address)
    is_member(copy, others)
    move(copy)  # it no longer counts as a copy
    wait_until(lambda: addresses(others[0])[copy.id] == copy.address, 15, "the members find it")


def test_a_new_copy_moves_the_member_after_a_refusal(trio):
    """The first copy lacks a write, so it would end with status 79 after set-address."""
    original, others = follower_and_others(trio)
    copy = copy_of(original)
    is_member(original, others)
    original.stop()
    is_kept_out(copy.start())
    assert "set-address" not in copy.log_text()
    copy.stop()
    shutil.rmtree(copy.data)
    shutil.copytree(original.data, copy.data)
    copy.start()
    wait_until(lambda: addresses(others[0])[copy.id] == copy.address, 15, "the members find it")
    is_member(copy, others)


def test_recover_makes_the_copy_the_member(make_cluster):
    """Without the original, there is no majority for set-address."""
    original, (other,) = follower_and_others(make_cluster(2, options=CALM).formed())
    copy = copy_of(original)
    is_kept_out(copy.start())
    for node in (other, original):
        node.kill()
    copy.stop()
    where = f"{copy.id}@{copy.address},{other.id}@{other.address}"
    assert copy.run("recover", "--data-dir", copy.data, "--members", where, "--force").returncode == 0
    for node in (copy, other):
        node.options["raft.election_timeout"] = "1500ms"
        node.start()
    is_member(copy, [other])
