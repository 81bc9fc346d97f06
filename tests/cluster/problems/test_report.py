"""`raftctl report`. A script stands in for journalctl, and answers by the matches that it is given."""
import json
import os
import re
import stat

import cgroups
import pytest
from exec_jobs import Exec, run
from harness import CALM, RAFTD, wait_until
from nobody import as_nobody

URI = "amqp://10.0.0.1/?token=hunter2"
JOURNALCTL = """#!/bin/sh
echo "asked for: $*"
case "$*" in
*_COMM=raftctl*) cat {dir}/exec*.err {dir}/printed 2>/dev/null;;
*_TRANSPORT=kernel*) printf 'kernel: raftd[7]: segfault at 0\\nkernel: usb 1-1: new device\\n';;
*) cat {dir}/raftd.log;;
esac
exit 0
"""


@pytest.fixture
def node(make_cluster):
    node = make_cluster(1, options={**CALM, "node.uri": f'"{URI}" x'}).formed()[1]
    (node.dir / "bin").mkdir()
    (node.dir / "bin/raftd").symlink_to(RAFTD)
    set_journalctl(node, JOURNALCTL.format(dir=node.dir))
    return node


def set_journalctl(node, text):
    (node.dir / "bin/journalctl").write_text(text)
    (node.dir / "bin/journalctl").chmod(0o755)


def report(node, *words, path=os.environ["PATH"], prefix=()):
    """Returns the finished command, and the sections of its file."""
    (node.dir / "out").mkdir(exist_ok=True)
    (node.dir / "out").chmod(0o777)
    done = node.run("report", "--config", node.conf, *words, text=True,
                    prefix=[*prefix, "env", "-C", node.dir / "out", f"PATH={node.dir}/bin:{path}"])
    assert done.returncode == 0, done
    file = node.dir / "out" / (json.loads(done.stdout)["file"] if "--json" in words else done.stdout.strip())
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    text = file.read_text()
    assert "hunter2" not in text + done.stdout + done.stderr
    titles_and_texts = re.split(r"^===== (.*)\n", text, flags=re.M)[1:]
    return done, dict(zip(titles_and_texts[::2], map(str.strip, titles_and_texts[1::2]), strict=True))


def section(sections, words):
    text, = (text for title, text in sections.items() if words in title)
    return text


@pytest.mark.smoke
def test_a_report_has_a_day_with_the_failed_check_and_the_crash(node):
    node.ok("undrain")
    check = ["--name", "billing", "--check", "echo no database; false", "--check-start", "100ms",
             "--check-interval", "100ms"]
    with Exec(node, "sleep", "600", options=check) as job:
        job.said("no database", 30)
        done, sections = report(node, "--unit", "billing", "--unit", "db.service")
    assert re.fullmatch(r"raftd-report-.+-\d{8}-\d{6}\.txt\n", done.stdout) and "read the file before" in done.stderr
    assert sections["missing in this report"] == "none"
    assert "undrain, by " in sections["raftctl history --all"] and "data_dir = " in sections["the settings"]
    assert json.loads(sections["raftctl status --json"])["node"]["id"] == 1
    assert "no database" in section(sections, "journal of raftctl")
    assert section(sections, "kernel") == "kernel: raftd[7]: segfault at 0"
    assert re.search(r"--since=-24h .*--unit raftd\* --unit billing --unit db.service\n",
                     section(sections, "raftd's units"))


@pytest.mark.skipif(bool(cgroups.why_unavailable()) or not as_nobody(), reason="needs cgroups and a second user")
@pytest.mark.skipif(".service" in cgroups.own_group(), reason="the tests run in a service")
def test_a_report_names_the_units_of_privileged_applications(node):
    with cgroups.Group() as top, cgroups.Group(top, "billing.service") as ours, \
            cgroups.Group(top, "game.service") as guest, \
            Exec(node, "sleep", "600", options=["--name", "billing"], prefix=ours.command()) as billing, \
            Exec(node, "sleep", "600", options=["--name", "game"], prefix=guest.command(*as_nobody())) as game:
        billing.running()
        game.running()
        done, sections = report(node)
        assert "add --unit" not in report(node, "--unit", "billing", node.dir / "second")[0].stderr
    assert section(sections, "units of privileged applications") == "billing.service"
    assert "add --unit billing.service" in done.stderr
    assert "_COMM=raftctl + UNIT=billing.service\n" in section(sections, "journal of raftctl") + "\n"


def test_a_report_has_no_password(node):
    """The journal also has what raftctl prints elsewhere, because earlier releases wrote that into it."""
    with Exec(node, "sleep", "600", lock="db", options=["--value", URI]):
        wait_until(lambda: node.ctl("holder", "db").code == 0, 30, "the lock is held")
        printed = run(node, "true", lock="db", options=["--wait-timeout", "0"])[2].encode()
        printed += node.run("holder", "db", "--json").stdout + node.run("leader", "--json").stdout
        assert printed.count(URI.encode()) == 3
        (node.dir / "printed").write_bytes(printed + f'\0 RAFTD_NODE_URI={URI}\n{{"value":"a\\"{URI}'.encode())
        _, sections = report(node)
    assert ": (hidden) holds db with fence" in section(sections, "journal of raftctl")
    assert json.loads(sections["raftctl locks --json"])["locks"][0]["value"] == "hidden"


@pytest.mark.parametrize("fault", ["kill", "pause"])
def test_a_report_without_raftd_has_the_rest(node, fault):
    getattr(node, fault)()
    done, sections = report(node, "--timeout", "300ms")
    assert "missing: raftd's views and history: " in done.stderr
    assert str(node.sock) in sections["missing in this report"]
    assert "data_dir = " in sections["the settings"] and "role changed" in section(sections, "raftd's units")


def test_a_report_without_systemd_says_so(node):
    (node.dir / "bin/journalctl").unlink()
    done, sections = report(node, "--json", path="/nonexistent")
    missing = json.loads(done.stdout)["missing"]
    assert len(missing) == 4 and all("journalctl" in line for line in missing) and "n1" in sections["raftctl status"]


def test_a_raftd_outside_its_unit_has_its_log_in_the_report(node):
    set_journalctl(node, '#!/bin/sh\ncase "$*" in *--unit*) exit 1;; *_COMM=raftd) echo found;; esac\n')
    assert section(report(node)[1], "raftd's process") == "found"


def test_a_slow_journal_shows_progress_and_a_long_one_is_cut(node):
    set_journalctl(node, '#!/bin/sh\ncase "$*" in *raftd*) sleep 2.5; '
                         'yes "$(printf %999s x)" | head -n 20000; echo last;; esac\n')
    done, sections = report(node)
    assert "reading the journal of raftd's units" in done.stderr
    assert "only its end" in sections["missing in this report"]
    text = section(sections, "raftd's units")
    assert text.endswith("x\nlast") and len(text) < 17 << 20


def test_a_report_overwrites_nothing(node):
    before = node.conf.read_text()
    done = node.run("report", node.conf, text=True)
    assert done.returncode and "Name a new file" in done.stderr and node.conf.read_text() == before


@pytest.mark.skipif(not as_nobody(), reason="needs a second user")
def test_a_user_without_rights_gets_the_public_views(node):
    node.ok("undrain")
    _, sections = report(node, prefix=as_nobody())
    assert "undrain, on n1" in sections["raftctl history --all"]
    assert "the units of the applications: " in sections["missing in this report"]
