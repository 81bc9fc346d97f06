- name: End a check here, because the later steps need a member
  ansible.builtin.meta: end_host
  when: ansible_check_mode

# reset refuses until the node has learned of its removal. So it never deletes the data of a member.
- name: Empty a host that was removed
  ansible.builtin.command: raftctl reset
  when: status is defined and status.state != 'unconfigured'
  register: reset
  until: reset.rc == 0

# Without no_log, Ansible would show both keys, and write them to the journal. The errors have no secret.
- name: Invite this host. A dead member with its name is removed, which may take 5 minutes
  ansible.builtin.command:
    cmd: raftctl --json invite {{ inventory_hostname }} {{ raftd_address }} --replace {{ inventory_hostname }} --ca-key /dev/stdin
    stdin: "{{ lookup('ansible.builtin.file', raftd_ca_key, errors='ignore') or '' }}"
  delegate_to: "{{ inviter }}"
  throttle: 1
  register: invite
  no_log: true
  changed_when: invite.rc == 0 and (invite.stdout | from_json).changed
  failed_when: false

- name: Show why invite has failed
  ansible.builtin.fail: {msg: "{{ (invite.stdout | from_json).error.message }} (raftd_ca_key is {{ raftd_ca_key }})"}
  when: invite.rc != 0

- name: Join
  ansible.builtin.command: {cmd: raftctl --json join, stdin: "{{ (invite.stdout | from_json).line }}"}
  register: join
  no_log: true
  changed_when: join.rc == 0 and (join.stdout | from_json).changed
  failed_when: false

- name: Show why join has failed
  ansible.builtin.fail: {msg: "{{ (join.stdout | from_json).error.message }}"}
  when: join.rc != 0

- name: Start this host
  ansible.builtin.import_tasks: start.yml

- name: Wait until it votes
  ansible.builtin.command: raftctl wait --for voter --timeout 10m
  changed_when: false
