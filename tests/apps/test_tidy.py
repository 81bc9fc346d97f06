"""scripts/tidy, scripts/rules and the linters that they run find mistakes in a small repository.
The sources that scripts/fuzz names have to exist."""
import json
import os
import shutil
import subprocess

import pytest

from harness import ROOT

# A repository with one rule, two traps and one invariant.
TREE = {
    "daemon/core/raft/raft.c": "/* The core (rule 1, traps 1 and 2). */\n",
    "tests/golden/meson.build": "foreach script : ['rule-one', 'trap-01-one']\n",
    "tests/golden/rule-one.txt": "# Rule 1: It holds.\n# Otherwise: It fails.\n# Code: core/raft/raft.c\ncluster 1\n",
    "tests/golden/trap-01-one.txt":
        "# Trap 1: It holds.\n# Otherwise: It fails.\n# Code: core/raft/raft.c\ncluster 1\n",
    "tests/untraced-traps.txt": "# Trap 2: It holds.\n# Otherwise: It fails.\n# Code: core/raft/raft.c\n"
                                "# Test: tests/sim/check.c\n",
    "tests/sim/invariants.c": 'const char *const sim_invariants[] = {\n    [1] = "It holds.",\n};\n',
    "tests/sim/check.c": 'void f(void)\n{\n    sim_breaks(s, h, 1, "it fails");\n}\n',
}


@pytest.fixture
def tree(tmp_path):
    """A small repository in which scripts/tidy finds nothing."""
    (tmp_path / "docs").mkdir()
    for name, text in TREE.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    subprocess.run([ROOT / "scripts/rules", "--root", tmp_path], check=True, timeout=60)
    assert tidy(tmp_path) == []
    return tmp_path


def tidy(root, *options):
    """What scripts/tidy finds in a tree."""
    done = subprocess.run([ROOT / "scripts/tidy", "--root", root, *options], check=False, capture_output=True,
                          text=True, timeout=60)
    found = done.stdout.splitlines()[:-1]
    assert done.returncode == (1 if found else 0), done
    return found


def test_a_cited_number_needs_a_row(tree):
    """For each kind, also if there are several numbers, or if the number is on the next line of a
    comment."""
    kinds = ("trap", "rule", "invariant")
    forms = ("({} 999)", "{}s 1 and 999", "{}s 999 to 999", "see {}\n * 999")
    planted = [f"/* {form.format(kind)} */" for kind in kinds for form in forms]
    (tree / "daemon/planted.c").write_text("\n".join(planted) + "\n")
    found = tidy(tree)
    for kind in kinds:
        assert sum(f": {kind} 999 is cited and has no row in docs/rules.md" in line for line in found) == len(forms)
    assert len(found) == len(planted)


def test_retired_words_and_ambiguous_types_are_found(tree):
    (tree / "daemon/a.c").write_text('/* look */\nstruct job { int a; };\nchar *is_told = "memo";\nint MAX_SEATS;\n')
    (tree / "daemon/b.c").write_text("enum job { ONE };\n")
    assert tidy(tree) == ["daemon/a.c:3: is_told has the retired word 'told'; use reported",
                          "daemon/a.c:4: MAX_SEATS has the retired word 'seats'; use slot",
                          "daemon/b.c:1: the type job is also defined in daemon/a.c"]


def test_a_checked_invariant_needs_a_row(tree):
    check = tree / "tests/sim/check.c"
    check.write_text(check.read_text().replace("h, 1,", "h, 2,"))
    found = tidy(tree)
    assert "tests/sim/check.c:3: invariant 2 has no row in tests/sim/invariants.c" in found
    assert "tests/sim/invariants.c:1: no file of tests/sim checks invariant 1" in found


def test_a_trace_has_to_be_in_the_build(tree):
    (tree / "tests/golden/meson.build").write_text("foreach script : ['trap-01-one']\n")
    assert tidy(tree) == ["tests/golden/rule-one.txt:1: tests/golden/meson.build does not run this trace"]


@pytest.mark.parametrize("old, new, expected", [
    ("Otherwise:", "Else:", "the first comment has another form"),
    ("core/raft/raft.c", "core/raft/absent.c", "daemon/core/raft/absent.c does not exist")])
def test_a_trace_begins_with_its_rule_and_its_code(tree, old, new, expected):
    trace = tree / "tests/golden/rule-one.txt"
    trace.write_text(trace.read_text().replace(old, new))
    assert any(line.startswith(f"tests/golden/rule-one.txt:1: {expected}") for line in tidy(tree))


def test_the_page_of_rules_is_what_the_script_writes(tree):
    page = tree / "docs/rules.md"
    written = page.read_text()
    page.write_text(written + "more\n")
    assert tidy(tree) == ["docs/rules.md:1: is outdated: run scripts/rules"]
    subprocess.run([ROOT / "scripts/rules", "--root", tree], check=True, timeout=60)
    assert page.read_text() == written


def test_a_cited_document_has_to_be_in_the_repository(tree):
    document = "docs/absent" + ".md"  # scripts/tidy would find it here if it were in one piece
    (tree / "daemon/planted.c").write_text(f"/* See docs/rules.md and {document}. */\n")
    assert tidy(tree) == [f"daemon/planted.c:1: {document} is not in this repository: cite a page that is, or none"]


def test_a_message_is_not_searched(tree):
    refused = ['strstr(e->message, "a; b");', 'strstr(answer_text(status, "reason"), PHRASE);',
               'strncmp(why, phrase, 4);', 'strcmp("no reason", r->why);', 'memcmp(r->message->data, "a", 1);',
               'strstr(last_why, "/"); /* 0.9.0 */', 'strcspn(error->why, ":");', "memchr(why.data, 34, why.left);"]
    allowed = ['strstr(url, "://");', 'strcmp(key, "reason");', 'strcmp(why, last->why);', '/* strstr(why, "a") */']
    (tree / "daemon/planted.c").write_text("\n".join(refused + allowed) + "\n")
    assert [int(line.split(":")[1]) for line in tidy(tree)] == [*range(1, len(refused) + 1)]


def test_only_one_header_names_a_release(tree):
    (tree / "daemon/planted.c").write_text('const char *old = "0.9.0";\n')
    assert tidy(tree) == ['daemon/planted.c:1: the version "0.9.0" belongs in daemon/base/releases.h']


@pytest.mark.parametrize("name, text, expected", [
    ("debian/planted.postinst", "#!/bin/sh\nset -e\nrm -rf $1\n", ":3: note: Double quote to prevent globbing"),
    ("tests/planted.py", "import os\n", ":1: F401 'os' imported but unused"),
    ("scripts/planted", "#!/usr/bin/python3\nlines: int = 'two'\n", ":2: error: Incompatible types in assignment")])
def test_scripts_are_checked_in_each_language(tree, name, text, expected):
    (tree / "scripts").mkdir()
    shutil.copy(ROOT / "scripts/python.cfg", tree / "scripts")
    assert tidy(tree, "--scripts") == []
    (tree / name).parent.mkdir(exist_ok=True)
    (tree / name).write_text(text)
    found = tidy(tree, "--scripts")
    assert len(found) == 1 and found[0].startswith(name + expected)


# In place of clang-tidy: it records each file, and finds the word `bad`.
CLANG_TIDY = """#!/bin/sh
for source; do :; done
basename "$source" >>"$0.log"
! grep -q bad "$source" || echo "$source:1:1: error: bad"
"""


def test_clang_tidy_leaves_out_only_what_has_passed(tree, tmp_path_factory, monkeypatch):
    def checked(root, *options, flags="", findings=()):
        (root / "build").mkdir(exist_ok=True)
        (root / "build/compile_commands.json").write_text(json.dumps([
            {"directory": f"{root}/build", "file": f"../daemon/{name}.c",
             "command": f"cc -I{root}/daemon {flags} -MD -MQ x.o -MF x.o.d -o x.o -c ../daemon/{name}.c"}
            for name in "ab"]))
        log.write_text("")
        assert tidy(root, "--clang-tidy", root / "build", *options) == list(findings)
        return sorted(log.read_text().split())

    outside = tmp_path_factory.mktemp("outside")
    log, both = outside / "clang-tidy-22.log", ["a.c", "b.c"]
    (outside / "clang-tidy-22").write_text(CLANG_TIDY)
    (outside / "clang-tidy-22").chmod(0o755)
    monkeypatch.setenv("PATH", str(outside), prepend=os.pathsep)
    monkeypatch.setenv("XDG_CACHE_HOME", str(outside))
    for name, text in {".clang-tidy": "", "daemon/a.c": '#include "a.h"\n', "daemon/a.h": "", "daemon/b.c": ""}.items():
        (tree / name).write_text(text)
    assert (checked(tree), checked(tree), checked(tree, "--deep")) == (both, [], both)
    assert checked(shutil.copytree(tree, outside / "clone")) == []
    assert checked(tree, flags="-DOTHER") == both
    for path, expected in {tree / "daemon/a.h": ["a.c"], tree / "daemon/b.c": ["b.c"], tree / ".clang-tidy": both,
                           outside / "clang-tidy-22": both}.items():
        path.write_text(path.read_text() + "\n")
        assert checked(tree) == expected, path
    (tree / "daemon/a.h").unlink()
    (tree / "daemon/b.c").write_text("int bad;\n")
    for _ in range(2):
        assert checked(tree, findings=["daemon/b.c:1: bad"]) == both


def test_fuzz_names_only_sources_that_exist(tmp_path):
    subprocess.run([ROOT / "scripts/fuzz", "--help"], check=True, capture_output=True, timeout=60)
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    shutil.copytree(ROOT / "daemon", tmp_path / "daemon", ignore=shutil.ignore_patterns("heap.c"))
    done = subprocess.run([tmp_path / "scripts/fuzz", "--help"], check=False, capture_output=True, text=True,
                          timeout=60)
    assert done.returncode == 1 and "daemon/core/call/heap.c does not exist" in done.stderr


def test_only_the_named_files_are_checked(tree):
    for name in "ab":
        (tree / f"daemon/{name}.c").write_text("int is_told;\n")
    assert [line.partition(":")[0] for line in tidy(tree, "daemon/b.c")] == ["daemon/b.c"]


def test_the_changed_files_are_formatted_and_linted(tmp_path):
    shutil.copytree(ROOT / "scripts", tmp_path / "scripts")
    shutil.copytree(ROOT / "tests/lib", tmp_path / "tests/lib")
    shutil.copy(ROOT / ".clang-format", tmp_path)
    (tmp_path / "daemon").mkdir()
    (tmp_path / "daemon/old.h").write_text("int  is_told;\n")
    subprocess.run("git init -qb main; git add .; git -c user.name=x -c user.email=x@localhost commit -qm x",
                   shell=True, cwd=tmp_path, check=True)
    (tmp_path / "daemon/new.h").write_text("int  is_told;\n")
    done = subprocess.run([tmp_path / "scripts/test", "--only", "lint"], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "new.h:1: is_told has the retired word" in done.stdout, done
    assert "old.h" not in done.stdout and (tmp_path / "daemon/new.h").read_text() == "int is_told;\n"
