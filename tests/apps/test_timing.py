"""The tests keep to the rule of lib/timing.py."""
import ast
import re

from timing import DIRECTORIES

CLOCK = re.compile(r"\btime\.(monotonic|perf_counter)|\bfrom time import")
TIMED = re.compile(r"@pytest\.mark\.timed\b|\brequire_timed\(\)")


def test_only_timed_tests_measure_a_duration():
    """Other tests use Stopwatch. The wall clock is not checked, because tests compare it with the dates of raftd."""
    sources = {path: path.read_text() for directory in DIRECTORIES for path in directory.rglob("test_*.py")}
    assert not [f"{path}:{statement.lineno}" for path, source in sources.items() if CLOCK.search(source)
                for statement in ast.parse(source).body
                if CLOCK.search(text := ast.unparse(statement)) and not TIMED.search(text)]
