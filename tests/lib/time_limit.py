"""A plugin of pytest: a test that hangs fails by itself, with its name and the line where it waits.

pytest-timeout interrupts a test only once, and not at all after a failure. But a test that is interrupted often hangs
again, in the `with` that waits for one of its processes."""
import faulthandler
import signal
import threading
from collections.abc import Iterator

import pytest
from harness import SLOWDOWN

USUAL_S = 900


def interrupt_after(seconds: float, name: str) -> Iterator[None]:
    signal.signal(signal.SIGALRM, lambda *_: pytest.fail(f"{name} has not ended within {seconds:g} s"))
    signal.setitimer(signal.ITIMER_REAL, seconds, min(seconds, 20))
    yield
    signal.setitimer(signal.ITIMER_REAL, 0)


def exit_after(seconds: float) -> Iterator[None]:
    """On a busy machine, a worker of xdist may run its tests in a thread that no signal can interrupt. So the worker
    ends, and xdist reports the test that it was running."""
    faulthandler.dump_traceback_later(seconds, exit=True, file=2)
    yield
    faulthandler.cancel_dump_traceback_later()


@pytest.hookimpl(hookwrapper=True)
def limited(item: pytest.Item) -> Iterator[None]:
    marker = item.get_closest_marker("time_limit")
    seconds = (marker.args[0] if marker else USUAL_S) * SLOWDOWN
    is_main = threading.current_thread() is threading.main_thread()
    yield from interrupt_after(seconds, item.nodeid) if is_main else exit_after(seconds)


pytest_runtest_setup = pytest_runtest_call = pytest_runtest_teardown = limited
