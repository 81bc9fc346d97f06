"""PostgreSQL on a shared disk and on DRBD, on hosts that have a kernel of their own.

Three virtual machines with Debian 12 boot under qemu's emulation, in a network namespace of their own. Two of them run
PostgreSQL by a recipe of docs/recipes.md, and a client writes rows to each. The holder then has one fault after the
other. Only the guests are ever reset. A guest that gets too little time loses its lock, so the tests need two idle
cores.

With RAFTD_TEST_NO_BARRIER in the environment, the barrier is left out of the recipe. The tests then have to fail."""
import contextlib
import os

import disks
import guests
import images
import pytest
from database import Database
from faults import FAULTS
from harness import new_network

RELEASE = "12"

pytestmark = [pytest.mark.soak, pytest.mark.timed, pytest.mark.time_limit(3600)]


@contextlib.contextmanager
def booted(storage, directory):
    options = [*(disks.qemu_options(number, disk) for number, disk in enumerate(storage.disks, 1)), []]
    with disks.offered(directory, {*storage.disks}), contextlib.ExitStack() as stack:
        hosts = []
        for number, disk in enumerate(options, 1):
            hosts.append(guests.Guest(number, directory, disk))
            stack.callback(hosts[-1].end)
        for host in hosts:
            host.await_boot()
        try:
            yield hosts
        except AssertionError:
            for host in hosts[:2]:
                journal = host.attempt("cat /proc/drbd || true; journalctl -n 400 -o short-monotonic", 60)[1]
                (directory / f"{host}.journal").write_text(journal)
                print(f"the journal of {host} ends with:", *journal.splitlines()[-20:], sep="\n")
            raise


@contextlib.contextmanager
def database_on(storage):
    """At the end, e2fsck has to find the file system clean."""
    package = images.package(RELEASE)
    with images.new_directory() as directory:
        guests.make_image(images.minimal_debian(RELEASE, [package], guests.PACKAGES), package, directory)
        with new_network():
            guests.make_bridges()
            with booted(storage, directory) as hosts:
                db = Database(hosts, storage)
                db.set_up(has_barrier="RAFTD_TEST_NO_BARRIER" not in os.environ)
                with db.clients():
                    yield db
            db.check_disks(directory)


@pytest.mark.parametrize("storage, fault", [pytest.param(storage, fault, id=f"{storage.name}-{fault.__name__}")
                                            for storage, faults in FAULTS.items() for fault in faults])
def test_fault(reused, storage, fault):
    """Afterwards the database has all rows that it has confirmed, and the holder sends flushes."""
    db = reused.get(storage, lambda: database_on(storage))
    print(fault(db, *db.settle()))
    db.settle()
    if fault is FAULTS[storage][-1]:
        reused.close()
