"""Marks that skip a test on a system, or for a user, that lacks what it needs."""
import os
import shutil

import cgroups
import pytest
from inject import strace_works
from shaped import can_make_namespaces

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to become another user")
needs_strace = pytest.mark.skipif(not strace_works(), reason="strace cannot trace here (ptrace)")
needs_namespaces = pytest.mark.skipif(not can_make_namespaces(), reason="this user cannot make network namespaces")
needs_cgroups = pytest.mark.skipif(bool(cgroups.why_unavailable()), reason=cgroups.why_unavailable() or "")


def needs_program(name: str) -> pytest.MarkDecorator:
    """For a smoke test, because `meson test` installs nothing. scripts/test installs the program."""
    return pytest.mark.skipif(not shutil.which(name), reason=f"{name} is not installed")
