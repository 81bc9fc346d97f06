# reset refuses until the node has learned of its removal. So it never deletes the data of a member.
- name: Empty a host that was removed
  ansible.builtin.command: raftctl reset
  when: raftd_host.is_prepared and raftd_host.status is mapping and raftd_host.status.state != 'unconfigured'
  register: raftd_reset
  until: raftd_reset.rc == 0
  changed_when: true

# A dead member with this host's name is removed, which may take 5 minutes. The host gets the role of that member.
- name: Invite this host
  ansible.builtin.import_tasks: invite.yml
  vars:
    raftd_signer: "{{ raftd_inviter.item }}"
    raftd_invite_arguments: >-
      {{ [raftd_plan.name, raftd_plan.address, '--replace', raftd_plan.name] + (['--learner'] if raftd_plan.is_learner else []) }}

- name: Start this host
  ansible.builtin.import_tasks: start.yml

- name: Wait for the leader. If this fails, let the firewalls pass the members' port
  ansible.builtin.command: raftctl wait --for has-leader --timeout 30s
  changed_when: false

- name: Wait until this host has the data, and its vote if it gets one
  ansible.builtin.command: >-
    raftctl wait --timeout 10m
    --for {{ 'caught-up' if (raftd_invite.stdout | from_json).learner | default(raftd_plan.is_learner) else 'voter' }}
  changed_when: false

- name: Look at the member
  raftd.cluster.look:
