"""Makes the helpers of tests/lib importable. A campaign imports this module before any helper."""
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
