"""raftctl lock --attach, with the example script and a mock provider. A client writes through its route."""
import concurrent.futures
import json
import os
import select
import signal
import socket
import subprocess
import uuid

import pytest
from exec_jobs import FAILED, LOST, Exec, comm, processes
from harness import AFTER_WRITES, CALM, RAFTCTL, enter_network, new_network, wait_until
from inject import has_ended
from lock_jobs import run
from maintenance import is_untouched, maintain
from provider import Provider
from sites import PORT, V4, Site, stays_true

HOLDS = "the provider routes the address to this host"
OUT = "waiting outside the queue: --attach gets no answer: "
IS_OUT = "is outside the queue: --attach gets no answer: exit status 22"
PATIENT = "100s"  # a move that has to get the provider's answer


class Cloud(Site):
    def __enter__(self):
        super().__enter__()
        self.provider = self.enter_context(Provider(V4, self.cluster.dir))
        self.client = self.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        self.servers = {self.bind(number): number for number in self.hosts}
        return self

    def bind(self, number):
        with new_network():  # to return from there
            enter_network(self.hosts[number].holder.pid)
            server = self.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        server.bind(("", PORT))
        return server

    def memo(self, number):
        return self.cluster.dir / f"state{number}/raftd-lock/m/attached"

    def serve(self, number, *lines, script=None, interval="200ms", timeout="1h", program=RAFTCTL):
        """As the template does."""
        self.memo(number).parents[2].mkdir(exist_ok=True)
        options = self.file(number, f"address = {V4}/32%eth{number}", f"value = host{number}",
                            f"attach = {script or self.provider.script(number)}", f"attach-interval = {interval}",
                            f"attach-timeout = {timeout}", *lines)
        return self.enter_context(Exec(self.cluster[number], options=options, lock="m",
                                       prefix=self.hosts[number].inside, program=program,
                                       env={"STATE_DIRECTORY": str(self.memo(number).parent)}))

    def line_up(self, count, *lines, **more):
        jobs = []
        for number in range(1, count + 1):
            jobs.append(self.serve(number, *lines, **more))
            self.until_line(*range(1, number + 1))
        self.until_served_by(1)
        return jobs

    def write(self):
        """The host that has got it, or None."""
        data = uuid.uuid4().bytes
        self.client.sendto(data, (V4, PORT))
        while ready := select.select(list(self.servers), [], [], 0.1)[0]:
            if ready[0].recv(16) == data:
                return self.servers[ready[0]]
        return None

    def state(self):
        return self.node.ctl("is-leader", "--lock", "m").obj.get("state")

    def until_served_by(self, number):
        wait_until(lambda: self.write() == self.owners()[1] == number and self.state() == "held", 30,
                   f"host {number} holds the lock, and gets the writes")

    def until_calls(self, number, word, more, status=None):
        count = self.provider.count(number, word, status) + more
        wait_until(lambda: self.provider.count(number, word, status) >= count, 30, f"{more} times {word}")

    def until_shown(self, words):
        wait_until(lambda: words in json.dumps(self.node.ok("locks")), 30, f"locks shows {words}")

    def until_stored(self, number, is_here=True):
        wait_until(lambda: self.memo(number).exists() == is_here, 30, f"host {number} has stored {is_here}")

    def step_down(self):
        self.node.ok("step-down", "--lock", "m", "--no-wait", timeout=PATIENT)

    def has_not_moved(self):
        return self.owners() == ([1], 1) and self.state() == "held"


@pytest.fixture(name="cloud")
def _cloud(make_cluster, request):
    with Cloud(make_cluster(3, options=getattr(request, "param", CALM)).formed()) as cloud:
        yield cloud
        cloud.owners()


def end(job):
    job.signal(signal.SIGTERM)
    job.wait()


def helper(job, name):
    return wait_until(lambda: next((pid for pid in processes(job) if comm(pid) == name), None), 30, name)


@pytest.mark.smoke
def test_a_planned_move_returns_when_the_provider_routes_the_address(cloud):
    cloud.provider.answer_arp()
    first, second = cloud.line_up(2)
    cloud.node.ok("step-down", "--lock", "m")
    assert cloud.provider.routed == 2
    cloud.until_served_by(2)
    assert HOLDS in second.err and "so it is moved" in first.err and "units" not in second.err
    assert cloud.stays() == [1, 2] and [cloud.provider.count(number, "move") for number in (1, 2)] == [1, 1]


@pytest.mark.parametrize("words", [("step-down", "--lock", "m"), ("transfer", "n2", "--lock", "m"), ("drain",)],
                         ids=lambda words: words[0])
def test_the_api_fails_just_before_a_planned_move(cloud, words):
    cloud.line_up(2, interval="1h")
    cloud.provider.is_down = True
    answer = cloud.node.ctl(*words, timeout=PATIENT)
    assert answer.code and f"so the holder keeps the lock. The one on n2 {IS_OUT}" in json.dumps(answer.obj)
    assert cloud.has_not_moved() and is_untouched(cloud.node)


def test_the_api_fails_just_before_maintain(cloud):
    cloud.line_up(3, interval="1h")
    cloud.provider.is_down = True
    command = maintain(cloud.node, "--timeout", PATIENT, "--", "true")
    try:
        command.says(IS_OUT)
        assert cloud.has_not_moved() and is_untouched(cloud.node)
        cloud.provider.is_down = False
        wait_until(lambda: cloud.write() in (2, 3), 60, "another host gets the writes")
    finally:
        command.kill()


@pytest.mark.parametrize("fault", ["bad_tokens", "hanging"])
@pytest.mark.parametrize("words", [("step-down", "--lock", "m"), ("drain",), ("remove-server", "n1")],
                         ids=lambda words: words[0])
def test_a_planned_move_passes_a_standby_that_has_just_lost_its_provider(cloud, words, fault):
    cloud.line_up(3, "ttl = 1h", interval="1h")
    getattr(cloud.provider, fault).add(2)
    cloud.node.ok(*words, timeout=PATIENT)
    cloud.until_on(3)
    assert cloud.stays() == [1, 3]


def test_a_planned_move_waits_for_a_slow_provider(cloud):
    cloud.line_up(2, interval="1h")
    cloud.provider.hanging.add(2)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        move = pool.submit(cloud.step_down)
        wait_until(lambda: cloud.provider.waiting, 30, "the standby asks its provider")
        stays_true(cloud.has_not_moved, 3, "the holder waits for the answer")
        cloud.provider.hanging.clear()
        move.result()
    cloud.until_served_by(2)


def test_a_fail_over_does_not_wait_for_the_provider(cloud):
    first, _ = cloud.line_up(2, interval="1h")
    cloud.provider.hanging.add(2)
    assert cloud.node.ctl("step-down", "--lock", "m", timeout=AFTER_WRITES).code and cloud.has_not_moved()
    end(first)
    cloud.until_on(2)


def test_the_api_fails_during_a_fail_over(cloud):
    first, _ = cloud.line_up(2, interval="1h")
    cloud.provider.is_down = True
    end(first)
    cloud.until_calls(2, "where", 2, 503)
    cloud.until_shown("--attach gets no answer: exit status 22")
    assert cloud.state() == "starting" and cloud.write() is None
    cloud.provider.is_down = False
    cloud.until_served_by(2)


def test_a_late_request_and_a_move_by_hand_are_corrected(cloud):
    cloud.provider.slow.add(1)
    cloud.serve(1)
    cloud.until_calls(1, "move", 1)
    cloud.serve(2)
    cloud.until_line(1, 2)
    assert cloud.state() == "starting"
    cloud.step_down()
    cloud.until_served_by(2)
    for host in (cloud.provider.accepted[0], 3):
        cloud.provider.route(host)
        cloud.until_served_by(2)
    assert cloud.stays() == [1, 2]


def test_a_standby_with_a_bad_token_is_passed(cloud):
    cloud.line_up(3)
    cloud.provider.bad_tokens.add(2)
    cloud.until_line(1, 3)
    cloud.until_shown("403")
    cloud.step_down()
    cloud.until_served_by(3)
    cloud.provider.bad_tokens.clear()
    wait_until(lambda: 2 in cloud.line(), 30, "host 2 returns")
    assert cloud.stays() == [1, 3]


def test_a_host_that_may_not_move_fails_after_the_timeout(cloud):
    cloud.provider.read_only.add(2)
    cloud.line_up(1)
    second = cloud.serve(2, timeout="3s")
    cloud.until_line(1, 2)
    cloud.serve(3)
    cloud.until_line(1, 2, 3)
    cloud.node.ok("transfer", "n2", "--lock", "m", "--no-wait")
    second.said("the address did not arrive within 3.0s: --attach cannot move the address: exit status 22", 30)
    wait_until(lambda: cloud.write() in (1, 3), 30, "another host gets the writes")


@pytest.mark.slow
def test_a_provider_that_is_slower_than_the_timeout(cloud):
    provider = cloud.provider
    provider.slow.update((1, 2))
    jobs = [cloud.serve(number, timeout="2s") for number in (1, 2)]

    def logs():
        return "".join(job.err for job in jobs)

    def has_arrived():
        if len(provider.accepted) >= earlier + 3:  # the pauses between three moves are longer than 2 s
            provider.route(provider.accepted[-1])
        return "but attach-timeout is 2.0s" in logs()

    wait_until(lambda: "did not arrive within 4.0s" in logs(), 60, "the second holder has waited twice as long")
    earlier = len(provider.accepted)
    change = cloud.node.get("/v1/history?lock=m").obj["changes"][1]
    assert change["cause"] == "attach_timeout" and "attach-timeout ran out on n" in change["reason"]
    assert "raise attach-timeout" in logs()
    wait_until(has_arrived, 60, "the address arrives")
    cloud.until_served_by(provider.routed)


def test_the_timeout_does_not_count_in_a_pause(cloud):
    first, = cloud.line_up(1, timeout="2s")
    cloud.node.ok("pause", "m")
    cloud.provider.read_only.add(1)
    cloud.provider.route(3)
    cloud.until_calls(1, "move", 4)  # their pauses are longer than the timeout
    assert cloud.owners() == ([1], 1) and "did not arrive" not in first.err
    cloud.node.ctl("resume", "m", timeout=AFTER_WRITES)
    first.said("the address did not arrive", 30)


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL], ids=["restart", "reboot"])
def test_the_host_with_the_address_needs_no_api(cloud, number):
    first, second = cloud.line_up(2, timeout="3s")
    cloud.until_stored(1)
    cloud.provider.is_down = True
    second.said(OUT, 30)
    cloud.until_calls(1, "where", 20, 503)  # for longer than the timeout
    assert cloud.write() == 1 and cloud.state() == "held" and first.err.count("gets no answer") == 1
    first.signal(number)
    first.wait()
    cloud.until_line()
    cloud.serve(1)
    cloud.until_served_by(1)
    assert cloud.stays() == [1, 1]


def test_the_api_fails_while_the_holder_restarts(cloud):
    first, _ = cloud.line_up(2, interval="1h", timeout="3s")
    cloud.until_stored(1)
    cloud.provider.is_down = True
    end(first)
    cloud.until_on(2)
    cloud.serve(1)
    cloud.until_served_by(1)
    assert cloud.stays() == [1, 2, 1]


def test_the_earlier_holder_stays_out(cloud):
    jobs = cloud.line_up(2, "ttl = 1h", interval="1h")
    cloud.until_stored(1)
    cloud.provider.bad_tokens.add(1)  # so no answer tells it of the move
    cloud.step_down()
    cloud.until_served_by(2)
    cloud.until_stored(1, False)
    cloud.until_stored(2)
    cloud.provider.is_down = True
    for job in jobs:
        end(job)
    cloud.serve(1).said(OUT, 30)
    cloud.serve(2)
    cloud.until_served_by(2)
    assert cloud.stays() == [1, 2, 2]


def test_a_stored_answer_is_only_for_its_script(cloud):
    first, = cloud.line_up(1)
    cloud.until_stored(1)
    end(first)
    cloud.serve(1, script="false").said(OUT, 30)
    cloud.until_stored(1, False)


def test_the_cause_is_named_if_the_answer_cannot_be_stored(cloud):
    state = cloud.memo(1).parents[2]
    state.mkdir()
    subprocess.run(["mount", "-t", "tmpfs", "-o", "ro", "none", state], check=True)
    cloud.callback(subprocess.run, ["umount", "--lazy", state], check=True)
    cloud.serve(1).said("raftd-lock/m/attached: Read-only file system", 30)


def test_a_disk_that_hangs_delays_no_move(cloud):
    cloud.memo(1).parent.mkdir(parents=True)
    os.mkfifo(f"{cloud.memo(1)}.tmp")
    cloud.line_up(1)
    cloud.provider.route(3)
    cloud.until_served_by(1)


@pytest.mark.parametrize("cloud", [{}], ids=["a short election timeout"], indirect=True)
def test_a_frozen_holder_sends_no_move_after_its_deadline(cloud):
    """Even its script would go on."""
    script = cloud.provider.script(1)
    cloud.provider.read_only.add(1)
    first = cloud.serve(1, "ttl = 5s", script=f'until {script} "$1"; do sleep 0.05; done')
    cloud.until_calls(1, "move", 2)
    cloud.serve(2)
    cloud.until_line(1, 2)
    first.signal(signal.SIGSTOP)
    cloud.until_served_by(2)
    moves = cloud.provider.count(1, "move")
    cloud.until_calls(2, "where", 3)
    first.signal(signal.SIGCONT)
    cloud.until_line(2, 1)
    assert cloud.provider.count(1, "move") == moves


def test_a_dead_helper_is_replaced(cloud):
    first, = cloud.line_up(1)
    os.kill(helper(first, "exec-attach"), signal.SIGKILL)
    cloud.provider.route(3)
    cloud.until_served_by(1)
    end(first)
    assert cloud.stays() == [1]


def test_a_move_ends_with_its_helper(cloud):
    pids = cloud.cluster.dir / "pids"
    job = cloud.serve(1, script=f"if test $1 = move; then sleep 1d & echo $! >>{pids}; wait; else echo elsewhere; fi")
    pid = int(wait_until(lambda: pids.exists() and pids.read_text().split(), 30, "the move runs")[0])
    os.kill(helper(job, "exec-attach"), signal.SIGKILL)
    wait_until(lambda: has_ended(pid), 30, "the child of the script has ended")


def test_a_host_without_the_key_gets_a_warning(cloud):
    cloud.line_up(1)
    cloud.start(2, "--address", f"{V4}/24").said("only one of them has --attach", 30)


def test_standbys_still_run_the_check(cloud):
    cloud.set_broken(2)
    cloud.line_up(1, f"check = {cloud.script(1)}")
    cloud.serve(2, f"check = {cloud.script(2)}").said("this host is only the last resort", 30)


def test_a_check_that_fails_on_all_hosts_moves_the_route_once(cloud):
    for number in (1, 2):
        job = cloud.serve(number, "check = false", "check-interval = 50ms", "check-start = 0")
        job.said("so this one keeps the lock", 30)
        wait_until(lambda: cloud.write() == number, 30, f"host {number} gets the writes")
    cloud.until_line(2, 1)
    stays_true(lambda: cloud.owners() == ([1, 2], 2), 0.6, "the address stays")


# ---- Without an address ----

@pytest.mark.parametrize(("script", "why"), [
    ("setsid sleep 1d & sleep 1d; : $1", "it did not end within 1.0s"),
    ("true", "its standard output has neither here nor elsewhere"),
    ("echo not here; : $1", 'its standard output has neither here nor elsewhere, "not here"'),
    ("echo here >&2; : $1", 'its standard output has neither here nor elsewhere, "here"'),
    ("echo here; echo 403 Forbidden >&2; exit 1; : $1", 'exit status 1, "403 Forbidden"'),
    ("/no/such/script", "exit status 127")])
def test_what_is_no_answer(node, script, why):
    with Exec(node, options=("--attach", script, "--attach-timeout", "3s"), lock="m") as job:
        job.said(OUT + why, 30)
        end(job)
        wait_until(lambda: not processes(job), 30, "no process of the script is left")


def test_a_warning_on_standard_error_is_no_failure(node):
    script = "echo a notice; echo 'here '; echo this tool is outdated >&2; : $1"
    assert run(node, "echo", "runs", options=("--attach", script))[:2] == (0, "runs\n")


def test_the_program_does_not_wait_for_the_address_and_ends_without_it(node):
    options = ("--attach", "echo elsewhere; : $1", "--attach-timeout", "3s")
    status, out, err = run(node, "sh", "-c", "echo runs; exec sleep 1d", options=options)
    assert (status, out) == (LOST, "runs\n") and "the address did not arrive within 3.0s" in err


def test_the_stop_kills_a_move_before_the_grace_has_passed(node):
    script = f"test $1 = where || {{ echo $$ > {node.dir}/pid; exec sleep 1d; }}; echo elsewhere"
    with Exec(node, "sh", "-c", "trap '' TERM; sleep 1d", lock="m",
              options=("--attach", script, "--attach-timeout", "1h", "--grace", "1h")) as job:
        pid = int(wait_until(lambda: (node.dir / "pid").exists() and (node.dir / "pid").read_text(), 30, "a move"))
        stays_true(lambda: comm(pid), 0.2, "the move runs")
        job.running()
        node.ctl("drain", "--force", timeout=AFTER_WRITES)
        wait_until(lambda: not comm(pid), 30, "the move is killed")
        assert job.commands()


@pytest.mark.parametrize(("options", "words"), [
    (("--attach-interval", "1s"), "--attach-interval has no effect without a script"),
    (("--attach-timeout", "1s"), "--attach-timeout has no effect without a script"),
    (("--attach", "true", "--attach-timeout", "0"), "is not a duration"),
    (("--attach", ""), "--attach"),
    (("--attach", "true", "--address", f"{V4}/24", "--ttl", "2s", "--dry-run"), "with a TTL below 3s")])
def test_mistakes(node, options, words):
    status, _, err = run(node, "true", options=options)
    assert status == FAILED and words in err


def test_a_dry_run_calls_nothing(node):
    assert run(node, options=("--attach", f"touch {node.dir}/called", "--dry-run"))[0] == 0
    assert not (node.dir / "called").exists()
