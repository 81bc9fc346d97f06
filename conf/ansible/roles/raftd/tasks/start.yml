- name: Configure raftd
  ansible.builtin.import_tasks: configure.yml

- name: Start raftd
  ansible.builtin.systemd: {name: raftd, state: started, enabled: true}

- name: Look at the host
  raftd.cluster.look:
