"""Hosts that are set up by raftctl init, invite and join."""
import hashlib
import re
import stat
import subprocess

from harness import RAFTCTL, SLOWDOWN

SECONDS = 120 * SLOWDOWN
TIMING = f"[raft]\nelection_timeout = {int(400 * SLOWDOWN) + 1}ms\n"


def host(cluster, text=None):
    """A host whose configuration is left to init and join. It has only a free port for [http]."""
    node = cluster.add_node(start=False)
    node.name, node.tls = f"web{node.id}", node.dir / "tls"
    node.conf.write_text(f"[http]\nlisten = {node.http}\n" if text is None else text)
    node.write_conf = lambda: None
    node.dir.chmod(0o700)  # or root would give the node to a user raftd
    return node


def run(node, *words, line="", prefix=(), env=None):
    done = subprocess.run([*map(str, (*prefix, RAFTCTL, *words, "--config", node.conf))], input=line.encode(),
                          capture_output=True, timeout=SECONDS, env=env, check=False)
    node.cluster.check_text("raftctl", done.stderr)
    done.stdout, done.stderr = done.stdout.decode(), done.stderr.decode()
    return done


def works(node, *words, **options):
    done = run(node, *words, **options)
    assert done.returncode == 0, done.stderr
    return done.stdout


def tree(node):
    """All below the host's directory, without the files that a running raftd writes."""
    found = {}
    for path in node.dir.rglob("*"):
        if node.process and (node.data in path.parents or path == node.log_path):
            continue
        status = path.lstat()
        content = None
        if stat.S_ISREG(status.st_mode):
            content = (hashlib.sha1(path.read_bytes()).digest() if status.st_size < 2**20 else None, status.st_mtime_ns)
        found[path] = (status.st_mode, status.st_uid, status.st_gid, content)
    return found


def unchanged(node, *words, says, status=1, **options):
    before = tree(node)
    done = run(node, *words, **options)
    assert done.returncode == status, done.stderr
    assert re.search(says, done.stderr if status else done.stdout), done.stderr + done.stdout
    assert "raftd_invite_1" not in done.stderr and tree(node) == before


def init_words(node, name="prod"):
    return "init", "--name", name, "--advertise", node.address


def found(cluster, name="prod"):
    node = host(cluster)
    node.conf.write_text(f"{node.conf.read_text()}{TIMING}[node]\nname = {node.name}\n")
    works(node, *init_words(node, name))
    node.start().ok("wait", "--for", "leader")
    return node


def invite(first, node, *words):
    return works(first, "invite", node.name, node.address, *words)


def grow(first, *words):
    node = host(first.cluster)
    works(node, "join", line=invite(first, node, *words))
    node.start().ok("wait", "--for", "caught-up" if "--learner" in words else "voter")
    return node
