"""A plugin of pytest: the tests of a file share hosts, which take long to set up. No test inherits them from another
file, or from a test that has failed."""
import contextlib
import os
from collections.abc import Callable, Iterator
from typing import Any

import pytest


class Reused:
    """At most one set of hosts at a time."""

    def __init__(self) -> None:
        self.stack = contextlib.ExitStack()
        self.made: dict[object, Any] = {}

    def get(self, key: object, make: Callable[[], contextlib.AbstractContextManager[Any]]) -> Any:
        """Returns the value of the context `make()`, which stays open as long as the tests ask for the same key."""
        if key not in self.made:
            self.close()
            self.made[key] = self.stack.enter_context(make())
        return self.made[key]

    def close(self, error: Exception | None = None) -> None:
        """The context sees the error as if its block had raised it."""
        self.made.clear()
        self.stack.__exit__(type(error) if error else None, error, None)


@pytest.fixture(scope="module")
def reused_in_file() -> Iterator[Reused]:
    if os.geteuid() != 0:
        pytest.skip("only root can boot hosts")
    with contextlib.closing(Reused()) as reused:
        yield reused


@pytest.fixture
def reused(request: pytest.FixtureRequest, reused_in_file: Reused) -> Iterator[Reused]:
    yield reused_in_file
    if getattr(request.node, "failed_before", False):
        reused_in_file.close(AssertionError(f"{request.node.name} has failed"))
