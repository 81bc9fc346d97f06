"""What each release has stored opens, whole. tests/upgrade/record makes the files, so no test here builds a release."""
import json
import subprocess

import pytest
from offline import check, restored
from releases import VERSIONS


@pytest.mark.smoke
@pytest.mark.parametrize("what", ["stopped", "crashed", "backup"])
@pytest.mark.parametrize("version", VERSIONS, ids=lambda version: version.name)
def test_it_opens_with_all_keys(make_cluster, version, what):
    cluster = make_cluster(0 if what == "backup" else 1)
    subprocess.run(["tar", "--no-same-owner", "-C", cluster.dir, "-xf", version.stored], check=True)
    expected = json.loads((cluster.dir / f"{what}.json").read_text())
    if what == "backup":
        node, _ = restored(cluster, cluster.dir / what)
    else:
        node = cluster[1]
        (cluster.dir / what).rename(node.data)
        assert (check(node).get("journal_entries", 0) > 0) == (what == "crashed" and version != VERSIONS[0])

    found = node.start().ok("list")["kvs"]
    assert len(found) == len(expected["kvs"]) > 100
    for now, before in zip(found, expected["kvs"]):
        assert before.items() <= now.items()
        if before.get("lease"):
            assert node.ok("renew-lease", before["lease"])["ttl_ms"] == 3600000
    assert node.ok("put", "new", "v")["revision"] > expected["revision"]
    assert node.restart().ok("get", "new")["value"] == "v"
