# Runs raftctl invite with raftd_invite_arguments on the host raftd_signer, and passes the invitation to raftctl join on this host.
# Without no_log, Ansible would show both keys, and write them to the journal. The errors have no secret.
- name: Make an invitation for this host
  vars:
    raftd_more_names: "{{ raftd_certificate_names | raftd.cluster.names_of | join(',') }}"
  ansible.builtin.command:
    argv: >-
      {{ ['raftctl', '--json', 'invite', '--ca-key', '/dev/stdin'] + raftd_invite_arguments +
         (['--host', raftd_more_names] if raftd_more_names else []) }}
    stdin: "{{ lookup('ansible.builtin.file', raftd_ca_key, errors='ignore') or '' }}"
  delegate_to: "{{ raftd_signer }}"
  throttle: 1
  register: raftd_invite
  no_log: true
  changed_when: raftd_invite.rc == 0 and (raftd_invite.stdout | from_json).changed
  failed_when: false

- name: Show why invite has failed
  ansible.builtin.fail:
    msg: "{{ (raftd_invite.stdout | from_json).error.message | replace('--learner', 'raftd_learner: true') }} (raftd_ca_key is {{ raftd_ca_key }})"
  when: raftd_invite.rc != 0

- name: Use the invitation
  ansible.builtin.command: {cmd: raftctl --json join, stdin: "{{ (raftd_invite.stdout | from_json).line }}"}
  register: raftd_join
  no_log: true
  changed_when: raftd_join.rc == 0 and (raftd_join.stdout | from_json).changed
  failed_when: false

- name: Show why join has failed
  ansible.builtin.fail: {msg: "{{ (raftd_join.stdout | from_json).error.message | replace('--host', 'raftd_certificate_names:') }}"}
  when: raftd_join.rc != 0
