"""A lock is held only while its service works, and it stays while systemd mends that in good time."""
import stories
import units
from harness import SLOWDOWN
from hosts import wait_until
from stories import NAME, await_move, await_status, service, state_of, status, story

UNLESS_BROKEN = "sh -c '! test -e /run/broken && exec sleep infinity'"
NOTIFIES = "Type=notify\nNotifyAccess=all\nTimeoutStartSec=infinity"
READY_UNLESS_SLOW = "sh -c 'while test -e /run/slow; do sleep 0.1; done; systemd-notify --ready; exec sleep infinity'"


def test_restart_loop(hosts):
    """systemd's own limit of starts is never reached."""
    files = {"app.service": service(more="Restart=always\nRestartSec=5", command=UNLESS_BROKEN)}
    with story(hosts, "unit = app\n", files) as (holder, standby):
        holder.shell("touch /run/broken; systemctl kill -s KILL app")
        wait_until(lambda: state_of(standby) == "starting", 5, "the lock is starting")
        said = standby.shell("raftctl locks")
        assert "app.service has " in said, said

        def has_moved() -> bool:
            state = standby.ctl("is-leader", "--lock", NAME, check=False)
            assert state["state"] != "held" or state["is_leader"], f"no view says held: {state}"
            return bool(state["is_leader"])

        wait_until(has_moved, 25, "the lock moves")
        assert "app.service has not stayed up" in holder.journal(stories.LOCK), holder.journal(stories.LOCK)
        holder.run("rm", "/run/broken")


def test_hanging_start(hosts):
    files = {"app.service": service(more=NOTIFIES, command=READY_UNLESS_SLOW)}
    with story(hosts, f"unit = app\ncheck = true\ncheck-start = {2 * SLOWDOWN:.0f}s\n", files) as (holder, standby):
        standby.run("touch", "/run/slow")
        holder.ctl("step-down", "--lock", NAME, "--no-wait")
        await_status(standby, "app.service has not started within")
        await_move(standby, holder)
        standby.run("rm", "/run/slow")


def test_reexec_during_a_start(hosts):
    with story(hosts, "unit = app\n", {"app.service": service(more=NOTIFIES, command=READY_UNLESS_SLOW)}) as (old, new):
        new.run("touch", "/run/slow")
        old.ctl("step-down", "--lock", NAME, "--no-wait")
        wait_until(lambda: new.show("SubState", "app") == "start", 30, "the unit starts")
        before = stories.holder_of(new)["fence"], new.show("InvocationID", "app")
        new.shell("systemctl daemon-reexec; rm /run/slow")
        units.await_holder([old, new], NAME)
        assert (stories.holder_of(new)["fence"], new.show("InvocationID", "app")) == before, status(new)


def test_hanging_standby(hosts):
    with story(hosts, "unit = app\n", {"app.service": service()}) as (holder, standby):
        with units.systemd_hangs(standby):
            wait_until(lambda: "systemd does not answer" in holder.shell("raftctl locks"), 20, "the standby is out")
            holder.fails(f"raftctl step-down --lock {NAME}")
        assert units.await_holder([holder, standby], NAME) == holder, "it returns to the line"


def test_idle_service_of_a_socket(hosts):
    """The service ends when it is idle, and the next client starts it again."""
    serve = "perl -e 'open S, \"+<&=3\"; $$r = \"\"; vec($$r, 3, 1) = 1; " \
            "accept C, S while select $$x = $$r, \"\", \"\", 1'"
    files = {"app.socket": "[Socket]\nListenStream=7000\n", "app.service": service(command=serve)}
    with story(hosts, "unit = app.socket\nunit = app.service\n", files) as (holder, standby):
        fence = stories.holder_of(holder)["fence"]
        for starts in (2, 3):
            wait_until(lambda: not stories.runs(holder, "app"), 30, "the service ends")
            holder.shell("echo >/dev/tcp/127.0.0.1/7000")
            wait_until(lambda: len(stories.lines(holder, "starts")) == starts, 30, "a client starts the service")
        assert stories.holder_of(holder)["fence"] == fence and state_of(standby) == "held", status(holder)


def test_escaped_groups(hosts):
    """systemd puts _ before such names. Only the guardian can end the services here."""
    files = {"memory.service": service(), "cpu.old.service": service(more="Slice=io-a.slice")}
    with story(hosts, "unit = memory\nunit = cpu.old.service\nttl = 3s\n", files) as (holder, standby):
        frozen = holder.run("pidof", "exec-units").split() + [holder.show("MainPID", stories.LOCK)]
        holder.run("kill", "-STOP", *frozen)
        await_move(holder, standby)
        holder.run("kill", "-CONT", *frozen)


def test_stop_by_hand(hosts):
    files = {"app.service": "[Service]\nExecStart=/bin/sleep infinity\n"}
    with story(hosts, "unit = app\n", files) as (holder, standby):
        holder.run("systemctl", "stop", "app")
        await_move(holder, standby)
        said = standby.shell(f"raftctl history --lock {NAME}")
        assert standby.ctl("history", "--lock", NAME)["changes"][-1]["cause"] == "released", said


def test_mistakes_in_a_unit(hosts):
    """Another host shows the cause. The unit is not enabled, so systemd forgets it after a skipped start."""
    host, viewer = hosts[:2]
    mistakes = {"User=nobdy": "user credentials", "Group=nobdy": "group credentials",
                "WorkingDirectory=/nowhere": "requested working directory",
                "ReadWritePaths=/nowhere": "/nowhere: No such file",
                "EnvironmentFile=/nowhere": "Failed to load environment files",
                "[Unit]\nConditionPathExists=/nowhere": "ConditionPathExists=/nowhere",
                "ExecStart=\nExecStart=/nowhere": "exit 203 (systemd cannot execute the command)"}
    try:
        stories.prepare(host, "unit = app\n", {})
        for line, words in mistakes.items():
            host.unit("app.service", f"[Service]\nType=exec\nExecStart=/bin/sleep infinity\n{line}\n")
            host.run("systemctl", "start", stories.LOCK)
            wait_until(lambda: words in viewer.shell("raftctl status"), 30, f"status has '{words}'")
            host.shell(f"systemctl stop {stories.LOCK}; systemctl reset-failed")
    finally:
        stories.clean_up(host, {"app.service": ""})
