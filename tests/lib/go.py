"""Builds programs on Debian's Go client of etcd (golang-etcd-server-dev), without the network.

Sources use the import paths of etcd 3.5 and later. Debian 12 has etcd 3.4, so there the build changes them in a copy.
"""
import fcntl
import os
import pathlib
import shutil
import subprocess

from harness import BUILD

DEBIAN = pathlib.Path("/usr/share/gocode")
OLD_PATHS = {
    '"go.etcd.io/etcd/client/v3': '"go.etcd.io/etcd/clientv3',
    '"go.etcd.io/etcd/api/v3/mvccpb': '"go.etcd.io/etcd/mvcc/mvccpb',
    '"go.etcd.io/etcd/api/v3/v3rpc': '"go.etcd.io/etcd/etcdserver/api/v3rpc',
    '"go.etcd.io/etcd/api/v3/etcdserverpb': '"go.etcd.io/etcd/etcdserver/etcdserverpb',
}


def with_installed_paths(source: str) -> str:
    if (DEBIAN / "src/go.etcd.io/etcd/clientv3").is_dir():
        for new, old in OLD_PATHS.items():
            source = source.replace(new, old)
    return source


def build(source_dir: pathlib.Path) -> pathlib.Path:
    """Builds the .go files of this directory, and returns the program, which has the directory's name.

    Several processes may call it at once. Go's cache is GOCACHE, or in the build directory."""
    top = BUILD / "go"
    copy, program = top / "src" / source_dir.name, top / "bin" / source_dir.name
    top.mkdir(parents=True, exist_ok=True)
    with open(top / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        shutil.rmtree(copy, ignore_errors=True)
        copy.mkdir(parents=True)
        for source in source_dir.glob("*.go"):
            (copy / source.name).write_text(with_installed_paths(source.read_text()))
        # Only with this file does Go find an import path with /v3/ in a directory without that part.
        (copy / "go.mod").write_text(f"module {source_dir.name}\n")
        env = {"GOCACHE": str(BUILD / "go-cache"), **os.environ, "GO111MODULE": "off", "GOPATH": f"{top}:{DEBIAN}",
               "GOFLAGS": "", "GOTOOLCHAIN": "local"}
        subprocess.run(["go", "build", "-ldflags=-s -w", "-o", program], cwd=copy, env=env, check=True)
    return program
