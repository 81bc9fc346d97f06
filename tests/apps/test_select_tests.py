"""scripts/select-tests in a small repository, and the rules for tests/cluster on which it depends."""
import re
import shutil
import subprocess

import pytest
from harness import ROOT

DIRECTORIES = ["locks", "members", "ports", "problems", "setup", "storage"]
FILE = '''import pytest

LIMIT = 1


@pytest.fixture(name="thing")
def _thing():
    return LIMIT


@pytest.mark.smoke
def test_main():
    pass


def test_thing(thing):
    pass
'''
LOCKS = "tests/cluster/locks/test_locks.py"


class Repository:
    def __init__(self, path):
        self.path = path
        for name in ("scripts/select-tests", "tests/lib/changes.py", ".gitignore"):
            self.write(name, "")
            shutil.copy(ROOT / name, path / name)
        for name in DIRECTORIES:
            self.write(f"tests/cluster/{name}/test_{name}.py", FILE)
        self.write("daemon/core/raft/raft.c", "int raft;\n")
        self.git("init", "--initial-branch=main")
        self.commit()

    def write(self, name, text):
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)

    def git(self, *words):
        subprocess.run(["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words], cwd=self.path,
                       check=True, capture_output=True)

    def commit(self):
        self.git("add", ".")
        self.git("commit", "-m", "test")

    def run(self, *words):
        return subprocess.run([self.path / "scripts/select-tests", *words], capture_output=True, text=True, check=False)

    def select(self, *words):
        done = self.run(*words)
        assert done.returncode == 0, done.stderr
        return done.stdout.split()


@pytest.fixture
def repository(tmp_path):
    return Repository(tmp_path)


@pytest.mark.parametrize("path, whole", [
    ("daemon/supervisor/units/gate.c", ["locks"]), ("daemon/ports/dns/zone.c", ["ports"]),
    ("conf/raftd.conf", ["setup"]),
    ("conf/examples/sidecar.sh", ["ports", "setup"]), ("docs/recovery.md", ["storage"]),
    ("README.md", []), ("tests/unit/core/raft/test_log.c", []),
    ("daemon/core/raft/raft.c", DIRECTORIES), ("tests/lib/harness.py", DIRECTORIES), ("unknown", DIRECTORIES),
    ("proto/PROTOCOL.md", DIRECTORIES)])
def test_a_path_selects_directories_and_the_others_run_their_smoke_tests(repository, path, whole):
    repository.write(path, "changed\n")
    left_out = [name for name in DIRECTORIES if name not in whole]
    assert repository.select() == [f"tests/cluster/{name}" for name in whole] + [
        f"tests/cluster/{name}/test_{name}.py::test_main" for name in left_out]
    *reasons, rest = repository.run().stderr.splitlines()
    assert reasons == [f"{path} selects {name}" for name in whole]
    assert re.findall("|".join(DIRECTORIES), rest) == left_out
    assert repository.select("--edited") == []


def test_commits_of_a_branch_count_and_so_does_the_old_place_of_a_file(repository):
    repository.git("switch", "-c", "work")
    (repository.path / "daemon/ports/dns").mkdir(parents=True)
    repository.git("mv", "daemon/core/raft/raft.c", "daemon/ports/dns")
    repository.commit()
    assert repository.select() == [f"tests/cluster/{name}" for name in DIRECTORIES]


def test_without_a_base_all_is_selected(repository):
    repository.git("branch", "-m", "other")
    assert repository.select() == ["tests/cluster"] and repository.select("--edited") == []
    assert "no branch main" in repository.run().stderr


@pytest.mark.parametrize("text, edited", [
    (FILE + "# a comment\n", []),
    (FILE.replace("LIMIT = 1", "LIMIT = 2"), ["test_thing"]),
    (FILE.replace("pass", "assert 1", 1), ["test_main"]),
    (FILE + "def test_new(): pass\n", ["test_new"])], ids=["comment", "constant", "body", "new"])
def test_a_changed_file_runs_whole_and_its_changed_tests_are_named(repository, text, edited):
    repository.write(LOCKS, text)
    assert repository.select()[0] == LOCKS
    assert repository.select("--edited") == [f"{LOCKS}::{name}" for name in edited]


def test_a_file_that_has_moved_has_no_changed_test(repository):
    repository.git("mv", LOCKS, "tests/cluster/ports")
    assert "tests/cluster/ports/test_locks.py" in repository.select() and repository.select("--edited") == []


def test_a_syntax_error_is_named(repository):
    repository.write(LOCKS, "\ndef test(:\n")
    done = repository.run("--edited")
    assert done.returncode == 1 and f"{LOCKS}:2: " in done.stderr


def test_each_file_of_cluster_tests_can_be_selected():
    files = list((ROOT / "tests/cluster").rglob("test_*.py"))
    assert sorted({str(file.parent.relative_to(ROOT / "tests/cluster")) for file in files}) == DIRECTORIES
    for file in files:
        text = file.read_text()
        assert text.count("\n@pytest.mark.smoke\n") == 1, f"{file} needs one test with the marker smoke"
        assert not re.search(r"^\s*(from|import) test_", text, re.M), f"{file} imports tests: move that to tests/lib"


def test_the_usual_files_exist():
    """A file with a new name would leave a plain scripts/test in silence."""
    usual, = re.findall(r"^usual_tests=.*", (ROOT / "scripts/test").read_text(), re.M)
    assert not [name for name in re.findall(r"\w+\.py", usual) if not any(ROOT.glob(f"tests/cluster/*/{name}"))]


def test_the_table_names_paths_that_exist():
    for beginning in re.findall(r'"((?:daemon|conf|docs|tests)/[^"]*)"', (ROOT / "scripts/select-tests").read_text()):
        assert (ROOT / beginning).exists() or any(ROOT.glob(f"{beginning}*")), beginning
