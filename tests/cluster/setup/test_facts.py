"""raftctl decides by fields. Releases up to 0.7.0 search sentences instead, so each guard also runs beside 0.7.0."""
import json
import shutil

import pytest
from admin_socket import AdminSocket
from certs import Certs
from harness import BUILD, CALM, RAFTCTL, ROOT, wait_until
from lock_jobs import holding
from releases import VERSIONS, build_of

LAST = next(version for version in VERSIONS if version.name == "0.7.0")
MIXED = [pytest.mark.upgrade] + [pytest.mark.older] * (LAST != VERSIONS[-1])
SEARCHED = {  # by a released raftctl, below daemon/
    "core/node/types.h": ['"two clusters: "', '"a member of a cluster calls this host from "'],
    "core/node/admission.c": ["lacks its data"],
    "core/node/peers/level.c": [", but node%s"],
    "core/node/view.c": ['"disk: '],
    "core/native/moves.c": ["so the holder keeps the lock"],
    "net/tls.c": ["speaks no TLS; set"],
    "ports/admin/commands.c": ["\"unknown command '"],
    "raftctl/setup/site.c": ['"raftctl %s was'],
}


class Programs:
    def __init__(self, make_cluster, raftd, raftctl):
        self.make_cluster, self.raftd, self.raftctl = make_cluster, raftd, raftctl / RAFTCTL.relative_to(BUILD)

    def cluster(self, count, options=lambda _: {}):
        cluster = self.make_cluster(count, options=CALM)
        for node in cluster:
            node.build = self.raftd
            node.options.update(options(node.id))
        return cluster.formed()

    def run(self, node, *words):
        return node.run(*words, program=self.raftctl, text=True, timeout="30s")

    def error(self, node, *words):
        return json.loads(self.run(node, "--json", *words).stdout)["error"]


@pytest.fixture(params=["same", *(pytest.param(name, marks=MIXED) for name in ("old_raftd", "old_raftctl"))])
def programs(request, make_cluster):
    return Programs(make_cluster, *(build_of(LAST) if request.param == name else BUILD
                                    for name in ("old_raftd", "old_raftctl")))


def with_emptied_node(programs):
    cluster = programs.cluster(3)
    leader = cluster.leader()
    node = cluster.others(leader)[0]
    node.kill()
    shutil.rmtree(node.data)
    node.log_path.unlink()
    node.options["cluster.member"] = []
    return leader, node.start()


def test_the_phrases_of_released_versions_stay():
    assert not [(file, phrase) for file, phrases in SEARCHED.items() for phrase in phrases
                if phrase not in (ROOT / "daemon" / file).read_text()]


@pytest.mark.smoke
def test_a_second_cluster_is_refused_and_then_reported(programs):
    leader, node = with_emptied_node(programs)
    error = programs.error(node, "bootstrap")
    assert error["code"] == "already_member" and "from 127." in error["message"] and ";" not in error["message"]
    assert programs.run(leader, "health", "--tolerates", "0").returncode == 0
    node.ok("bootstrap", "--force")
    wait_until(lambda: programs.run(leader, "health", "--tolerates", "0").returncode == 1, 20, "the leader reports it")
    node.stop()
    node.log_path.unlink()


def test_a_certificate_shows_a_second_cluster(programs, tmp_path_factory):
    ours, theirs = (Certs(tmp_path_factory.mktemp("certs")) for _ in range(2))
    cluster = programs.cluster(3, ours.options)
    leader = cluster.leader()
    gone, stranger = cluster.others(leader)[0], cluster.add_node(start=False)
    gone.stop()
    assert programs.run(leader, "health", "--tolerates", "0").returncode == 0
    stranger.address = gone.address
    stranger.options.update(theirs.options(stranger.id))
    stranger.start()
    wait_until(lambda: programs.run(leader, "health", "--tolerates", "0").returncode == 1, 20, "the leader reports it")


def test_a_new_node_with_the_id_of_a_member(programs):
    leader, node = with_emptied_node(programs)
    assert "another id" in programs.error(leader, "add-server", node.address)["message"]


def test_a_new_node_without_tls(programs, tmp_path):
    cluster = programs.cluster(2, Certs(tmp_path).options)
    follower, new = cluster.others(cluster.leader())[0], cluster.add_node()
    for words in ([new.address], [new.id, new.address]):
        assert "Give that host" in programs.error(follower, "add-server", *words)["message"]


def test_the_member_that_prevents_a_level(programs):
    cluster = programs.cluster(3)
    follower, away = cluster.others(cluster.leader())
    away.stop()
    error = programs.error(follower, "raise-level")
    assert error["code"] == "not_ready"
    assert [node for node in cluster if f"(node {node.id})" in error["message"]] == [away]


def test_the_consequence_of_a_forced_drain(programs, start):
    node = programs.cluster(1)[1]
    holding(start(node))
    for force in ([], ["--force"]):
        done = programs.run(node, "drain", "--dry-run", *force)
        assert ("so the service stops" in done.stdout + done.stderr) == bool(force)


def test_an_unknown_command(node):
    with AdminSocket(node.sock) as client:
        client.send(("no-such", {}))
        assert client.reply()[2] == {"unknown": True}
