"""What happens to the holder. Each function gets the holder and the standby, and returns what it has seen."""
import contextlib
import re
import signal
import time
from collections.abc import Callable, Iterator

import disks
from database import DRBD, FILE, MOUNT, PATIENCE_S, SCSI, Database, Storage
from guests import Guest
from hosts import wait_until

Fault = Callable[[Database, Guest, Guest], str]

LAST_WORDS = "so this host resets itself (reset-after)"
RESET_S = 10  # for the tests of `reset-after` itself
QUICK = f"grace = 20s\\nreset-after = {RESET_S}s"


@contextlib.contextmanager
def no_reset(*guests: Guest) -> Iterator[None]:
    before = [guest.resets for guest in guests]
    yield
    assert before == [guest.resets for guest in guests], f"one of {guests} has reset itself"


@contextlib.contextmanager
def resets_itself(guest: Guest) -> Iterator[None]:
    resets, said = guest.resets, guest.console.read_text(errors="replace").count(LAST_WORDS)
    yield
    wait_until(lambda: guest.resets > resets, PATIENCE_S, f"{guest} resets")
    assert guest.console.read_text(errors="replace").count(LAST_WORDS) > said, f"raftctl has not reset {guest}"


def change_file(guest: Guest, lines: str) -> None:
    """Replaces `grace` and `reset-after` of the recipe, until the next boot."""
    guest.shell(f"cp {FILE} /run/db.conf; sed -i -e '/^grace\\|^reset-after/d' -e '1i {lines}' {FILE}\n"
                f"systemctl reload raftd-lock@db; cp /run/db.conf {FILE}; sync {FILE}")


def keep_busy(guest: Guest) -> None:
    guest.shell(f"systemd-run --quiet --unit=forgotten -p DefaultDependencies=no sh -c 'cd {MOUNT}; exec sleep 1d'")


def await_unmount(guest: Guest, resets: int) -> str:
    """Says how the old holder has got rid of the mount. It had reset so often before the fault."""
    wait_until(lambda: guest.attempt(f"sleep 2; ! grep -q ' {MOUNT} ' /proc/1/mounts", 20)[0] == 0 and
               guest.attempt("[ -e /run/raftd-lock/db/groups ]", 20)[0] == 1, PATIENCE_S, f"{guest} has unmounted")
    return f"{guest} has {'reset itself' if guest.resets > resets else 'unmounted'}"


# ---- For each storage ----

def move(db: Database, holder: Guest, standby: Guest) -> str:
    """H4. The lines of the recipe."""
    with no_reset(holder, standby):
        holder.shell("cd /\n" + db.example("db-write"))
        assert "written on web1" in standby.shell("cd /\n" + db.example("db-read")), "the next holder has the table"
        db.await_writes(standby)
    return f"from {holder} to {standby}"


def paused(db: Database, holder: Guest, standby: Guest) -> str:
    """The clock of the guest stands still, so it still believes in its lease."""
    resets = holder.resets
    holder.tell_qemu("stop")
    db.await_writes(standby)
    holder.tell_qemu("cont")
    return await_unmount(holder, resets)


def stopped(db: Database, holder: Guest, standby: Guest) -> str:
    """The clock of the guest jumps."""
    resets = holder.resets
    holder.process.send_signal(signal.SIGSTOP)
    db.await_writes(standby)
    holder.process.send_signal(signal.SIGCONT)
    return await_unmount(holder, resets)


def hung_disk(db: Database, holder: Guest, standby: Guest) -> str:
    """H1 to H3, and H7."""
    with disks.hanging(holder.number), resets_itself(holder):
        said = db.await_view(r"the host resets within \d+s.*")
    db.await_writes(standby)
    return f"'{said}'"


def hung_and_cut(db: Database, holder: Guest, standby: Guest) -> str:
    """V1. The reset is late, so the writes that wait arrive when the next holder has mounted the disk.
    DRBD keeps them frozen, so there the reload has to bring back the early reset."""
    resets = holder.resets
    change_file(holder, "grace = 30s\\nreset-after = 1h")
    with no_reset(holder), disks.hanging(holder.number):
        holder.set_link(False)
        db.await_writes(standby)
        holder.set_link(True)
        said = db.await_view(f".*{holder}.*the host resets within.*")
    db.await_writes(standby)
    holder.attempt("sleep 10; systemctl reload raftd-lock@db", 60)
    return f"'{said}'; {await_unmount(holder, resets)}"


def panic(db: Database, holder: Guest, standby: Guest) -> str:
    holder.attempt("echo c >/proc/sysrq-trigger", 10)
    db.await_writes(standby)
    return f"{standby} has taken over"


# ---- For one storage ----

def by_hand(db: Database, holder: Guest, standby: Guest) -> str:
    """B3 and B4."""
    disk = f"/dev/disk/by-id/{disks.name_of(1)}"
    status, late = standby.attempt(f"RAFTD_FENCE=1 /usr/share/raftd/reserve {disk}")
    assert status == 1 and "above this holder's fence 1" in late, f"a late start has taken the disk: {late}"
    standby.shell("systemctl stop raftd-lock@db")
    holder.shell("systemctl stop raftd-lock@db")
    assert standby.attempt(f"mount {disk} /mnt")[0] > 0, "the disk is open to the standby after the stop"
    status, plain = standby.attempt("RAFTD_FENCE=1 /usr/share/raftd/reserve /dev/vda")
    assert status == 1 and "has no persistent reservations" in plain, plain
    holder.shell("systemctl start raftd-lock@db")
    db.await_writes(holder)
    standby.shell("systemctl start raftd-lock@db")
    return "a late start and a mount by hand have failed"


def booted_beside(db: Database, holder: Guest, standby: Guest) -> str:
    """B5. The disk does not describe its cache to a host that it shuts out."""
    standby.cut_power()
    db.settle()
    cache = f"cat {db.disk_of(standby)}/queue/write_cache"
    before = standby.shell(cache).strip()
    assert before == "write through", f"the reservation has not misled {standby}, so this fault shows nothing"
    holder.cut_power()
    db.check_flushes(db.await_writes(standby))
    return f"{standby} had '{before}', and has '{standby.shell(cache).strip()}'"


def broken_link(db: Database, holder: Guest, standby: Guest) -> str:
    """D1 to D3, and D9. The lock moves only when the standby has caught up."""
    rules = "for side in sport dport; do ip rule {} ipproto tcp $side 7789 blackhole; done"
    before = holder.shell("systemctl show -P InvocationID postgresql")
    with no_reset(holder, standby):
        refusal = standby.attempt(f"{rules.format('add')}; until drbdadm dstate db | grep -q DUnk; do sleep 1; done\n"
                                  "raftctl --timeout 5m step-down --lock db")[1]
        db.check_rows(db.await_writes(holder, standby))
        assert holder.shell("systemctl show -P InvocationID postgresql") == before, f"{holder} has stopped: {refusal}"
        said = db.await_view(f"{standby} is out: .*only {holder} has the current data.*")
        standby.shell(rules.format("delete"))
        db.settle()
        holder.shell("raftctl --timeout 5m step-down --lock db")
        db.await_writes(standby)
    return f"'{said}'; '{refusal.strip()}'"


def fail_disk(db: Database, guest: Guest, holder: Guest) -> None:
    """Each request fails, until the next boot. The holder goes on with the other disk."""
    guest.shell(f"echo offline >{db.disk_of(guest)}/device/state")
    wait_until(lambda: "Diskless" in holder.shell("sleep 1; drbdadm dstate db"), PATIENCE_S, "DRBD detaches the disk")
    db.await_writes(holder)


def await_record(db: Database, current: Guest) -> None:
    db.await_view(f"^{current}$", "raftctl get raftd-drbd/db")


def stays_down(db: Database, old: Guest, current: Guest, why: str) -> str:
    """The host with the current copy is away. It returns when the other one has refused the free lock."""
    def has_refused() -> str:
        assert not db.sql(old, "select 1"), f"{old} runs PostgreSQL from its old copy"
        view = db.voter.attempt("raftctl holder db &>/dev/null || raftctl locks")[1]
        return "".join(re.findall(f"{old} is out: .*{why}.*", view)[:1])

    said = wait_until(has_refused, PATIENCE_S, f"{old} refuses the lock")
    current.set_link(True)
    return f"'{said}'"


def lose_the_holder(db: Database, holder: Guest, standby: Guest, why: str) -> str:
    """The failed disk of the standby then works again, with its old data."""
    holder.cut_power()
    holder.set_link(False)
    standby.shell(f"echo running >{db.disk_of(standby)}/device/state\n"
                  "until drbdadm cstate db | grep -v Connected; do sleep 1; done; drbdadm attach db")
    return stays_down(db, standby, holder, why)


def standby_disk(db: Database, holder: Guest, standby: Guest) -> str:
    """D6. The link has never broken. When the standby has caught up, it takes over."""
    fail_disk(db, standby, holder)
    await_record(db, holder)
    said = lose_the_holder(db, holder, standby, f"only {holder} has the current data")
    return f"{said}; {panic(db, *db.settle())}"


def unrecorded_disk(db: Database, holder: Guest, standby: Guest) -> str:
    """D7. The holder dies before it has recorded the failure."""
    holder.shell("systemctl kill --signal=STOP raftd-drbd@db")
    fail_disk(db, standby, holder)
    return lose_the_holder(db, holder, standby, "may be old")


def holder_disk(db: Database, holder: Guest, standby: Guest) -> str:
    """D6. Both hosts then lose their power, and the one with the old copy is back first."""
    fail_disk(db, holder, holder)
    await_record(db, standby)
    for guest in (holder, standby):
        guest.cut_power()
    standby.set_link(False)
    said = stays_down(db, holder, standby, f"only {standby} has the current data")
    db.await_writes(standby)
    return f"{said}; {standby} has taken over"


# ---- The rules of reset-after ----

def lost_quorum(db: Database, holder: Guest, standby: Guest) -> str:
    """H4. The units are killed, and their stop has a proof."""
    change_file(holder, QUICK.replace(f"{RESET_S}s", "30s"))
    with no_reset(holder):
        holder.set_link(False)
        said = await_unmount(holder, holder.resets)
        time.sleep(40)  # for a wrong reset to show
        holder.set_link(True)
    return said


def without_the_key(db: Database, holder: Guest, standby: Guest) -> str:
    """A busy mount stays stuck, until a reload brings the key."""
    change_file(holder, "grace = 20s")
    keep_busy(holder)
    with no_reset(holder):
        holder.attempt("raftctl --timeout 1s step-down --lock db")
        said = db.await_view(r"is active, and is used by.*")
        time.sleep(20 + 2 * RESET_S)  # for a wrong reset to show
    with resets_itself(holder):
        holder.attempt(f"echo 'reset-after = {RESET_S}s' >/run/key; grep -v ^reset-after {FILE} | cat - /run/key "
                       f">/run/db.conf; mount --bind /run/db.conf {FILE}; systemctl reload raftd-lock@db", 60)
    return f"'{said}'"


def killed_raftctl(db: Database, holder: Guest, standby: Guest) -> str:
    """H5: in --clean-up."""
    change_file(holder, QUICK)
    keep_busy(holder)
    with resets_itself(holder):
        holder.shell("systemctl kill --signal=KILL raftd-lock@db")
    return f"{holder} has reset itself"


def shutdown(db: Database, holder: Guest, standby: Guest) -> str:
    """H5: at a shutdown."""
    change_file(holder, QUICK)
    keep_busy(holder)
    with resets_itself(holder):
        holder.attempt("systemctl --no-block start reboot.target", 30)
    return f"{holder} has reset itself"


COMMON: list[Fault] = [move, paused, stopped, hung_disk, hung_and_cut, panic]
FAULTS: dict[Storage, list[Fault]] = {
    SCSI: [*COMMON, by_hand, booted_beside, lost_quorum, without_the_key, killed_raftctl, shutdown],
    DRBD: [*COMMON, broken_link, standby_disk, unrecorded_disk, holder_disk]}
