"""The files of `meson install`, and the properties of the systemd units."""
import configparser
import os
import re
import subprocess

import pytest

import gate_files
import manual_paths
import readme
import shipped
from harness import BUILD, EXIT_CONFIG, EXIT_DATA, EXIT_USAGE, RAFTCTL, RAFTD, ROOT
from release_files import VERSION
from releases import PREVIOUS

UNIT = shipped.unit("raftd.service")


def run(*words, **options):
    return subprocess.run([*map(str, words)], capture_output=True, text=True, check=False, timeout=120, **options)


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    root = tmp_path_factory.mktemp("root")
    install(root)
    return root


def install(root):
    done = run("meson", "install", "-C", BUILD, "--no-rebuild", env={**os.environ, "DESTDIR": str(root)})
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def prefix_of(root):
    return next(root.rglob("sbin")).parent


def test_all_files_are_installed(installed):
    """All but docs/rules.md and the index, which name files of the repository."""
    prefix = prefix_of(installed)
    for path in ("sbin/raftd", "bin/raftctl", "lib/systemd/system/raftd.service",
                 "lib/systemd/system/raftd-wait-online.service", "lib/systemd/system/raftd-follow.service",
                 "lib/systemd/system/raftd-api.socket", "lib/systemd/system/raftd-lock@.service",
                 "lib/systemd/system/raftd-leftover@.service", "share/man/man7/raftd-api.7",
                 "lib/systemd/system/raftd-backup.service", "lib/systemd/system/raftd-backup.timer",
                 "lib/systemd/system/raftd-reboot.service", "lib/systemd/system/raftd-reboot.timer",
                 "lib/systemd/system/raftd-maintain.service", "lib/systemd/system/raftd-step-down.service",
                 "lib/systemd/system/raftd-reserve@.service", "share/raftd/reserve",
                 "lib/systemd/system/raftd-drbd@.service", "share/raftd/drbd",
                 "lib/sysusers.d/raftd.conf", "share/raftd/raftd.conf", "share/man/man8/raftd.8",
                 "share/man/man1/raftctl.1", "share/man/man5/raftd.conf.5", "share/man/man7/raftd-http.7",
                 "share/man/man7/raftd-recovery.7", "share/bash-completion/completions/raftctl",
                 "share/zsh/site-functions/_raftctl", "share/fish/vendor_completions.d/raftctl.fish",
                 *(f"share/doc/raftd/{page.name}" for page in (ROOT / "docs").glob("*.md")
                   if page.name not in ("rules.md", "README.md")),
                 *(f"share/doc/raftd/reference/{page.name}" for page in ROOT.glob("docs/reference/*")),
                 *(f"share/doc/raftd/pictures/{picture.name}" for picture in ROOT.glob("docs/pictures/*")),
                 "share/doc/raftd/prometheus/raftd.rules.yml", "share/doc/raftd/grafana/raftd.json"):
        assert (prefix / path).is_file(), path
    for check in "maintain.d/lavinmq", "maintain.d/patroni", "patroni-check.py":
        assert os.access(prefix / "share/raftd" / check, os.X_OK), check
    for example in (x for x in (ROOT / "conf/examples").rglob("*") if x.is_file()):
        copy = prefix / "share/doc/raftd/examples" / example.relative_to(ROOT / "conf/examples")
        assert os.access(copy, os.X_OK) == os.access(example, os.X_OK), copy
    # No other program of the build, and no test.
    assert {x.name for x in [*(prefix / "bin").iterdir(), *(prefix / "sbin").iterdir()]} == {"raftctl", "raftd"}


def test_it_has_what_the_manual_names(installed):
    assert manual_paths.faults(prefix_of(installed)) == []


def test_the_configuration_is_never_replaced(tmp_path):
    conf = tmp_path / "etc/raftd/raftd.conf"
    assert f"Created {conf}" in install(tmp_path)
    assert conf.read_text() == (ROOT / "conf/raftd.conf").read_text() and conf.stat().st_mode & 0o777 == 0o644
    conf.write_text("[node]\nid = 7\n")
    assert f"Kept {conf}" in install(tmp_path)
    assert conf.read_text() == "[node]\nid = 7\n"


def test_the_units_are_where_systemd_reads_them_at_boot(tmp_path):
    install(tmp_path)
    units = list((tmp_path / gate_files.LOCAL).iterdir())
    assert len(units) == 14
    for original in units:
        assert (tmp_path / gate_files.ATTACHED / original.name).read_text() == original.read_text()


def test_a_unit_that_cannot_be_copied_is_a_warning(tmp_path):
    gate_files.write(tmp_path, gate_files.ATTACHED, "no directory")
    assert f"warning: cannot write {tmp_path / gate_files.ATTACHED}/raftd.service" in install(tmp_path)


@pytest.mark.parametrize(("running", "is_host_by_host"), [
    ("0.1.0", False), ("0.9.0", False), ("0.9.10", False), (PREVIOUS.name, True), (VERSION, True), ("0.100.0", True),
    ("1.0.0", True), ("", True)])
def test_the_packages_advise_a_host_by_host_upgrade_only_from_a_supported_release(running, is_host_by_host):
    """If raftd does not report its version, the advice names the condition."""
    done = run("sh", "-euc", f""". {shipped.share("package-functions")}
        is_active() {{ [ "$1" = raftd.service ]; }}
        raftctl() {{ echo raftctl {VERSION}; [ -z "{running}" ] || echo raftd {running}; }}
        say_how_to_restart""")
    assert (done.returncode, done.stderr) == (0, "")
    for advice in "raftctl maintain", "--few-voters", "--stop-services":
        assert (advice in done.stdout) == is_host_by_host
    assert "--force" not in done.stdout
    assert (f"raftd {running} still runs. Do not restart" in done.stdout) != is_host_by_host
    assert (f"before {PREVIOUS.name}, follow upgrading.md" in done.stdout) == (not running)


@pytest.mark.parametrize(("file", "line"), [
    ("daemon/base/releases.h", '#define RELEASE_PREVIOUS "{}"'), ("conf/package-functions", "previous_release={}"),
    ("conf/ansible/roles/raftd/vars/main.yml", 'raftd_previous_release: "{}"')])
def test_all_files_name_the_same_previous_release(file, line):
    assert line.format(PREVIOUS.name) in (ROOT / file).read_text().splitlines()


def test_only_its_owner_can_write_the_directory_of_the_locks(installed):
    """raftctl refuses a file in any other directory."""
    text = (prefix_of(installed) / "lib/systemd/system/raftd-lock@.service").read_text()
    directory = installed / re.search(r"--config /(\S+)/%i.conf$", text, re.M).group(1)
    assert [x.stat().st_mode & 0o7777 for x in (directory, directory.parent)] == [0o755, 0o755]


@pytest.mark.parametrize("user", [0, 65534])
def test_a_normal_user_installs_a_service_without_a_configuration(user):
    """They may own /usr/local, but not /etc. For root it is an error if the directory cannot be written."""
    if user != os.getuid() and os.getuid() != 0:
        pytest.skip("only root can be another user")
    done = run("setpriv", f"--reuid={user}", "sh", "-s", "/proc/raftd/raftd.conf",
               input=(ROOT / "conf/create-missing-config").read_text(),
               env={**os.environ, "MESON_SOURCE_ROOT": str(ROOT)})
    assert (done.returncode == 0) is (user != 0), done.stderr
    assert ("Copy share/raftd/raftd.conf" in done.stdout) is (user != 0)


def test_the_configuration_below_a_prefix_names_its_own_paths(tmp_path):
    prefix = tmp_path / "a & b #1"
    done = run(ROOT / "conf/create-missing-config", prefix / "etc/raftd.conf", prefix / "lib/raftd", "/run/a b.sock",
               env={**os.environ, "MESON_SOURCE_ROOT": str(ROOT), "DESTDIR": str(tmp_path)})
    assert done.returncode == 0, done.stderr
    dumped = run(RAFTD, "-c", f"{tmp_path}{prefix}/etc/raftd.conf", "--dump-config").stdout
    assert re.search(rf'^data_dir = "?{re.escape(str(prefix))}/lib/raftd\b', dumped, re.M), dumped
    assert re.search(r'^socket = "?/run/a b.sock\b', dumped, re.M), dumped


@pytest.mark.parametrize("name", ["raftd", "raftd-backup", "raftd-follow", "raftd-lock@", "raftd-maintain",
                                  "raftd-leftover@", "raftd-reboot", "raftd-step-down", "raftd-wait-online"])
def test_units_name_what_is_installed(installed, name):
    text = (prefix_of(installed) / f"lib/systemd/system/{name}.service").read_text()
    program = re.search(r"^Exec(?:Start=|Stop=-)(?:.*\|\| exec )?(\S+)", text, re.M).group(1)
    assert (installed / program[1:]).is_file(), program
    assert os.path.dirname(program) in re.search(r"^RequiresMountsFor=(.*)", text, re.M).group(1).split()
    for page, section in re.findall(r"man:([\w.-]+)\((\d)\)", text):
        assert (prefix_of(installed) / f"share/man/man{section}/{page}.{section}").is_file()


def unit():
    parser = configparser.RawConfigParser(strict=False)
    parser.optionxform = str
    parser.read(UNIT)
    return parser["Service"]


def seconds(text):
    number, unit_name = re.fullmatch(r"(\d+)(s|min)", text).groups()
    return float(number) * (60 if unit_name == "min" else 1)


@pytest.mark.parametrize("path", [UNIT, shipped.unit("raftd-backup.service")], ids=lambda path: path.name)
def test_exposure(path):
    done = run("systemd-analyze", "security", "--offline=true", "--threshold=15", path)
    assert done.returncode == 0, done.stdout.splitlines()[-1]


def test_service_promises(tmp_path):
    service = unit()
    assert service["Type"] == "notify" and service["Restart"] == "on-failure"
    assert {int(x) for x in service["RestartPreventExitStatus"].split()} == {EXIT_USAGE, EXIT_CONFIG, EXIT_DATA}
    conf = tmp_path / "raftd.conf"
    conf.write_text("[node]\nid = 1\n")
    dumped = run(RAFTD, "-c", conf, "--dump-config").stdout
    assert seconds(service["TimeoutStopSec"]) >= 90 + 2 * 5, "for the programs, and for the hand-over"
    # The unit and the configuration have the same paths.
    assert f"data_dir = /var/lib/{service['StateDirectory']}\n" in dumped
    assert f"socket = /run/{service['RuntimeDirectory']}/raftd.sock\n" in dumped
    # Each of these would break raftd: it identifies clients by uid, and map_size is address space.
    for key in ("DynamicUser", "PrivateUsers", "LimitAS"):
        assert key not in service
    # A core dump would contain values and the key of [tls].
    assert service["LimitCORE"] == "0"
    # The directory may be mounted into the containers of sidecars.
    assert service["RuntimeDirectoryPreserve"] == "yes"


@pytest.mark.parametrize("program", [RAFTD, RAFTCTL], ids=lambda path: path.name)
def test_no_addition_of_debian_to_inih_is_used(program):
    """Upstream's inih has only functions whose names begin with ini_parse."""
    used = re.findall(r" (ini_\w+)", run("nm", "--dynamic", program).stdout)
    assert used == ["ini_parse_stream"]


def test_the_http_server_of_libevent_is_not_used():
    """The package accepts a libevent that has CVE-2026-63388 in that code."""
    used = run("nm", "--dynamic", RAFTD).stdout
    assert " event_add" in used and not re.findall(r" (?:evhttp|bufferevent)_\w+", used)


def test_the_package_gives_the_commands_of_the_readme():
    """tests/systemd runs those."""
    commands = re.findall(r"^    ((?:raftctl|systemctl) .*)", (ROOT / "debian/README.Debian").read_text(), re.M)
    assert commands[:3] == readme.block("raftctl init")
    assert commands[3:] == [readme.line("--now raftd-backup.timer", "docs/recovery.md"),
                            readme.line("--now raftd-reboot.timer", "docs/recipes.md")]
    assert re.findall(r"^    (raftctl .*)", (ROOT / "conf/archive/README").read_text(), re.M) == commands[:3]


def test_the_package_names_all_build_dependencies():
    """A clean build host has only what debian/control names."""
    lists = run("bash", "-c", '. "$1"; printf "%s\\n" "${packages_build[@]}"', "bash", ROOT / "scripts/packages").stdout
    control = (ROOT / "debian/control").read_text().partition("\n\n")[0]
    named = set(re.findall(r"(?:^|\|) ([a-z0-9+-]+)(?=,| \|)", control, re.M))
    essential = {"gcc", "libc6-dev", "ninja-build"}  # part of build-essential and meson
    assert set(lists.split()) - essential - {"libcmocka-dev"} <= named
