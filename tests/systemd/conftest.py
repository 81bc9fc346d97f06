"""The fixture of the tests on hosts with systemd."""
import contextlib

import images
import members
import pytest
from hosts import allow_ssh


@contextlib.contextmanager
def new_hosts(count=3, set_up=members.install_and_form, previous=False):
    with images.booted(count, previous=previous) as hosts:
        allow_ssh(hosts)
        if set_up:
            set_up(hosts)
        yield hosts


@pytest.fixture
def hosts(request, reused):
    """The hosts of this file: three that have formed a cluster by the README's lines. The marker `hosts` has other
    arguments for new_hosts(). A test that has the marker itself gets hosts for itself."""
    owner, marker = next(request.node.iter_markers_with_node("hosts"), (None, pytest.mark.hosts))
    return reused.get(owner, lambda: new_hosts(**marker.kwargs))
