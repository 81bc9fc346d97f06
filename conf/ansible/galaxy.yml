# The version is that of raftd, so it is below 1.0.0.
namespace: raftd
name: cluster
version: 0.11.0 # noqa: galaxy[version-incorrect]
description: Sets up a cluster of raftd with TLS, and runs applications and locks on it
readme: README.md
authors: [The raftd authors]
license: [MIT]
repository: ""
tags: [infrastructure, linux, cluster, raft]
build_ignore: [__pycache__, "*/__pycache__"]
