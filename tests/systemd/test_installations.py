"""Package managers and needrestart on hosts that have units under a lock."""
import contextlib
import subprocess
from collections.abc import Iterator

import pytest
import shared_database
import stories
import units
from hosts import Host, wait_until
from installer import expect_needrestart_to_spare, force_debian
from stories import LOCK, NAME, await_move, await_run, await_status, runs, service, status, story

# A script of a package stays at this line until the test lets it go on.
WAITS = "touch /shared/waits; while [ -e /shared/waits ]; do sleep 0.05; done"
APT = "apt-get install --reinstall --yes"
APP = {"app.service": service()}


def build_deb(host: Host, name: str, **scripts: str) -> str:
    folder = host.root / f"root/{name}/DEBIAN"
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "control").write_text(f"Package: {name}\nVersion: 1\nArchitecture: all\nMaintainer: x\nDescription: x\n")
    for script, text in scripts.items():
        (folder / script).write_text(f"#!/bin/sh -e\n{text}\n")
        (folder / script).chmod(0o755)
    host.shell(f"dpkg-deb --build /root/{name} /shared/{name}.deb; rm -r /root/{name}")
    return f"/shared/{name}.deb"


def repack(host: Host, name: str) -> str:
    """The hosts have no mirror. The package waits after the old prerm, and before its files are replaced."""
    host.shell(f"""mkdir -p /root/again/DEBIAN; cd /root/again
        dpkg -L {name} | tar -c --no-recursion --ignore-failed-read -T - 2>/dev/null | tar -x
        dpkg -s {name} | grep -v '^Status:' >DEBIAN/control
        for file in /var/lib/dpkg/info/{name}.p*; do cp $file DEBIAN/${{file##*.}}; done
        [ -e DEBIAN/preinst ] || install <(echo '#!/bin/sh') DEBIAN/preinst
        sed -i -e '\\|/shared/waits|d' -e '1a {WAITS}' DEBIAN/preinst
        dpkg-deb -Znone --build . /shared/{name}.deb; rm -r /root/again""")
    return f"/shared/{name}.deb"


@contextlib.contextmanager
def installing(host: Host, command: str) -> Iterator[None]:
    """The block runs while the command is at WAITS. The command has to succeed."""
    waits = host.shared / "waits"
    with subprocess.Popen(host.command("sh", "-c", command), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True) as process:
        try:
            wait_until(lambda: waits.exists() or process.poll() is not None, 60, f"{command} waits")
            if process.returncode is None:
                yield
        finally:
            has_waited = waits.exists()
            waits.unlink(missing_ok=True)
            try:
                said = process.communicate(timeout=120)[0]
            finally:
                process.kill()
        assert has_waited and process.returncode == 0, said


def await_out(host: Host, why: str, program: str) -> None:
    def has_started() -> bool:
        return bool(host.run("pidof", program, check=False))

    wait_until(lambda: not has_started(), 30, f"{host} has stopped {program}")
    wait_until(lambda: has_started() or why in status(host), 30, f"{host} is out: {why}")
    assert not has_started(), f"{host} has started {program} during the installation"
    wait_until(lambda: why in host.shell("raftctl locks"), 30, "raftctl locks has the reason")


@pytest.mark.soak
def test_reinstallation(hosts):
    """Debian's PostgreSQL. Two servers on the shared disk would fail the count of rows."""
    package = "postgresql-" + hosts[0].run("ls", "/etc/postgresql").strip()
    why, rows = f"dpkg is installing {package}", []

    def serves(host: Host) -> None:
        rows.append(host)
        shared_database.add_row(hosts, host, len(rows))
        files = host.shell("for pid in $(pidof postgres); do readlink /proc/$pid/exe || true; done")
        assert "(deleted)" not in files, f"{host} runs a deleted file"

    with shared_database.postgresql_story(hosts) as (first, second):
        command = f"{APT} {repack(first, package)}"
        with installing(first, command):  # with a standby
            await_move(first, second)
            await_out(first, why, "postgres")
            serves(second)
        assert units.await_holder([first, second], NAME) == second, "the lock stays on the standby"
        first.run("systemctl", "stop", LOCK)
        with installing(second, command):  # without one
            await_out(second, why, "postgres")
        serves(second)
        first.run("systemctl", "start", LOCK)
        units.await_holder([first, second], NAME)
        first.shell(f"raftctl pause {NAME}")
        with installing(second, command):  # in a pause
            wait_until(lambda: not second.run("pidof", "postgres", check=False), 30, "the package has stopped it")
            await_status(first, f"paused on {second}")
            assert not first.run("pidof", "postgres", check=False), "the standby starts nothing"
        assert f"runs on {second}" in first.shell(f"raftctl resume {NAME}"), "the lock has stayed"
        serves(second)


def test_installation_on_a_standby(hosts):
    """Only its scripts show that the package has to do with the unit. Its postinst meets a closed gate."""
    with story(hosts, "unit = app.service\n", APP) as (holder, standby):
        own = build_deb(standby, "vendor", preinst=f'[ "$1" = install ] || {{ {WAITS}; }}', prerm="systemctl stop app",
                        postinst="systemctl restart app.service")
        before = status(holder)
        for host in (holder, standby):
            host.run("dpkg", "-i", own)
        assert units.await_holder([holder, standby], NAME) == holder and status(holder) == before, "a restart stays"
        with installing(standby, f"dpkg -i {own}"):
            await_out(standby, "dpkg is installing vendor", "flock")
            assert "" != holder.fails(f"raftctl step-down --lock {NAME}"), "the lock does not go there"
        units.await_holder([holder, standby], NAME)

        with installing(standby, f"dpkg -i {own}; [ $? = 137 ]"):
            standby.run("pkill", "-KILL", "-x", "dpkg")
        await_status(standby, "dpkg has left vendor half installed")
        with installing(standby, f"dpkg -i {own}"):
            pass
        units.await_holder([holder, standby], NAME)

        with installing(standby, "dpkg -i " + build_deb(standby, "unrelated", postinst=WAITS)):
            assert stories.step_down([holder, standby]) == standby, "another package keeps no host out"
        for host in (holder, standby):
            host.run("dpkg", "--purge", "vendor", "unrelated")


def test_rpm(hosts):
    """Debian's rpm has its database in the home directory, unless it is told otherwise."""
    spec = "Name: vendor\nVersion: 1\nRelease: 1\nSummary: x\nLicense: MIT\nBuildArch: noarch\n%description\n%files\n"
    with story(hosts, "unit = app.service\n", APP) as (holder, standby):
        standby.run("systemctl", "stop", LOCK)
        (holder.root / "root/vendor.spec").write_text(f"{spec}%pre\nsystemctl stop app; {WAITS}\n"
                                                      "%post\nsystemctl start app\n")
        holder.shell("HOME=/root rpmbuild -bb --define '_rpmdir /root' /root/vendor.spec")
        force = force_debian(holder)
        with installing(holder, f"rpm --dbpath /var/lib/rpm -i --force {force} --nodeps /root/noarch/vendor*"):
            await_out(holder, "rpm is installing packages, and a unit has stopped", "flock")
            assert not runs(holder, "app"), "the unit stays down"
        await_run(holder, "app")


def test_needrestart(hosts):
    with story(hosts, "unit = app.service\n", APP) as (holder, _):
        holder.install()
        expect_needrestart_to_spare(holder, "raftd", LOCK)
