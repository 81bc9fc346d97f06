galaxy_info:
  author: The raftd authors
  description: Sets up a cluster of raftd with TLS, and runs applications and locks on it
  license: MIT
  min_ansible_version: "2.14"
  platforms:
    - {name: GenericLinux, versions: [all]}
