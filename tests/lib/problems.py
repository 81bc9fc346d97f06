"""The list of problems, as a member shows it."""
import concurrent.futures
import contextlib
import threading

from harness import wait_until


def _matching(problems, **wanted):
    return [p for p in problems if all(value is None or p[key] == value for key, value in wanted.items())]


def listed(node, code=None, subject=None, severity=None):
    """The problems of that member that have these values."""
    return _matching(node.status().get("problems", []), code=code, subject=subject, severity=severity)


def past(node, code=None, subject=None, severity=None):
    """The problems in the history of that member that have these values."""
    return _matching(node.ok("history", "--all")["past_problems"], code=code, subject=subject, severity=severity)


def codes(node):
    return [p["code"] for p in listed(node)]


def await_problem(node, code, subject=None, severity=None, seconds=40):
    return wait_until(lambda: listed(node, code, subject, severity), seconds,
                      f"node {node.id} lists {code} of {subject} as {severity or 'a problem'}", poll_s=0.2)[0]


def await_end(node, code, subject=None, seconds=40):
    """Without a leader's report, the list lacks most problems, so that is no end."""
    def has_ended():
        status = node.status()
        return status["health"]["told_by"] and not any(p["code"] == code and subject in (None, p["subject"])
                                                       for p in status["problems"])
    wait_until(has_ended, seconds, f"node {node.id} no longer lists {code} of {subject}", poll_s=0.2)


@contextlib.contextmanager
def watched(nodes, poll_s=0.05):
    """Yields a list that gets each problem that a member shows meanwhile. Each member has to answer often."""
    seen, is_over = [], threading.Event()

    def watch(node):
        answers = 0
        while not is_over.wait(poll_s):
            if status := node.ask("status"):
                answers += 1
                seen.extend({"on": node.id, **problem} for problem in status["problems"])
        return answers

    with concurrent.futures.ThreadPoolExecutor(len(list(nodes))) as pool:
        watchers = [pool.submit(watch, node) for node in nodes]
        try:
            yield seen
        finally:
            is_over.set()
        assert all(watcher.result() for watcher in watchers)
