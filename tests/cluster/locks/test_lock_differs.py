"""A host whose addresses or units are not those of the holder.

tests/unit/core/native/test_moves.c has the rules, also for `prefer`."""
import signal

import pytest
from harness import CALM, wait_until
from maintenance import is_untouched, maintain
from sites import V4, Site

TYPO = "10.0.0.10"
WHY = f"it has address={TYPO}, and the holder has address={V4}"


@pytest.fixture(name="members")
def _members(make_cluster):
    with Site(make_cluster(3, options=CALM).formed()) as site:
        yield site


def serve(site, number, address=V4):
    job = site.start(number, *site.file(number, f"address = {address}/24", "ttl = 1h"))
    wait_until(lambda: number in site.line(), 30, f"host {number} is in the queue")
    return job


def restart(site, job, number, address):
    job.signal(signal.SIGTERM)
    job.wait()
    wait_until(lambda: number not in site.line(), 30, f"host {number} has left the queue")
    return serve(site, number, address)


def row(node):
    return node.ok("locks")["locks"][0]


@pytest.mark.smoke
def test_the_views_show_the_difference(members):
    node = members.node
    serve(members, 1)
    serve(members, 2, TYPO).said(WHY, 30)
    assert row(node)["differing"] == [{"member": 2, "place": 1, "why": WHY}] and row(node)["standbys"] == 1
    assert f"m: n2 is the last resort: {WHY}\n" in node.run("locks", text=True).stderr


def test_a_dry_run_shows_the_difference(hosts):
    a, b = hosts
    a.lock()
    a.until_it_runs()

    def dry_run(units):
        return b.dry_run(f"socket = {a.node.sock}\n" + "".join(f"unit = {unit}\n" for unit in units))

    assert " is valid: " in dry_run(["data.mount", "db"]).stdout
    assert "it has the holder's units in another order" in dry_run(["db", "data.mount"]).stderr
    done = dry_run(["db.service"])
    assert done.returncode == 0 and "it lacks unit=data.mount, which the holder has" in done.stderr


def test_a_dry_run_counts_the_warnings_about_units(hosts):
    host = hosts[0]
    (host.dir / "properties.db.service").write_text("Wants=workers.target\n")
    (host.dir / "properties.workers.target").write_text("Wants=worker.service\n")
    done = host.dry_run("unit = db.service\n")
    assert "workers.target starts units that are not guarded" in done.stderr and "(1 warning)" in done.stdout, done


def test_it_is_the_last_resort_unless_a_transfer_names_it(members):
    first = serve(members, 1)
    serve(members, 2, TYPO)
    serve(members, 3)
    members.until_line(1, 3, 2)
    members.node.ok("remove-lease", "--force", members.node.ok("holder", "m")["lease"])  # as an expiry does
    members.until_line(3, 1, 2)
    members.until_on(3)
    members.node.ok("step-down", "--lock", "m", timeout="100s")
    members.until_line(1, 3, 2)
    first.signal(signal.SIGTERM)
    members.until_on(3)
    serve(members, 1)
    members.until_line(3, 1, 2)
    assert members.owners(TYPO) == ([], None)
    members.node.ok("transfer", "n2", "--lock", "m", timeout="100s")
    members.until_on(2, TYPO)


def test_an_intended_change_host_by_host(members):
    jobs = {number: serve(members, number) for number in (1, 2, 3)}
    members.until_on(1)  # the first holder probes for 0.2 s before it adds the address
    for number in (2, 3, 1):
        restart(members, jobs[number], number, TYPO)
    wait_until(lambda: members.owners(TYPO)[1] in (2, 3), 30, "a standby has the new address")
    assert members.owners() == ([1], None) and "differing" not in row(members.node)


def test_a_maintenance_does_not_wait_for_it(members):
    serve(members, 1)
    members.until_on(1)
    serve(members, 2, TYPO)
    maintain(members.node, "--", "true").ends()
    assert is_untouched(members.node)
    members.until_line(2, 1)
