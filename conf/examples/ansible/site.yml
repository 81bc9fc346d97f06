# Makes the group `raftd` one cluster with TLS. The settings are in inventory.yml. First install the collection:
# ansible-galaxy collection install /usr/share/doc/raftd/ansible
- name: Run raftd and its services
  hosts: raftd
  become: true
  gather_facts: false
  roles: [raftd.cluster.raftd]
