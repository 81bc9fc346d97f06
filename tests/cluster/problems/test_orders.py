"""The orders of operators, in the history and in the log of each member."""
import os
import pathlib
import pwd
import re

import pytest
from admin_socket import AdminSocket, relayed
from gateway import Client
from harness import BUILD, CALM, wait_until
from nobody import as_nobody
from viewing import SERVICE, noted
from maintenance import maintain
from new_hosts import found, grow
from releases import change_to, use_build

USER = pwd.getpwuid(os.geteuid()).pw_name
needs_nobody = pytest.mark.skipif(not as_nobody(), reason="needs a second user")


def orders(node, **options):
    return node.ok("history", "--all", **options)["orders"]


def await_orders(node, *expected):
    """Each is a command and its result."""
    def matching():
        now = orders(node)
        return now if [(order["command"], order["result"]) for order in now] == list(expected) else None
    return wait_until(matching, 30, f"n{node.id} has the orders {expected}")


@pytest.mark.smoke
def test_each_member_knows_who_ordered_a_step_down(trio):
    giver = trio.others(trio.leader())[0]
    trio.linked()
    giver.ok("step-down")
    for node in trio:
        order, = await_orders(node, ("step-down", "succeeded"))
        assert order["user"].endswith(USER) and order["uid"] == os.geteuid()
        assert (order["member"], order["member_name"], order["status"]) == (giver.id, f"n{giver.id}", 0)
        assert re.search(rf"a command has succeeded command=step-down user=.*{USER}.* name=n{giver.id} ",
                         node.log_text())
    lines = giver.run("history", "--all", text=True).stdout.splitlines()
    assert re.search(rf" admin +step-down, by .*{USER} on n{giver.id}: succeeded in \d", lines[-2])
    assert re.search(r" leader +n\d leads in term \d+, after .* without a leader: .* handed over", lines[-1])
    assert "step-down" not in giver.run("history", text=True).stdout


def test_a_failed_order_has_its_status_and_a_dry_run_is_none(trio):
    one = trio[1]
    one.ok("drain", "--dry-run")
    refused = one.ctl("transfer", "--lock", "db", "n2")
    order, = await_orders(trio[3], ("transfer", "failed"))
    assert (order["arguments"], order["status"], order["error"]) == ("n2 --lock db", refused.code, refused.error)


def test_a_maintenance_is_one_order_without_its_program(trio):
    maintain(trio.leader(), "--", "sh", "-c", "exit 0 # hunter2").ends()
    for node in trio:
        order, = await_orders(node, ("maintain", "succeeded"))
        assert order["arguments"] is None and "hunter2" not in node.log_text()


def test_orders_outlast_their_member_and_reach_one_that_was_down(make_cluster):
    cluster = make_cluster(4).formed()
    leader = cluster.leader()
    giver, absent, _ = cluster.others(leader)
    cluster.linked()
    absent.stop()
    giver.ok("drain")
    giver.ok("undrain")
    giver.ok("remove-server", giver.id, "--force", timeout="60s")
    giver.stop()
    absent.start()
    wait_until(lambda: len(orders(absent)) == 3 and orders(absent)[-1]["member_left"], 30, "it has learned the orders")
    for node in cluster.running():
        node.stop()
    text = absent.start().run("history", "--all", text=True).stdout
    for words in ("drain", "undrain", f"remove-server {giver.id} --force"):
        assert re.search(rf" admin +{words}, by .*{USER} on n{giver.id}: ", text), text


def test_an_order_needs_no_quorum_to_be_recorded(trio):
    for node in trio.others(trio[1]):
        node.kill()
    assert trio[1].ctl("demote", "n2", timeout="300ms").code
    await_orders(trio[1], ("demote", "failed"))


def test_a_request_of_another_client_is_an_order_too(trio):
    trio.linked()
    with AdminSocket(trio[1].sock) as admin:
        for request in (("drain", {}), ("undrain", {}), ("promote", {"member_id": 9})):
            admin.send(request)
            admin.reply()
    *_, last = await_orders(trio[2], ("drain", "succeeded"), ("undrain", "succeeded"), ("promote", "failed"))
    assert (last["arguments"], last["user"], last["uid"]) == ("node 9", None, os.geteuid())


def test_a_move_by_a_client_of_etcd_is_an_order(api_trio):
    target, other = api_trio.others(api_trio.leader())
    api_trio.linked()
    Client(other.api).ok("maintenance/transfer-leadership", {"targetID": target.id})
    order, = await_orders(target, ("move-leader", "succeeded"))
    assert (order["user"], order["uid"], order["member"]) == ("a client at [api]", None, other.id)
    assert order["arguments"] == f"n{target.id}"


def test_a_new_member_knows_who_invited_it(make_cluster):
    new = grow(found(make_cluster(0)))
    order, = await_orders(new, ("invite", "succeeded"))
    assert order["arguments"] == f"{new.name} {new.address}" and order["user"].endswith(USER)


def test_a_report_of_an_order_is_checked(single):
    with AdminSocket(single[1].sock) as admin:
        admin.send(("begin-order", {"text": "drain"}))
        assert "an audit record needs" in admin.reply()[1]
    assert not orders(single[1])


def test_an_order_works_if_its_report_is_lost(single):
    with relayed(single[1].sock, lambda _: False, cuts_orders=True) as path:
        single[1].ok("-s", path, "drain")
    order, = await_orders(single[1], ("drain", "succeeded"))
    assert order["user"] is None and single[1].status()["node"]["drained"]


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_the_login_user_is_named_beside_root(single):
    login = pathlib.Path("/proc/self/loginuid")
    uid = int(login.read_text()) if login.exists() else 2**32 - 1
    name = pwd.getpwuid(65534 if uid == 2**32 - 1 else uid).pw_name
    single[1].ok("drain", prefix=["env", "SUDO_UID=65534"])
    assert orders(single[1])[0]["user"] == ("root" if name == "root" else f"{name} as root")


@needs_nobody
@pytest.mark.parametrize("show_locks", ["yes", "no"])
def test_users_and_hidden_locks_need_rights(make_cluster, show_locks):
    node = make_cluster(1, options={**CALM, "http.show_locks": show_locks}).formed()[1]
    noted(node, "payroll", SERVICE, outside=True)
    wait_until(lambda: node.status()["abandoned_locks"], 30, "it has a note")
    node.ok("pause", "payroll", "--stop")
    assert node.ctl("drain", prefix=as_nobody()).error == "permission_denied"
    assert orders(node)[0]["arguments"] == "payroll --stop"
    for order, in (node.get("/v1/history").obj["orders"], orders(node, prefix=as_nobody())):
        assert (order["command"], order["user"], order["uid"]) == ("pause", None, None)
        assert order["arguments"] == ("payroll --stop" if show_locks == "yes" else None)


@pytest.mark.upgrade
def test_the_previous_release_shares_the_audit_records(make_cluster, old):
    cluster = make_cluster(3, options=CALM)
    use_build(cluster, old)
    cluster.formed()
    for node in (cluster[1], cluster[2]):
        change_to(node, BUILD)
    cluster.leader()
    mark = cluster[3].log_mark()
    cluster[1].ok("transfer", 1, timeout="60s")
    await_orders(cluster[2], ("transfer", "succeeded"))
    cluster[3].ok("put", "k", "v")
    assert "protocol" not in cluster[3].logged_since(mark) and " net: " not in cluster[3].logged_since(mark)

    await_orders(cluster[3], ("transfer", "succeeded"))
    change_to(cluster[2], old)
    for node in cluster:
        node.stop()
    cluster[2].build = BUILD
    await_orders(cluster[2].start(), ("transfer", "succeeded"))
