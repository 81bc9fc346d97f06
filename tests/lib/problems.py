"""The list of problems, as a member shows it."""
from harness import wait_until


def listed(node, code=None, subject=None, severity=None):
    """The problems of that member that have these values."""
    wanted = {"code": code, "subject": subject, "severity": severity}
    return [p for p in node.status().get("problems", []) if all(v is None or p[k] == v for k, v in wanted.items())]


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
