# reset refuses until the node has learned of its removal. So it never deletes the data of a member.
- name: Empty a host that was removed
  ansible.builtin.command: raftctl reset
  when: raftd_host.is_prepared and raftd_host.status is mapping and raftd_host.status.state != 'unconfigured'
  register: raftd_reset
  until: raftd_reset.rc == 0
  changed_when: true

# Without no_log, Ansible would show both keys, and write them to the journal. The errors have no secret.
- name: Invite this host. A dead member with its name is removed, which may take 5 minutes
  ansible.builtin.command:
    argv: [raftctl, --json, invite, "{{ raftd_plan.name }}", "{{ raftd_plan.address }}", --replace, "{{ raftd_plan.name }}", --ca-key, /dev/stdin]
    stdin: "{{ lookup('ansible.builtin.file', raftd_ca_key, errors='ignore') or '' }}"
  delegate_to: "{{ raftd_inviter.item }}"
  throttle: 1
  register: raftd_invite
  no_log: true
  changed_when: raftd_invite.rc == 0 and (raftd_invite.stdout | from_json).changed
  failed_when: false

- name: Show why invite has failed
  ansible.builtin.fail: {msg: "{{ (raftd_invite.stdout | from_json).error.message }} (raftd_ca_key is {{ raftd_ca_key }})"}
  when: raftd_invite.rc != 0

- name: Join
  ansible.builtin.command: {cmd: raftctl --json join, stdin: "{{ (raftd_invite.stdout | from_json).line }}"}
  register: raftd_join
  no_log: true
  changed_when: raftd_join.rc == 0 and (raftd_join.stdout | from_json).changed
  failed_when: false

- name: Show why join has failed
  ansible.builtin.fail: {msg: "{{ (raftd_join.stdout | from_json).error.message }}"}
  when: raftd_join.rc != 0

- name: Start this host
  ansible.builtin.import_tasks: start.yml

- name: Wait for the leader. If this fails, let the firewalls pass the members' port
  ansible.builtin.command: raftctl wait --for has-leader --timeout 30s
  changed_when: false

- name: Wait until this host has the data, and votes
  ansible.builtin.command: raftctl wait --for voter --timeout 10m
  changed_when: false

- name: Look at the member
  raftd.cluster.look:
