"""`--wait-timeout 0` does not wait for another holder, but it waits for the answer of raftd."""
import pytest
from exec_jobs import Exec
from harness import CALM


@pytest.mark.smoke
@pytest.mark.parametrize("lock", ["m", None], ids=["lock", "exec"])
def test_a_single_try_outlasts_a_restart_of_raftd(make_cluster, lock):
    node = make_cluster(1, options=CALM).formed()[1]
    node.stop()
    with Exec(node, "echo", "ran", options=("--wait-timeout", "0", "--timeout", "1m"), lock=lock) as job:
        job.said("waiting for raftd")
        node.start()
        assert (job.wait(), job.out_path.read_text()) == (0, "ran\n"), job.err
