"""The table of problems is complete."""
import re
import shutil
import subprocess

import pytest
from harness import ROOT

TABLE = ROOT / "daemon/core/health/problem_codes.h"


@pytest.mark.smoke
def test_each_code_has_a_test_that_follows_its_advice():
    tested = {code for path in (ROOT / "tests").rglob("test_*.py")
              for codes in re.findall(r"pytest\.mark\.problem\(([^)]*)\)", path.read_text())
              for code in re.findall(r'"(\w+)"', codes)}
    assert tested == set(re.findall(r'^ +X\(\w+, "(\w+)"', TABLE.read_text(), re.MULTILINE))


def test_the_build_refuses_a_code_without_advice(tmp_path):
    if not shutil.which("cc"):
        pytest.skip("there is no compiler")
    (tmp_path / "core/health").mkdir(parents=True)
    (tmp_path / "core/health" / TABLE.name).write_text(TABLE.read_text().replace(
        "#define PROBLEM_CODES(X)", '#define PROBLEM_CODES(X) X(NEW, "new", CLUSTER, WARNING, 0, 0, "It is new.", "")'))
    done = subprocess.run(["cc", "-fsyntax-only", "-I", tmp_path, "-I", ROOT / "daemon", TABLE.with_name("problem.c")],
                          capture_output=True, text=True, check=False)
    assert done.returncode and "new needs a meaning and an advice" in done.stderr
