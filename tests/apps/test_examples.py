"""The installed examples and units work with the programs that read them."""
import ast
import os
import re
import subprocess

import pytest

import shipped
from certs import Certs
from harness import CALM, RAFTCTL, RAFTD, ROOT

EXAMPLES = shipped.example()
UNITS = sorted([*shipped.unit().glob("*.service"), *shipped.unit().glob("*.timer"), *EXAMPLES.glob("*.service")])
BARRIER = EXAMPLES / "raftd-power@.service"  # it runs no application
SHELL = sorted(EXAMPLES.glob("*.sh"))


def name(path):
    return path.name


def run(*words, **options):
    return subprocess.run([*map(str, words)], capture_output=True, text=True, check=False, timeout=60, **options)


@pytest.mark.heavy
@pytest.mark.parametrize("unit", UNITS, ids=name)
def test_systemd_accepts_the_unit(unit, tmp_path):
    """With the other units, and with programs that exist here. systemd only prints a line for an
    unknown key."""
    for path in UNITS:
        text = re.sub(r"(/\S+/|(?<=Start=))raftctl\b", str(RAFTCTL), path.read_text())
        text = re.sub(r"/\S+/raftd (?=-c)", f"{RAFTD} ", text).replace("/usr/bin/app", "/bin/true")
        text = re.sub(r"=/\S+/share/raftd/", f"={shipped.share()}/", text)
        text = text.replace("=/usr/local/sbin/raftd-power", f"={EXAMPLES}/power.sh")
        text = text.replace("=/usr/local/bin/sidecar.py", f"={EXAMPLES}/sidecar.py")
        (tmp_path / path.name).write_text(text)
    done = run("systemd-analyze", "verify", "--man=no", tmp_path / unit.name)
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")


@pytest.mark.parametrize("unit", sorted({*EXAMPLES.glob("*.service")} - {BARRIER}), ids=name)
def test_unit_starts_the_application_again(unit):
    """After each end with any exit status: a crash of Go has 2. Only failures of raftctl itself are final."""
    said = dict(re.findall(r"^(\w+)=(.*)$", unit.read_text(), re.M))
    assert (said["Restart"], said["StartLimitIntervalSec"]) == ("always", "0")
    lasting = {"125", "126", "127"} if re.search("raftctl (exec|lock)", said["ExecStart"]) else set()
    assert set(said.get("RestartPreventExitStatus", "").split()) == lasting


@pytest.mark.parametrize("unit", UNITS, ids=name)
def test_unit_starts_no_raftd(unit):
    """An operator may have stopped or disabled it, as on a removed member."""
    assert not re.search(r"^(Wants|Requires|BindsTo|Upholds)=.*\braftd\.service", unit.read_text(), re.M)


@pytest.mark.parametrize("unit", [x for x in UNITS if re.search(r"^Exec.*raftctl", x.read_text(), re.M)], ids=name)
def test_unit_can_connect_with_the_mode_0660(unit):
    """It runs as root with all capabilities, or it has the group."""
    said = dict(re.findall(r"^(\w+)=(.*)$", unit.read_text(), re.M))
    is_restricted = said.keys() & {"User", "DynamicUser", "CapabilityBoundingSet"}
    assert not is_restricted or "raftd" in (said.get("Group"), said.get("SupplementaryGroups"))


def test_the_pause_for_a_floating_address_follows_sigkill():
    """systemd runs ExecStop only after an end that counts as a success."""
    said = dict(re.findall(r"^(\w+)=(.*)$", (EXAMPLES / "lock-address.conf").read_text(), re.M))
    assert "sleep" in said["ExecStop"] and "SIGKILL" in said["SuccessExitStatus"].split()


@pytest.mark.heavy
@pytest.mark.parametrize("conf", sorted(EXAMPLES.glob("haproxy*.cfg")), ids=name)
def test_haproxy_accepts_its_configuration(conf):
    done = run("haproxy", "-c", "-f", conf)
    assert done.returncode == 0 and "WARNING" not in done.stdout + done.stderr, done


@pytest.mark.parametrize("script", SHELL, ids=name)
def test_shell(script):
    assert os.access(script, os.X_OK) and script.read_text().startswith("#!/bin/sh\n")
    done = run("shellcheck", script)
    assert done.returncode == 0, done.stdout


def test_python_is_of_the_standard_library():
    path = EXAMPLES / "sidecar.py"
    assert os.access(path, os.X_OK)
    names = {alias.name.partition(".")[0] for node in ast.walk(ast.parse(path.read_text()))
             if isinstance(node, ast.Import) for alias in node.names}
    assert names == {"contextlib", "http", "json", "logging", "os", "socket", "ssl", "threading", "time", "urllib"}


INDEX = ROOT / "docs/README.md"
# As it is installed.
MANUAL = sorted({*ROOT.glob("docs/*.md"), *ROOT.glob("docs/reference/*.md")} - {ROOT / "docs/rules.md", INDEX})
PAGES = [INDEX, *MANUAL, *sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/design/*.md")])]


def anchors(page):
    headings = re.findall(r"^#+ (.*)", page.read_text(), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_page_names_what_exists(page):
    """The links of the manual also work where it is installed."""
    text = page.read_text()
    for path in re.findall(r"(?<![\w./])(?:conf|docs)/[\w./-]*\w", text):
        assert (ROOT / path).exists(), path
    for name, anchor in re.findall(r'(?:\]\(|src="|srcset=")(?!https?:)([^)"#]*)#?([^)"]*)', text):
        target = (page.parent / name).resolve() if name else page
        assert target.exists() and (not anchor or anchor in anchors(target)), f"{name}#{anchor}"
        assert page not in MANUAL or target in MANUAL or target.parent.name == "pictures", name


def test_the_index_leads_to_each_page():
    """ARCHITECTURE.md lists the pages of the design."""
    linked = {(page.parent / name).resolve() for page in (INDEX, ROOT / "ARCHITECTURE.md")
              for name in re.findall(r"\]\(([^)#]+)", page.read_text())
              if page == INDEX or name.startswith("docs/design/")}
    assert set(PAGES) - linked == {INDEX, ROOT / "README.md"}
    for manual in (ROOT / "conf/man").iterdir():
        assert f"| [`{manual.name.rsplit('.', 2)[0]}`](" in INDEX.read_text()


def test_the_manual_shows_what_status_prints(make_cluster, tmp_path):
    trio = make_cluster(3, options=CALM)
    Certs(tmp_path / "certs").use(trio)
    trio.formed()
    sample = re.findall(r"^\$ raftctl status\n(.*?)^```", (ROOT / "docs/monitoring.md").read_text(), re.M | re.S)[-1]

    def words(text):
        """The first word of each line of the first part, and the column names of the table."""
        facts, table = text.split("\n\n")
        return [line.split()[0] for line in facts.splitlines()] + table.splitlines()[0].split()

    assert words(sample) == words(trio.leader().run("status", text=True).stdout)


def test_fence_is_refused_as_the_page_says(single):
    text = (ROOT / "docs" / "leader-discovery.md").read_text()
    said = re.search(r"^raftctl: put: stale_fence: the term is (\d+) now$", text, re.M)
    assert said
    term = single[1].status()["term"]
    done = single[1].run("put", "jobs/7", "done", "--fence", term - 1, text=True)
    assert (done.returncode, done.stderr) == (1, said.group().replace(said.group(1), str(term)) + "\n")


def test_documented_certificates_pass_strict_checks(tmp_path):
    """Python uses strict checks by default since 3.13."""
    blocks = re.findall(r"^```sh\n(openssl .*?)^```$", (ROOT / "docs/tls.md").read_text(), re.M | re.S)
    Certs(tmp_path, ids="")
    for commands in blocks:
        done = run("sh", "-e", "-c", commands, cwd=tmp_path)
        assert done.returncode == 0, done.stderr
    certificate = tmp_path / "node.crt"
    done = run("openssl", "verify", "-x509_strict", "-purpose", "sslserver",
               "-CAfile", tmp_path / "ca.crt", certificate)
    assert done.returncode == 0, done.stderr
    for path, usage in ((tmp_path / "ca.crt", "Certificate Sign"), (certificate, "Digital Signature")):
        text = run("openssl", "x509", "-in", path, "-noout", "-text").stdout
        assert usage in text
        for extension in ("Basic Constraints: critical", "Key Usage: critical", "Subject Key Identifier",
                          "Authority Key Identifier"):
            assert text.count(f"X509v3 {extension}") == 1, (path.name, extension)
