"""`raftctl lock` in the tests. The fixture `start` starts it."""
import signal

from exec_jobs import run as run_exec

LONG = ("--ttl", "1h", "--grace", "1h")  # no renewal, expiry or grace time helps a test to pass
ONCE = ("--wait-timeout", "0")


def run(node, *command, name="m", options=LONG):
    return run_exec(node, *command, options=options, lock=name)


def holding(job, processes=1):
    job.fence = job.running(processes, 30)[0].fence
    return job


def waiting(job):
    job.said("waiting until the lock is acquired", 30)
    assert not job.commands()
    return job


def finish(job):
    job.signal(signal.SIGTERM)
    assert job.wait() == 128 + signal.SIGTERM, job.err


def until_file(path):
    """A line for sh that waits until this file exists."""
    return f"until [ -e {path} ]; do sleep 0.02; done"


def leases(node):
    return [each["lease"] for each in node.ok("leases")["leases"]]
