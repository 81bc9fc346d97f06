# Nothing has changed before the end of this file.
- name: Stop on a host outside the group
  ansible.builtin.fail:
    msg: "{{ inventory_hostname }} is not in the group {{ raftd_group }}. Set raftd_group to the group that has all members."
  when: raftd_group not in group_names + ['all']

- name: Name the variables that look misspelt
  ansible.builtin.debug: {msg: "{{ item }}"}
  loop: >-
    {{ hostvars[inventory_hostname].keys() | raftd.cluster.misspelt(lookup('file', role_path ~ '/defaults/main.yml') | from_yaml | list) }}
  run_once: true

- name: Read the variables
  vars:
    raftd_given:
      host: "{{ inventory_hostname }}"
      name: "{{ raftd_name }}"
      address: "{{ raftd_address }}"
      is_learner: "{{ none if raftd_learner in [none, ''] else raftd_learner | bool }}"
      cluster: "{{ raftd_cluster }}"
      package: "{{ raftd_package }}"
      settings: "{{ raftd_settings or {} }}"
      applications: "{{ raftd_applications or {} }}"
      services: "{{ raftd_services or {} }}"
      checks: "{{ raftd_checks or {} }}"
      locks: "{{ raftd_locks or {} }}"
      directories: ["{{ playbook_dir }}/files", "{{ playbook_dir }}", "{{ inventory_dir | default(playbook_dir, true) }}"]
  ansible.builtin.set_fact:
    raftd_plan: "{{ raftd_given | raftd.cluster.plan }}"
    raftd_is_done: false

- name: Look at the host
  raftd.cluster.look:
    needs: "{{ raftd_plan.needs | default({}) }}"

- name: Note whether the host is in maintenance
  ansible.builtin.set_fact: {raftd_is_left_alone: "{{ raftd_host.is_in_maintenance }}"}

- name: Say that the host is left alone
  ansible.builtin.debug:
    msg: >-
      {{ inventory_hostname }} is in maintenance, so the role leaves it alone. When the work there is done,
      run raftctl undrain on it, and then run the role again.
  when: raftd_is_left_alone

- name: Leave a host that is in maintenance
  ansible.builtin.meta: end_host
  when: raftd_is_left_alone

- name: Stop if the inventory does not fit the hosts
  vars:
    raftd_objections: "{{ raftd_plans | raftd.cluster.objections(raftd_hosts, raftd_whole_group) }}"
  ansible.builtin.fail:
    msg: "{{ raftd_objections | join(' ') }} Nothing was changed."
  when: raftd_objections | length > 0
  run_once: true
