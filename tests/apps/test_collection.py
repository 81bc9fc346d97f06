"""The collection for Ansible, without hosts. tests/systemd/test_playbook.py runs its role."""
import json
import os
import re
import runpy
import shlex
import shutil
import subprocess

import pytest
import yaml

import shipped
from harness import RAFTCTL
from release_files import VERSION
from releases import PREVIOUS

COLLECTION = shipped.doc("ansible")
ROLE = COLLECTION / "roles/raftd"
FILTERS = runpy.run_path(str(COLLECTION / "plugins/filter/plan.py"))
HOST = {"processor": "x86_64", "package_kinds": ["deb", "archive"], "status": None, "services": [], "lacks": [],
        "installed": None, "running": None}


def ansible(directory, *words):
    env = {"PATH": "/usr/bin:/bin", "LC_ALL": "C.UTF-8", "HOME": str(directory),
           "ANSIBLE_COLLECTIONS_SCAN_SYS_PATH": "no", "ANSIBLE_COLLECTIONS_PATH": f"{directory}/collections"}
    return subprocess.run(words, cwd=directory, env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, check=False, timeout=600)


def succeeds(directory, *words):
    done = ansible(directory, *words)
    assert done.returncode == 0, done.stdout
    return done.stdout


@pytest.mark.heavy
def test_it_is_installed_from_git_and_passes_the_linter(tmp_path):
    clone = tmp_path / "raftd"
    shutil.copytree(COLLECTION, clone / "conf/ansible")
    for words in (["init"], ["add", "."], ["-c", "user.name=test", "-c", "user.email=test", "commit", "-m", "all"]):
        succeeds(clone, "git", *words)
    succeeds(tmp_path, "ansible-galaxy", "collection", "install", f"git+file://{clone}#/conf/ansible")
    assert re.search(rf"raftd.cluster +{VERSION}\b", succeeds(tmp_path, "ansible-galaxy", "collection", "list"))

    example = shutil.copytree(shipped.example("ansible"), tmp_path / "example")
    tags = succeeds(tmp_path, "ansible-playbook", "-i", example / "inventory.yml", example / "site.yml", "--list-tags")
    assert "raftd_install, raftd_members, raftd_services" in tags
    page = succeeds(tmp_path, "ansible-doc", "-t", "role", "raftd.cluster.raftd")
    defaults = (COLLECTION / "roles/raftd/defaults/main.yml").read_text()
    assert {*re.findall(r"^ *[-=]? (raftd_\w+)", page, re.M)} >= {*re.findall(r"^(\w+):", defaults, re.M)}
    said = succeeds(tmp_path, "env", "-C", clone / "conf/ansible", "ansible-lint", "--offline", "--strict")
    assert "0 failure" in said


@pytest.fixture(name="plan")
def _plan(tmp_path):
    def plan(**given):
        return FILTERS["plan"]({"host": "web1", "name": "", "address": "10.0.0.1", "cluster": "prod",
                                "package": "raftd*", "directories": [str(tmp_path)], "is_learner": None,
                                **dict.fromkeys(["settings", "applications", "services", "checks", "locks"]), **given})
    for name in ("billing", "raftd.deb"):
        (tmp_path / name).touch()
    return plan


def objections(own, host=None, away=(), remove=(), names=("web1",)):
    group = {"names": names, "away": away, "remove": remove, "previous": PREVIOUS.name}
    return " ".join(FILTERS["objections"]({"web1": own}, {"web1": {**HOST, **(host or {})}}, group))


@pytest.mark.parametrize("host, name, address", [
    ("web1", "web1", "web1:7400"), ("10.0.0.1", "host-10-0-0-1", "10.0.0.1:7400"), ("7", "host-7", "7:7400"),
    ("fd00::1", "host-fd00-1", "[fd00::1]:7400")])
def test_a_host_gets_a_name_and_a_port(plan, host, name, address):
    own = plan(host=host, address=host)
    assert (own["name"], own["address"]) == (name, address) == (name, plan(address=address)["address"])


@pytest.mark.parametrize("given, words", [
    ({"applications": {"a": "missing"}}, "the controller has no file missing"),
    ({"applications": {"a": {"command": "x", "unit": "x.service"}}}, "needs exactly one of"),
    ({"applications": {"a": {"command": "x", "arg": "y"}}}, "a has arg."),
    ({"applications": {"a": {"command": "x 'y"}}}, "No closing quotation"),
    ({"applications": {"a b": "billing"}}, "use only letters"),
    ({"applications": {"raftd": "billing"}}, "not that of raftd's units"),
    ({"applications": {"a": {"file": "billing", "state": "stopped"}}}, "present or absent"),
    ({"applications": {"a": "billing"}, "services": {"a": {"Environment": {"A": 1}}}}, "one line of text"),
    ({"applications": {"a": "billing"}, "checks": {"a": "x\ny"}}, "one line of text"),
    ({"applications": {"a": {"unit": "a.service"}}, "locks": {"a": {"ttl": "3s"}}}, "a lock of that name already"),
    ({"locks": {"a": {"address": "10.0.0.9/24"}, "b": {"address": "10.0.0.9"}}}, "the locks have 10.0.0.9 twice"),
    ({"applications": {"a": {"unit": "x"}}, "locks": {"b": {"unit": "x.service"}}}, "the locks have x.service twice"),
    ({"applications": {"a": "billing"}, "locks": {"b": {"unit": "a"}}}, "the role's unit for the application a"),
    ({"locks": {"a": "address = 10.0.0.9"}}, "has to have keys and values"),
    ({"settings": {"election_timeout": "1s"}}, "raftd_settings.election_timeout has to have keys and values"),
    ({"locks": {"a": {"unsupervised": "x"}}}, "raftd_locks.a.unsupervised is 'x', but it has to be yes or no"),
    ({"settings": yaml.safe_load("admin: {mode: 0660}")}, "raftd_settings.admin.mode is the number 432"),
    ({"applications": {"a": "billing"}, "services": yaml.safe_load("a: {UMask: 0027}")}, "UMask is the number 23"),
    ({"applications": {"a": "billing"}, "services": {"a": {"StateDirectoryMode": 0o770}}}, "octal digits in quotes"),
    ({"applications": yaml.safe_load("a: {command: x, label: 1.10}")}, "a.label is the number 1.1"),
    ({"locks": yaml.safe_load("a: {label: 1.10}")}, "a.label is the number 1.1"),
    ({"applications": {"a": "billing"}, "settings": {"admin": {"mode": "0640"}}}, "a could not connect to raftd"),
    ({"is_learner": True}, "a cluster needs a voter"),
    ({"package": "other*"}, "has no deb or archive for x86_64")])
def test_a_mistake_in_the_variables_is_an_objection(plan, given, words):
    assert not objections(plan()) and words in objections(plan(**given))


def test_a_list_repeats_its_key(plan):
    own = plan(applications={"a": {"command": "x", "service": {"Environment": ["A=1", "B=2"], "PrivateTmp": False}}},
               locks={"b": {"unit": ["x.mount", "y.service"], "force": True}})
    assert own["applications"]["a"]["service"] == [["Environment", "A=1"], ["Environment", "B=2"], ["PrivateTmp", "no"]]
    assert own["locks"]["b"] == [["unit", "x.mount"], ["unit", "y.service"], ["force", "yes"]]


def test_the_items_of_a_list_reach_the_program_as_they_are(plan):
    own = plan(applications={"a": {"command": "x", "args": [True, "> ", "$A"],
                                   "service": {"Environment": ["A=b c", "B=5%$"], "ReadWritePaths": "%S/x"}}})
    assert own["applications"]["a"]["arguments"] == '-- x true "> " "$$A"'
    assert own["applications"]["a"]["service"] == [["Environment", '"A=b c"'], ["Environment", '"B=5%%$"'],
                                                   ["ReadWritePaths", "%S/x"]]


def test_the_label_of_a_file_is_its_name_unless_one_is_given(plan, tmp_path):
    for name in ("a-1.0", "b"):
        (tmp_path / name).touch()
    own = plan(applications={"a": str(tmp_path / "a-1.0"), "b": str(tmp_path / "b"), "c": {"command": "x"},
                             "d": {"command": "x", "label": "5% off"}, "e": {"unit": "e", "label": "v2"}})
    assert [each["label"] for each in own["applications"].values()] == [
        "RAFTCTL_LABEL=a-1.0", "RAFTCTL_LABEL=da39a3ee", None, '"RAFTCTL_LABEL=5%% off"']
    assert ["label", "v2"] in own["locks"]["e"]


def test_overrides_are_variables_that_the_previous_release_ignores(plan):
    own = plan(applications={"a": {"command": "docker run a", "unsupervised": True},
                             "b": {"unit": "b", "unsupervised": False}}, locks={"c": {"barrier": "none", "ttl": "3s"}})
    assert own["locks"] == {"b": [["unit", "b"]], "c": [["ttl", "3s"]]}
    assert [(each["path"].split("/")[4], each["setting"]) for each in FILTERS["drop_ins"](own)] == [
        ("a.service.d", "RAFTCTL_UNSUPERVISED=yes"), ("raftd-lock@c.service.d", "RAFTCTL_BARRIER=none")]
    assert FILTERS["lock_check"]("c", own, HOST, []).startswith("env RAFTCTL_BARRIER=none raftctl lock c ")
    own = plan(locks={"c": {"barrier": ["a@b\\x2dc", "d"]}})
    assert [each["setting"] for each in FILTERS["drop_ins"](own)] == ['"RAFTCTL_BARRIER=a@b\\\\x2dc d"']


def test_the_accounts_of_the_api_are_one_line(plan):
    assert plan(settings={"api": {"allow": ["postgres", 120]}})["settings"]["api"] == [["allow", "postgres, 120"]]


def test_a_misspelt_variable_is_named():
    known = ["raftd_locks", "raftd_name", "raftd_applications"]
    assert FILTERS["misspelt"](["raftd_lock", "raftd_name", "raftd_version", "raftd_plan"], known) == [
        "The role does not know raftd_lock. Did you mean raftd_locks?"]


def test_a_lock_gets_no_unit_that_another_service_still_has(plan):
    host = {"services": [{"kind": "lock", "name": "a", "is_enabled": True, "gated": ["x.service"]}]}
    assert "cannot leave the lock a" in objections(plan(locks={"a": {}, "b": {"unit": "x"}}), host)
    assert not objections(plan(locks={"a": {"state": "absent"}, "b": {"unit": "x"}}), host)
    assert FILTERS["freed_units"](plan(locks={"a": {}}), host) == [{"name": "a", "units": ["x.service"]}]
    assert FILTERS["freed_units"](plan(locks={"a": {"unit": "x"}}), host) == []
    host = {"services": [{"kind": "application", "name": "x", "unit": "x.service", "is_enabled": True}]}
    changed = plan(applications={"x": {"state": "absent"}}, locks={"x": {"unit": "x.service"}})
    assert "the role's unit for the application x" in objections(changed, host)


@pytest.mark.parametrize("kind", ["application", "lock"])
def test_a_new_service_needs_the_end_of_one_that_the_inventory_lacks(plan, kind):
    host = {"services": [{"kind": kind, "name": "old", "unit": "old.service", "is_enabled": True}]}
    renamed = plan(applications={"new": "billing", "old": {"state": "absent"}})
    assert "both would be active" in objections(plan(applications={"new": "billing"}), host)
    assert "both would be active" in objections(plan(locks={"new": {}}), host)
    assert "cannot be stopped on web3" in objections(renamed, host, away=["web3"])
    assert not objections(renamed, host) and not objections(plan(), host)
    host["services"][0]["is_enabled"] = False  # by a run that web3 has missed
    assert "cannot be stopped on web3" in objections(plan(applications={"new": "billing"}), host, away=["web3"])


def test_only_a_named_member_is_removed_while_it_answers(plan):
    members = [{"id": n, "name": f"web{n}", "answers": n < 3} for n in (1, 2, 3)]
    host = {"status": {"leader": {}, "term": 1, "node": {"id": 1}, "members": members, "role": "voter",
                       "cluster": {"id": "a"}}}
    assert "set raftd_remove to [web2]" in objections(plan(), host)
    assert not objections(plan(), host, remove=["web2"]) and not objections(plan(), host, names=["other", "web2"])


@pytest.mark.parametrize(("after", "commands"), [("", ["promote", "demote"]), ("1m", [])])
def test_the_role_undoes_no_swap(plan, after, commands):
    members = [{"id": 3, "name": "web3", "role": "learner"}, {"id": 4, "name": "web4", "role": "voter"}]
    plans = {f"web{n}": plan(is_learner=n == 4, settings={"cluster": {"replace_voter_after": after}}) for n in (3, 4)}
    hosts = {f"web{n}": {"status": {"leader": {}, "term": 1, "node": {"id": n}, "members": members}} for n in (3, 4)}
    changes = FILTERS["member_changes"](plans, hosts, {"names": [*plans], "away": [], "remove": []})
    assert [each["command"] for each in changes] == commands


def test_each_host_takes_the_file_that_fits(plan, tmp_path):
    names = ["raftd_0.9.0_amd64.deb", "raftd-dbgsym_0.9.0_amd64.deb", "raftd-0.9.0-1.x86_64.rpm",
             "raftd-0.9.0-1.aarch64.rpm", "raftd-0.9.0-linux-arm64.tar.gz", "raftd-cluster-0.9.0.tar.gz"]
    for name in names:
        (tmp_path / name).touch()
    assert "Keep one of these files" in objections(plan())
    os.unlink(tmp_path / "raftd.deb")
    for processor, kinds, name in (("x86_64", ["deb"], names[0]), ("x86_64", ["archive", "rpm"], names[2]),
                                   ("aarch64", ["rpm"], names[3]), ("aarch64", ["deb", "archive"], names[4])):
        found = FILTERS["package"](plan(), {"processor": processor, "package_kinds": kinds})
        assert found["path"] == str(tmp_path / name)


def test_all_members_list_the_same_services():
    applications = [{"a": "x", "gone": {"state": "absent"}}, {"b": {"unit": "b.service"}}, None]
    assert FILTERS["with_lists"]({"cluster": []}, applications, [{"c": {}}]) == {
        "cluster": [["applications", "a"], ["locks", "b, c"]]}


@pytest.mark.parametrize(("version", "is_refused"), [
    ("0.1.0", True), ("0.9.0", True), (PREVIOUS.name, False), (VERSION, False), ("0.100.0", False), (None, False)])
def test_a_release_before_the_previous_one_is_an_objection(plan, version, is_refused):
    def with_member(answers):
        return {"status": {"leader": {}, "term": 1, "node": {"id": 1}, "role": "voter", "cluster": {"id": "a"},
                           "members": [{"id": 2, "name": "web2", "answers": answers, "version": version}]}}

    for host in ({"installed": version}, {"installed": VERSION, "running": version}, with_member(True)):
        said = objections(plan(), host, names=["web1", "web2"])
        assert f"On web1: the cluster has raftd {version}, but" in said if is_refused else not said
    assert not objections(plan(), with_member(False), names=["web1", "web2"])


@pytest.mark.heavy
def test_the_role_compares_versions_as_numbers(tmp_path):
    tasks = yaml.safe_load((COLLECTION / "roles/raftd/tasks/install.yml").read_text())
    is_going_back, = (task["when"] for task in tasks if task["name"] == "Write raftd.conf before going back")
    checks = [{"assert": {"that": f"({is_going_back}) == {expected}"},
               "vars": {"raftd_host": {"installed": installed, "running": running}}}
              for installed, running, expected in (("0.10.0", "0.9.0", False), ("0.9.0", "0.10.0", True))]
    (tmp_path / "play.yml").write_text(yaml.dump([{"hosts": "localhost", "gather_facts": False, "tasks": checks}]))
    succeeds(tmp_path, "ansible-playbook", "play.yml")


@pytest.mark.heavy
@pytest.mark.parametrize(("version", "is_refused"), [("0.9.0", True), (PREVIOUS.name, False), (VERSION, False)])
def test_the_role_installs_no_release_before_the_previous_one(tmp_path, version, is_refused):
    (tmp_path / f"raftd-{version}-linux-amd64").mkdir()
    succeeds(tmp_path, "tar", "-czf", "raftd.tar.gz", f"raftd-{version}-linux-amd64")
    done = ansible(tmp_path, "ansible", "localhost", "--check", "-M", COLLECTION / "plugins/modules", "-m", "install",
                   "-a", f"path={tmp_path}/raftd.tar.gz kind=archive oldest={PREVIOUS.name}")
    assert (done.returncode != 0, "the role installs only" in done.stdout) == (is_refused, is_refused), done.stdout


def play(directory, tasks, variables, hosts=None):
    """Runs tasks on this machine, with the role's variables. The directory `bin` is first in PATH. `hosts` has the
    variables of each host of the group. A host keeps the files of `maintain` in a directory with its name."""
    (directory / "collections/ansible_collections/raftd").mkdir(parents=True, exist_ok=True)
    if not (link := directory / "collections/ansible_collections/raftd/cluster").exists():
        link.symlink_to(COLLECTION)
    (directory / "inventory.yml").write_text(yaml.dump({"raftd": {"hosts": hosts or {"web1": {}}, "vars": {
        **yaml.safe_load((ROLE / "defaults/main.yml").read_text()), "ansible_connection": "local",
        "ansible_pipelining": True, "ansible_python_interpreter": "/usr/bin/python3"}}}))
    (directory / "play.yml").write_text(yaml.dump([{
        "hosts": "raftd", "gather_facts": False, "tasks": tasks,
        "environment": {"PATH": f"{directory}/bin:/usr/bin:/bin", "HOST": "{{ inventory_hostname }}",
                        "RAFTCTL_MAINTAIN_DIR": f"{directory}/{{{{ inventory_hostname }}}}"},
        "vars": {**yaml.safe_load((ROLE / "vars/main.yml").read_text()), **variables}}]))
    return ansible(directory, "ansible-playbook", "-i", "inventory.yml", "play.yml")


def task_of(file, name):
    def flat(tasks):
        return [each for task in tasks for each in [task, *flat(task.get("block", []))]]
    return next(task for task in flat(yaml.safe_load((ROLE / "tasks" / file).read_text())) if task["name"] == name)


def fake(directory, program, script):
    (directory / "bin").mkdir(exist_ok=True)
    (directory / "bin" / program).write_text(f'#!/bin/sh\necho "$*" >>{directory}/calls\n{script}\n')
    (directory / "bin" / program).chmod(0o755)


def fake_raftctl(directory, script):
    fake(directory, "raftctl", script)


@pytest.mark.heavy
def test_the_checks_of_a_package_need_no_option_that_ansible_removes(plan, tmp_path):
    task = task_of("install.yml", "Ask its programs whether they accept the configuration")
    checks = task["raftd.cluster.validate"]["checks"]
    assert "convert_data" not in checks
    shutil.copytree(ROLE / "templates", tmp_path / "templates")
    own = plan(applications={"a": {"command": "x", "args": ["\N{SNOWMAN}\N{ROCKET}"]}})
    done = play(tmp_path, [{"assert": {"that": "found == raftd_plan | raftd.cluster.application_checks"}}],
                {"found": checks, "raftd_plan": own, "raftd_host": {**HOST, "is_prepared": False}})
    assert done.returncode == 0, done.stdout


def test_secrets_are_kept_out_of_temporary_and_public_files():
    assert task_of("main.yml", "Run raftd and its services").get("vars", {}).get("ansible_pipelining")
    task = task_of("services.yml", "Write the next files of the locks")
    assert (task["ansible.builtin.template"]["mode"], task.get("diff")) == ("0600", False)


@pytest.mark.heavy
def test_an_application_has_90_s_to_stop(plan, tmp_path):
    tasks = [{"template": {"src": f"{ROLE}/templates/application.service.j2", "dest": f"{tmp_path}/unit"}}]
    item = {"key": "a", "value": plan(applications={"a": {"command": "x"}})["applications"]["a"]}
    assert play(tmp_path, tasks, {"item": item, "raftd_plan": plan()}).returncode == 0
    assert {"ExecStart=raftctl exec --name %N -- x", "TimeoutStopSec=90s"} <= {
        *(tmp_path / "unit").read_text().splitlines()}
    own = plan(applications={"a": {"command": "x", "grace": "2s"}})
    assert own["applications"]["a"]["arguments"] == "--grace 2s -- x"


@pytest.mark.heavy
@pytest.mark.parametrize(("answer", "is_accepted"), [
    ('{"changed": [], "needs_restart": ["api.allow"]}', True), ('{"error": {"message": "a mistake"}}', False)])
def test_a_reload_may_need_a_restart(tmp_path, answer, is_accepted):
    fake_raftctl(tmp_path, f"echo '{answer}'; exit 1")
    done = play(tmp_path, [task_of("turns.yml", "Apply the settings that need no restart")], {})
    assert (done.returncode == 0) == is_accepted, done.stdout


@pytest.mark.heavy
@pytest.mark.parametrize(("voters", "options"), [(3, ""), (2, " --few-voters"), (1, " --force")])
def test_a_turn_is_forced_only_without_an_alternative(tmp_path, voters, options):
    status = json.dumps({"role": "voter", "node": {"id": 1}, "members": [{"role": "voter"}] * voters})
    fake_raftctl(tmp_path, f"echo '{status}'")
    assert play(tmp_path, [{"raftd.cluster.turn": {"script": "true"}}], {}).returncode == 0
    assert f"maintain --wait-timeout=20s{options} -- " in (tmp_path / "calls").read_text()


@pytest.mark.heavy
def test_a_command_that_raftctl_refuses_fails_the_run(plan, tmp_path):
    (tmp_path / "bin").mkdir()
    shutil.copy(RAFTCTL, tmp_path / "bin")
    for more, is_refused in (({}, True), ({"unsupervised": True}, False)):
        own = plan(applications={"a": {"command": "systemctl start a", "service": {"User": "root"}, **more}})
        done = play(tmp_path, [task_of("services.yml", "Check the command lines of the applications")],
                    {"raftd_plan": own})
        assert (done.returncode != 0, "the application a is refused" in done.stdout) == (is_refused,) * 2, done.stdout
        assert ("set 'unsupervised: true' in the inventory" in done.stdout) == is_refused


@pytest.mark.heavy
def test_a_turn_gets_more_time_after_a_slow_stop(tmp_path):
    status = json.dumps({"role": "voter", "node": {"id": 1}, "members": [{"role": "voter"}] * 3,
                         "maintenance": {"member": 1}})
    fake_raftctl(tmp_path, f"""case $2 in
status) echo '{status}'; touch {tmp_path}/seen ;;
--wait-timeout=20s) mkdir {tmp_path}/tried || exit 1
    rm {tmp_path}/seen; until [ -e {tmp_path}/seen ]; do sleep 0.1; done; exit 124 ;;
esac""")
    done = play(tmp_path, [{"raftd.cluster.turn": {"script": "true", "others": [1]}}], {})
    assert done.returncode == 0 and "--wait-timeout=1070s" in (tmp_path / "calls").read_text(), done.stdout


def seen_by(own, *members):
    """Returns what the member `own` reports. A member is its id and what differs from a voter that answers."""
    return {"installed": VERSION, "is_prepared": True, "status": {
        "leader": {}, "term": 1, "role": "voter", "node": {"id": own},
        "members": [{"id": n, "name": f"web{n}", "role": "voter", "answers": True, **more} for n, more in members]}}


def plan_of(is_learner):
    return {"is_learner": is_learner, "settings": {"cluster": []}}


def change_members(directory, member, **variables):
    """Runs the tasks that change the membership, for a group that lacks web3."""
    host = seen_by(1, (1, {}), (3, member))
    return play(directory, [{"import_tasks": f"{ROLE}/tasks/membership.yml"}], {
        "raftd_host": host, "raftd_hosts": {"web1": host}, "raftd_plans": {"web1": plan_of(None)}, **variables})


@pytest.mark.heavy
@pytest.mark.parametrize("stops_services", [False, True])
def test_a_removal_stops_a_service_only_with_the_variable(tmp_path, stops_services):
    fake_raftctl(tmp_path, 'case $* in *--stop-services*) ;; *) echo "use --stop-services" >&2; exit 6 ;; esac')
    done = change_members(tmp_path, {}, raftd_remove=["web3"], raftd_stop_services=stops_services)
    assert (done.returncode == 0, "use raftd_stop_services: true" not in done.stdout) == (stops_services,) * 2


@pytest.mark.heavy
def test_a_silent_member_is_removed_only_if_it_is_named(tmp_path):
    fake_raftctl(tmp_path, "echo 'warning: the voters tolerate no failure' >&2")
    done = change_members(tmp_path, {"answers": False}, raftd_remove="web31")
    assert done.returncode == 0 and not (tmp_path / "calls").exists(), done.stdout
    assert "web3 stays a member" in done.stdout
    done = change_members(tmp_path, {"answers": False}, raftd_remove="web2,web3")
    assert (tmp_path / "calls").read_text() == "remove-server 3\n"
    assert '"msg": "warning: the voters tolerate no failure"' in done.stdout


def test_the_cluster_gains_voters_before_it_loses_any():
    learner = {"role": "learner"}
    members = [(1, {}), (2, learner), (3, learner), (4, {}), (5, learner), (6, {**learner, "auto_promote": True})]
    hosts = {f"web{n}": seen_by(n, *members, (7, {})) for n, _ in members}
    plans = {name: plan_of(wanted) for name, wanted in zip(hosts, [True, False, None, None, True, False])}
    for away in ([], ["web8"]):
        changes = FILTERS["member_changes"](plans, hosts, {"names": [*hosts], "remove": [7], "away": away})
        assert [(each["command"], each["id"], each["is_deferred"]) for each in changes] == [
            ("promote", 2, False), ("demote", 1, bool(away)), ("remove-server", 7, bool(away))]


@pytest.mark.parametrize(("roles", "in_maintenance", "failures"), [
    ("vv", 0, 0), ("vvv", 0, 1), ("vvl", 0, 0), ("vvv", 1, 0), ("vvvvv", 0, 1), ("vvvvv", 1, 1)])
def test_the_last_check_counts_only_the_voters_at_work(roles, in_maintenance, failures):
    members = [(n, {"role": "voter" if role == "v" else "learner"}) for n, role in enumerate(roles)]
    status = seen_by(1, *members)["status"]
    names = [each["name"] for each in status["members"]]
    assert FILTERS["failures_to_tolerate"](status, names, names[:in_maintenance]) == failures


@pytest.mark.heavy
@pytest.mark.parametrize(("is_learner", "answer", "option"), [
    (True, "", " --learner"), (None, '"learner": true, ', "")], ids=["by the variable", "as the old member"])
def test_a_learner_is_invited_as_one(plan, tmp_path, is_learner, answer, option):
    (tmp_path / "ca.key").write_text("the key")
    # Ansible fails with EPIPE if a command exits before it has written the input.
    fake_raftctl(tmp_path, f"""cat >/dev/null; echo '{{{answer}"changed": true, "line": "invitation"}}'""")
    tasks = [{"import_tasks": f"{ROLE}/tasks/invite.yml", "vars": task_of("join.yml", "Invite this host")["vars"]},
             task_of("join.yml", "Wait until this host has the data, and its vote if it gets one")]
    done = play(tmp_path, tasks, {"raftd_plan": plan(is_learner=is_learner), "raftd_inviter": {"item": "web1"}})
    assert done.returncode == 0, done.stdout
    invite, _, wait = (tmp_path / "calls").read_text().splitlines()
    assert invite.endswith(f"web1 10.0.0.1:7400 --replace web1{option}") and "--for caught-up" in wait


@pytest.mark.heavy
def test_one_member_signs_all_new_certificates(tmp_path):
    """raftd does not run on web1, as after a start with an expired certificate."""
    (tmp_path / "ca.key").write_text("the key")
    (tmp_path / "invite.yml").symlink_to(ROLE / "tasks/invite.yml")
    fake_raftctl(tmp_path, f"""echo "$2 for $HOST: $(cat)" >>{tmp_path}/inputs
echo '{{"changed": true, "line": "line of '$HOST'"}}'""")
    looks = {"web1": {"is_prepared": True, "status": None}, "web2": seen_by(2),
             "web3": {"is_prepared": False, "status": None}}
    hosts = {name: {"raftd_plan": {"name": name}} for name in looks}
    hosts["web2"]["raftd_certificate_names"] = ["a.example.org", "10.0.0.9"]
    done = play(tmp_path, [task_of("members.yml", "Renew the certificates")], {
        "raftd_renew_certificates": "true", "raftd_hosts": looks,
        "raftd_host": "{{ raftd_hosts[inventory_hostname] }}"}, hosts)
    assert done.returncode == 0 and "changed: [web1 -> web2]" in done.stdout, done.stdout
    assert [line.split("/dev/stdin ")[1] for line in sorted((tmp_path / "calls").read_text().splitlines())[:2]] == [
        "2 --renew --host a.example.org,10.0.0.9", "web1 --renew"]
    assert sorted((tmp_path / "inputs").read_text().splitlines()) == [
        "invite for web1: the key", "invite for web2: the key",
        "join for web1: line of web1", "join for web2: line of web2"]


@pytest.mark.heavy
def test_a_host_in_maintenance_is_left_alone_unless_the_role_began_it(tmp_path):
    """The role's turn has failed on web1 and web2, and has succeeded on web3. Then an operator has begun a maintenance
    by hand on web2, and one with a command on web3."""
    status = json.dumps({"role": "voter", "node": {"id": 1}})
    fake_raftctl(tmp_path, f"""case $1$2 in
--jsonstatus) echo '{status}' ;;
maintain*) [ $HOST = web3 ] || {{ echo '{{"by_hand": false}}' >$RAFTCTL_MAINTAIN_DIR/record; exit 1; }} ;;
*) exit 1 ;;
esac""")
    (tmp_path / "raftd.deb").touch()
    (tmp_path / "raftd-1-linux.tar.gz").touch()
    done = play(tmp_path, [
        {"raftd.cluster.turn": {"script": "true"}, "ignore_errors": True},
        {"shell": f"""echo '{{"by_hand": true}}' >{tmp_path}/web2/record; echo '{{}}' >{tmp_path}/web3/record""",
         "run_once": True},
        {"import_role": {"name": "raftd.cluster.raftd", "tasks_from": "check", "rolespec_validate": False}},
        {"debug": {"msg": "{{ inventory_hostname }} continues without {{ raftd_away | join(' and ') }}"}}],
        {}, {"web1": {}, "web2": {}, "web3": {}})
    assert done.returncode == 0, done.stdout
    left_alone = re.findall(r"(\w+) is in maintenance, so the role leaves it alone", done.stdout)
    assert sorted(left_alone) == ["web2", "web3"]
    assert re.findall(r"\w+ continues without [\w ]+", done.stdout) == ["web1 continues without web2 and web3"]


@pytest.mark.heavy
def test_the_modules_run_with_the_interpreter_of_the_inventory(tmp_path):
    fake(tmp_path, "python3.99", 'exec /usr/bin/python3 "$@"')
    modules = [path.stem for path in (COLLECTION / "plugins/modules").glob("*.py")]
    tasks = [{f"raftd.cluster.{name}": {"unknown": 1}, "ignore_errors": True} for name in modules]
    done = play(tmp_path, tasks, {"ansible_python_interpreter": f"{tmp_path}/bin/python3.99"})
    assert len((tmp_path / "calls").read_text().splitlines()) == len(modules) > 0, done.stdout


@pytest.mark.heavy
def test_raftctl_gets_the_group_of_the_socket_only_if_it_needs_it(plan, tmp_path):
    cases = [({}, []), ({"mode": "0660"}, ["raftd"]), ({"mode": "664", "group": "ops"}, ["ops"])]
    plans = [plan(applications={"a": "billing"}, settings={"admin": admin}) for admin, _ in cases]
    tasks = [{"template": {"src": f"{ROLE}/templates/application.service.j2", "dest": f"{tmp_path}/unit{n}"},
              "vars": {"raftd_plan": own, "item": {"key": "a", "value": own["applications"]["a"]}}}
             for n, own in enumerate(plans)]
    assert play(tmp_path, tasks, {"raftd_host": {"installed": VERSION}}).returncode == 0
    for n, (_, groups) in enumerate(cases):
        assert re.findall("^SupplementaryGroups=(.*)", (tmp_path / f"unit{n}").read_text(), re.M) == groups


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to change the user")
def test_an_application_drops_the_group_of_the_socket(plan):
    """setpriv stands in for systemd. The program, its check and a hook keep their other group and capability."""
    def split(line):
        return shlex.split(line.replace("$$", "$"))

    show = "grep -E '^(Groups|CapAmb|CapPrm)' /proc/self/status"
    app = plan(applications={"a": {"command": show, "check": show, "service": {"ExecStartPre": f"-{show}"}}},
               settings={"admin": {"mode": "0660", "group": "daemon"}})["applications"]["a"]
    service, (_, check, _, *program) = dict(app["service"]), split(app["arguments"])
    caps = "+setgid,+net_bind_service"
    as_unit = ["setpriv", "--reuid=61234", "--regid=61234", "--groups=daemon,77", f"--inh-caps={caps}",
               f"--ambient-caps={caps}", "--no-new-privs"]
    for words in (program, ["sh", "-c", check], split(service["ExecStartPre"][1:])):
        assert subprocess.check_output([*as_unit, *words], text=True, cwd="/").split() == [
            "Groups:", "77", "61234", "CapPrm:", "0000000000000400", "CapAmb:", "0000000000000400"]
    assert (service["AmbientCapabilities"], service["SupplementaryGroups"]) == ("CAP_SETGID", "daemon")
    subprocess.run([RAFTCTL, "exec", "--dry-run", "--name", "a", *split(app["arguments"])], check=True)


@pytest.mark.heavy
def test_the_rpm_is_installed_where_rpm_demands_a_signature(tmp_path):
    fake(tmp_path, "rpm", f"""case $* in
-qp*) echo {VERSION}-1 ;;
-U*--nosignature*) touch {tmp_path}/installed ;;
*) echo 'does not verify: no signature' >&2; exit 1 ;;
esac""")
    task = {"raftd.cluster.install": {"path": "raftd.rpm", "kind": "rpm", "oldest": PREVIOUS.name}}
    done = play(tmp_path, [task], {})
    assert done.returncode == 0 and (tmp_path / "installed").exists(), done.stdout
