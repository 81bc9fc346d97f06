# The hosts and settings of one cluster. Put raftd's package beside this file, and run:
# ansible-playbook -i inventory.yml site.yml
# `ansible-doc -t role raftd.cluster.raftd` explains all variables.
raftd:
  hosts:
    web1: {ansible_host: 10.0.0.1}
    web2: {ansible_host: 10.0.0.2}
    web3: {ansible_host: 10.0.0.3}
  vars:
    raftd_cluster: prod

    # Each application runs only on the leader.
    # raftd_applications:
    #   billing: {file: files/billing-1.0, args: [--port, 8080], check: "curl -fsS http://127.0.0.1:8080/"}

    # Each lock runs its units and has its address on one host. These are the settings of the lock's file.
    # raftd_locks:
    #   db: {address: 10.0.0.100/24, unit: redis-server.service, check: redis-cli -e ping}
