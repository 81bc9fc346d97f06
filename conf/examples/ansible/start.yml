# The file is written after init or join, because its check needs the certificate.
- name: Write raftd.conf
  ansible.builtin.template:
    src: raftd.conf.j2
    dest: /etc/raftd/raftd.conf
    mode: "0644"
    validate: raftd --check-config -c %s

- name: Start raftd
  ansible.builtin.systemd: {name: raftd, state: started, enabled: true}
  register: raftd

- name: End a check here, because the later steps need raftd
  ansible.builtin.meta: end_host
  when: ansible_check_mode and raftd is changed

- name: Ask raftd
  ansible.builtin.import_tasks: status.yml
