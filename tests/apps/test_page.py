"""The page at / in a browser. page_rounds.py measures how fast it is."""
import contextlib
import re
import socket
import subprocess
import time

import pytest
from browser import Browser
from certs import secured
from exec_jobs import Exec
from harness import CALM, WITH_PARENT, wait_until
from selenium.webdriver import ActionChains, Keys
from maintenance import Command, maintain
from viewing import PAUSABLE, PAUSED, SERVICE, STARTS, STOPPING, STUCK, changes, contend, noted

PROXY = """defaults
    mode http
    timeout connect 60s
    timeout client 60s
    timeout server 60s
listen page
    bind fd@{fd}
    http-request deny unless {{ path_beg /ops/raftd }}
    http-request replace-path /ops/raftd/?(.*) /\\1
    server node {node}
"""


@pytest.fixture(name="browser", scope="module")
def _browser():
    with contextlib.closing(Browser()) as browser:
        yield browser


def test_it_follows_the_cluster(browser, brisk):
    own = brisk[1]
    with browser.visit(f"http://{own.http}/"):
        browser.shows("#verdict", "Healthy")
        contend(own, "mail", "host-a")
        wait_until(lambda: own.ctl("step-down").code == 0, 30, "a hand-over")
        browser.shows("#changes", r"n\d handed over")
        wait_until(lambda: f"n{brisk.leader().id}" in browser.text("#leader"), 30, "it names the leader")
        brisk[2].kill()
        browser.shows("#members tr:nth-child(2)", "silent for")
        browser.shows("#quorum", "2 of 3")
        browser.shows("#problems .warn", r"Warning\s+n2 has not answered[\s\S]*Start raftd on n2")
        assert browser.text("#health").count("has not answered") == 1
        brisk[3].kill()
        browser.shows("#verdict", "No quorum")
        browser.shows("#problems", "The cluster has no quorum")
        assert browser.text("#health").count("voters reachable") == 1
        browser.shows("#changes", "reached no majority")
        browser.shows("#locks", r"held\?")
        assert browser.run("return document.querySelectorAll('#lanes .bad').length")


def test_each_application_has_a_row(browser, node):
    with browser.visit(f"http://{node.http}/"):
        assert not browser.text("#application-list")
        with Exec(node, "sleep", "1d", options=["--name", "billing"]):
            node.run("exec", "--name", "mail", "--", "false")
            browser.shows("#applications tr:nth-child(1)", r"billing\s+runs\s+n1")
            browser.shows("#applications tr:nth-child(2)", r"mail\s+runs nowhere\s+Down for ")


def test_members_are_sorted_by_name_and_a_removed_one_keeps_its_name(browser, make_cluster):
    cluster = make_cluster(3)
    for node, name in zip(cluster, ("web10", "web2", "db")):
        node.options["node.name"] = name
    own = cluster.formed()[1]
    rows = "return [...document.querySelectorAll('#members tr')].map(row => row.cells[0].textContent)"
    with browser.visit(f"http://{own.http}/"):
        wait_until(lambda: own.ctl("transfer", "db").code == 0, 30, "db leads")
        browser.shows("#members tr:nth-child(1)", "leader")
        assert browser.run(rows) == ["db", "web2", "web10"]
        own.ok("remove-server", "db", timeout="30s")
        wait_until(lambda: browser.run(rows) == ["web2", "web10"], 30, "db is gone")
        browser.shows("#lanes", r"(?s)db.*web2.*web10")
        browser.shows("#changes", r"db handed over")


@pytest.mark.parametrize("watchers, link", [(1024, "live"), (0, "polling")])
def test_it_loses_and_finds_its_node(browser, make_cluster, watchers, link):
    node = make_cluster(1, founding=False, options={"http.max_watchers": watchers}).start()[1]
    with browser.visit(f"http://{node.http}/", requests_fail=True):
        browser.shows("#verdict", "Not a member")
        node.ok("bootstrap")
        browser.shows("#leader", "n1")
        for lose, find in ((node.pause, node.resume), (node.kill, node.start)):
            lose()
            browser.shows("#lost", r"n1 (does not answer|cannot be reached)")
            browser.shows(".stale #leader", "n1")
            find()
            browser.shows("body:has(#lost[hidden]):not(:has(.stale)) #link", link)


def test_hostile_locks_on_a_phone(browser, single):
    texts = ["</script><script>console.error(1)</script>", "<img src=x onerror=console.error(2)>", "W" * 400,
             "__proto__", "a\n\nevent: hb\u202e"]
    for text in texts:
        contend(single[1], text, text)
    with browser.visit(f"http://{single[1].http}/"):
        rows = browser.run("return [...locks.rows].map(row => [0, 3].map(i => row.cells[i].textContent))")
        assert sorted(rows) == sorted([text, text[:100] + ("…" if text[100:] else "")]
                                      for text in [*texts[:-1], "a\ufffd\ufffdevent: hb\ufffd"])
        for row in range(len(texts)):
            browser.run("locks.querySelectorAll('td > button')[arguments[0]].click()", row)
            browser.shows("#lock-changes td:nth-child(5)", r"\d")  # only the history has the fence
        assert browser.run("return document.querySelectorAll('main :is(img, script)').length") == 0
        for width in (320, 900, 1200):
            browser.emulate(width, 800)
            assert browser.run("const e = document.documentElement; return e.scrollWidth <= e.clientWidth"), width


def test_locks_in_trouble_come_first(browser, single):
    node = single[1]
    for i in range(10):
        contend(node, f"job{i}", "host-a")
    leases = [node.ok("add-lease", "--ttl", "10m")["lease"] for _ in range(2)]
    with browser.visit(f"http://{node.http}/"):
        browser.shows("#locks-more", "Show 2 more")
        assert browser.text("#problems") == ""
        for lease in leases:
            node.ok("put", "--lease", lease, f"web/{lease}", "host-b")
        browser.shows("#locks-more", "Show 3 more")
        ActionChains(browser.driver).send_keys(Keys.TAB * 3, Keys.ENTER).perform()
        browser.shows("#lock-facts", "Fence")
        node.ok("evict", "web", "--no-wait")
        browser.shows("#locks", r"web\s+evicted")
        node.ok("remove-lease", "--force", leases[0])
        node.ok("evict", "web", "--no-wait")
        node.ok("remove-lease", "--force", leases[1])
        browser.shows("#problems", "lock web")
        browser.shows("#locks tr", r"web\s+no holder[\s\S]*evicted")
        assert browser.run("return [document.activeElement.textContent, lock.checkVisibility()]") == ["job1", True]
        assert "lock web" in browser.driver.title


def test_a_failed_job_is_named_with_its_host(browser, single):
    def run(name, host, command):
        single[1].run("once", name, "--every", "1h", "--retry", "--value", host, "--", command)

    with browser.visit(f"http://{single[1].http}/"):
        assert browser.text("#job-list") == ""
        run("a" * 400, "\udcff<img src=x>", "true")
        run("report", "db2", "false")
        browser.shows("#problems", "The job report has failed on db2")
        browser.shows("#jobs tr", r"report\s+failed: exit 1\s+db2[\s\S]*none known")
        browser.shows("#jobs tr:last-child", r"succeeded\s+\ufffd<img src=x>")
        assert "failed" in browser.driver.title
        for width in (320, 900, 1200):
            browser.emulate(width, 800)
            assert browser.run("const e = document.documentElement; return e.scrollWidth <= e.clientWidth"), width
        run("report", "db1", "true")
        browser.shows("#jobs tr:last-child", r"report\s+succeeded\s+db1")
        browser.shows("#problems", "^$")


def test_a_swap(browser, make_cluster):
    cluster = make_cluster(3, options={**CALM, "cluster.replace_voter_after": "1s"}).formed()
    leader = cluster.leader()
    voter = cluster.others(leader)[0]
    leader.ok("add-server", cluster.add_node().address, "--learner", timeout="30s")
    voter.kill()
    with browser.visit(f"http://{leader.http}/"):
        browser.shows("#swaps", rf"^n4 took the vote of n{voter.id} \d.* ago\.$")


def test_the_hosts_of_a_service(browser, trio):
    with browser.visit(f"http://{trio[1].http}/"):
        browser.shows("#verdict", "Healthy")
        trio[1].ok("drain")
        browser.shows("#problems .warn", r"n1 is drained")
        trio[1].ok("undrain")
        maintain(trio[2]).ends()
        browser.shows("#permit", r"^n2 is in maintenance, for \d.*s\.$")
        Command(trio[2], "undrain").ends()
        noted(trio[2], "db", SERVICE, 'not <b>ready</b>: exit status 1, "secret"', outside=True)
        browser.shows("#verdict.bad", "^1 critical problem$")
        browser.shows("#problems .bad", "lock db is down")
        assert "secret" not in browser.text("body")
        browser.shows("#locks", r"db\s+no holder[\s\S]*n2 is out: not <b>ready</b>: exit status 1\s*$")
        browser.run("locks.querySelector('td > button').click()")
        browser.shows("#lock-state", "outside the queue")
        noted(trio[1], "db", SERVICE | STARTS, "it restarts", units="a.mount <b>.service")
        browser.shows("#locks", r"db\s+no standby, starting[\s\S]*n1 is starting: it restarts")
        browser.shows("#lock-facts", "Units: a.mount, <b>.service")
        browser.shows("#verdict", "Healthy")  # a first start has its allowance
        noted(trio[3], "files", STUCK, "it does not stop")
        browser.shows("#locks tr", r"files\s+stuck[\s\S]*n3 is stuck: it does not stop")
        noted(trio[2], "mail", STOPPING, "it has failed")
        browser.shows("#locks", r"mail\s+stopping[\s\S]*n2 is stopping: it has failed")
        browser.shows("#locks-note", r"^3 held \(1 stuck, 1 stopping, 1 starting\)$")


def test_a_paused_lock(browser, trio):
    node = trio[1]
    noted(node, "db", SERVICE, outside=True)
    with browser.visit(f"http://{node.http}/"):
        browser.shows("#verdict.bad", "critical problem")
        node.ok("pause", "db", "--stop")
        browser.shows("#verdict.good", "Healthy")
        browser.shows("#problems .warn", "lock db is paused")
        browser.shows("#locks", r"db\s+paused[\s\S]*Paused and stopped.*raftctl resume db ends that")


@pytest.mark.parametrize("name, word", [("-db; touch x", "-- '-db; touch x'"), ("it's", r"$'it\047s'")])
def test_the_command_for_a_paused_lock_can_be_pasted(browser, trio, name, word):
    node = trio[1]
    noted(node, name, SERVICE, outside=True)
    with browser.visit(f"http://{node.http}/"):
        browser.shows("#verdict.bad", "critical problem")
        node.ok("pause", "--stop", "--", name)
        browser.shows("#locks", re.escape(f"raftctl resume {word} ends that"))


def test_a_paused_service_that_is_down(browser, trio):
    node = trio[1]
    lease = noted(node, "db", PAUSABLE | STARTS | PAUSED, "a.service has stopped")
    node.ok("pause", "db")
    with browser.visit(f"http://{node.http}/"):
        browser.shows("#locks", r"db\s+paused, down[\s\S]*The service is down: a.service has stopped")
        node.ok("remove-lease", "--force", lease)
        browser.shows("#locks", r"db\s+paused, down[\s\S]*The service is down: the lock has no holder")


def test_a_lock_is_not_painted_as_held_while_its_host_is_off(browser, brisk):
    one, two, _ = brisk
    bars = "return [...locks.querySelectorAll('.track i')].map(bar => bar.className + ' ' + bar.dataset.text)"
    with Exec(two, "sleep", "1d", lock="mail", options=["--ttl", "8s"]) as holder, browser.visit(f"http://{one.http}/"):
        holder.running(1, 30)
        with Exec(one, "sleep", "1d", lock="mail"):
            browser.shows("#locks", r"mail\s+held\s+n2[\s\S]*n1")
            wait_until(lambda: one.get("/v1/overview").obj["locks"][0]["since_ms"] + 9000 < 1000 * time.time(), 30,
                       "the holder has renewed its lease")
            two.kill()
            browser.shows("#locks", r"mail\s+held\?\s+n2")
            assert browser.run(bars)[:2] == ["lead n2", "lost n2"]
            browser.shows("#locks", r"mail\s+held\s+n1")
            assert browser.run(bars)[:3] == ["lead n2", "lost n2", "lead n1"]


def test_the_morning_after(browser, single):
    node = single[1]
    lease = noted(node, "db", SERVICE, "no carrier", outside=True)

    def ends():
        return [past["until_ms"] for past in node.get("/v1/overview").obj["past_problems"]]

    wait_until(ends, 40, "the outage is recorded")
    holder = noted(node, "db", SERVICE)
    node.ok("remove-lease", "--force", lease)
    wait_until(lambda: all(ends()), 30, "its end is recorded")
    node.restart()
    node.ok("renew-lease", holder)
    wait_until(lambda: not node.status()["problems"], 30, "the holder is confirmed")
    with browser.visit(f"http://{node.http}/"):
        browser.shows("#lately", r"^1 critical problem in the last 24 hours: db, for \d+s from")
        browser.shows("#past", r"critical\s+(The service of the lock db is|db was) down.*\s\d+s\s")
        assert browser.text("#problems") == ""
        assert browser.run("return locks.querySelectorAll('.track [data-text=down]').length") == 1


def test_a_long_list_of_problems(browser, single):
    node = single[1]
    for i in range(40):
        node.run("once", f"job{i}", "--every", "1h", "--", "false")
    with browser.visit(f"http://{node.http}/"):
        browser.shows("#problems-rest", r"leaves out \d+ more problems")
        status = node.status()
        assert browser.run("return problems.children.length") == 5
        browser.run("document.getElementById('problems-more').click()")
        assert browser.run("return problems.children.length") == 40 - status["problems_left_out"]


def test_keyboard_selection_and_a_long_history(browser, make_cluster):
    node = make_cluster(1, options=CALM).formed()[1]
    contend(node, "m", "selected")
    while len(changes(node)) < 25:
        node.restart()
    with browser.visit(f"http://{node.http}/"):
        ActionChains(browser.driver).send_keys(Keys.TAB * 3, Keys.LEFT, Keys.TAB, Keys.ENTER).perform()
        browser.shows("#changes", "the cluster was formed")
        browser.run("getSelection().selectAllChildren(locks.rows[0].cells[3])")
        contend(node, "a", "above")
        browser.shows("#locks", "above")
        assert browser.run("return [String(getSelection()), document.activeElement.id]") == ["selected", "more"]
        assert browser.text("#ranges label:has(:checked)") == "24h"
        assert browser.run("return changes.rows.length") == len(changes(node))


def test_names_that_differ_at_their_ends_or_not_at_all(browser, make_cluster):
    cluster = make_cluster(3)
    for node, name in zip(cluster, ("production-billing-01", "production-billing-02", "production-billing-02")):
        node.options["node.name"] = name
    for node in cluster.formed():
        noted(node, "mail", SERVICE)
    cut = """return [...document.querySelectorAll('#locks > tr > td, .lanes span')]
             .filter(e => e.textContent.includes('billing') && e.scrollWidth > e.clientWidth).length"""
    with browser.visit(f"http://{cluster[1].http}/"):
        browser.shows("#locks", r"(?s)billing-01\s.*billing-02 \(node 2\), .*billing-02 \(node 3\)")
        for width in (900, 1200):
            browser.emulate(width, 800)
            assert browser.run(cut) == 0, width


def test_it_shows_labels_and_causes_but_no_output(browser, trio, tmp_path):
    leader = trio.leader()
    standby = trio.others(leader)[0]
    check = f"test ! -e {tmp_path}/broken || {{ echo secret; exit 7; }}"
    options = ["--name", "billing", "--check", check, "--check-interval", "100ms", "--label", "v2"]
    with Exec(leader, "sleep", "1d", options=options), browser.visit(f"http://{leader.http}/"):
        browser.shows("#applications", rf"runs\s+n{leader.id} \[v2\]")
        with Exec(standby, "sleep", "1d", options=["--name", "billing", "--label", "v1"]):
            browser.shows("#applications", rf"n{standby.id} \[v1\]")
        (tmp_path / "broken").touch()
        browser.shows("#applications", rf"Down for \S+: its check fails on n{leader.id}: exit 7")
        assert "secret" not in browser.run("return document.body.innerHTML")


def test_it_names_the_zone_of_its_times(browser, single):
    try:
        browser.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Kolkata"})
        with browser.visit(f"http://{single[1].http}/"):
            browser.shows("header", r"times in UTC\+05:30")
    finally:
        browser.driver.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": ""})


def test_a_hidden_tab_has_the_outage_in_its_title(browser, single):
    with browser.visit(f"http://{single[1].http}/"):
        browser.run("Object.defineProperty(document, 'hidden', {value: true});"
                    "document.dispatchEvent(new Event('visibilitychange'))")
        noted(single[1], "db", SERVICE, outside=True)
        wait_until(lambda: browser.driver.title.startswith("db is down"), 40, "the title names the outage")


def test_more_tabs_than_connections(browser, single):
    url, driver = f"http://{single[1].http}/", browser.driver
    with browser.visit(url):
        first = driver.current_window_handle
        for _ in range(7):
            driver.switch_to.new_window("tab")
            driver.get(url)
            browser.shows("#link", "live")
        for tab in set(driver.window_handles) - {first}:
            driver.switch_to.window(tab)
            driver.close()
        driver.switch_to.window(first)
        browser.shows("#link", "live")


def test_https_and_a_proxy_with_a_path(browser, make_cluster, tmp_path):
    cluster = make_cluster(1, options={"http.show_locks": "no"})
    secured(cluster, tmp_path)
    node = cluster.formed()[1]
    with socket.create_server((cluster.address, 0)) as port:
        conf = tmp_path / "haproxy.cfg"
        conf.write_text(PROXY.format(fd=port.fileno(), node=node.http_sock))
        behind = f"http://{cluster.address}:{port.getsockname()[1]}/ops/raftd"
        with subprocess.Popen([*WITH_PARENT, "/usr/sbin/haproxy", "-db", "-n", "50", "-f", conf],
                              pass_fds=[port.fileno()]) as proxy:
            try:
                for url in (f"https://{node.http}/", behind, behind + "/"):
                    with browser.visit(url):
                        browser.shows("#link", "live")
                        browser.shows("#locks-note", "Hidden")
            finally:
                proxy.kill()
