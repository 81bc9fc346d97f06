"""Every local user can read `uri` and the values of locks, so raftd publishes no password in them."""
import socket
import struct
import subprocess

import pytest
from exec_jobs import FAILED
from harness import CALM, RAFTCTL, RAFTD, wait_until
from viewing import as_contestant

VALUE = "amqp://app:hunter2@10.0.0.1:5672"


def assert_refused(status, *command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == status and "contains a password" in done.stderr, done
    assert "hunter2" not in done.stdout + done.stderr


def txt_answer(node, name):
    host, port = node.http.rsplit(":", 1)
    labels = b"".join(bytes([len(label)]) + label.encode() for label in name.split("."))
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(30)
        client.sendto(struct.pack(">6H", 7, 0, 1, 0, 0, 0) + labels + struct.pack(">BHH", 0, 16, 1), (host, int(port)))
        return client.recv(512).decode(errors="replace")


@pytest.mark.smoke
def test_a_value_with_a_password_is_refused(make_cluster, tmp_path):
    node = make_cluster(1).formed()[1]
    file = tmp_path / "m.conf"
    file.touch(0o644)
    file.write_text(f"notify = true\nvalue = {VALUE}\n")
    for words in (["lock", "m", "--value", VALUE, "--", "true"], ["lock", "m", "--config", file, "--dry-run"],
                  ["once", "m", "--every", "1h", f"--value={VALUE}", "--", "true"]):
        assert_refused(FAILED, RAFTCTL, "-s", node.sock, *words)


def test_a_uri_with_a_password_is_refused(tmp_path):
    file = tmp_path / "raftd.conf"
    for line, words in ((f"uri = {VALUE}\n", []), ("", ["-o", f"node.uri={VALUE}"])):
        file.write_text(f"[node]\nid = 1\n{line}")
        assert_refused(78, RAFTD, "-c", file, "--check-config", *words)


def test_the_password_in_the_value_of_another_client_is_hidden(make_cluster):
    cluster = make_cluster(1, options=CALM)
    cluster[1].options["dns.listen"] = cluster[1].http
    node = cluster.formed()[1]
    as_contestant(node, "enter-lock", "m", node.ok("add-lease", "--ttl", "10m")["lease"], value=VALUE)
    assert node.ok("holder", "m")["value"] == VALUE
    hidden = VALUE.replace("hunter2", "***")
    assert hidden in txt_answer(node, "m.lock.raftd") and node.ok("leader", "--lock", "m")["value"] == hidden
    wait_until(lambda: "amqp://app:" in node.get("/v1/overview").text, 30, "the page shows the lock")
    for text in (node.get("/v1/overview").text, str(node.ok("locks")), str(node.ok("history", "--lock", "m"))):
        assert "amqp://app:" in text and "hunter2" not in text
