# The hosts and settings of one cluster. Run: ansible-playbook -i inventory.yml site.yml
raftd:
  hosts:
    web1: {ansible_host: 10.0.0.1}
    web2: {ansible_host: 10.0.0.2}
    web3: {ansible_host: 10.0.0.3}
  vars:
    ansible_python_interpreter: /usr/bin/python3
    # Otherwise Ansible puts the secrets of a task into a temporary file on the host.
    ansible_pipelining: true

    raftd_cluster: prod
    # The address at which the other members reach a host. Put an IPv6 address in brackets.
    raftd_address: "{{ ansible_host }}:7400"
    # The package from scripts/build-deb. A newer one upgrades the cluster.
    raftd_package: "{{ inventory_dir }}/raftd.deb"
    # The first run stores the key of the authority here. Keep it secret, for example with ansible-vault.
    raftd_ca_key: "{{ inventory_dir }}/ca.key"

    # More settings for raftd.conf, by section. A list repeats its key. Put a number such as '0660' in quotes.
    # For example: {raft: {election_timeout: 1s}}
    raftd_settings: {}

    # The programs that run only on the leader, each one executable file. For example: {billing: files/billing-1.0}
    # Another file deploys that version, or rolls back to it.
    # A name that you delete keeps its unit, but no longer moves the leadership.
    raftd_applications: {}
    # More settings for the [Service] of a program. Without them, it can write only to /var/lib/NAME.
    # For example: {billing: {ReadWritePaths: /srv/invoices, Environment: MODE=live}}
    raftd_services: {}
    # Shell commands that succeed while a program works. For example: {billing: "curl -fsS http://127.0.0.1:8080/"}
    raftd_checks: {}
