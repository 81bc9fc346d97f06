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

- name: Stop if the inventory does not fit the hosts
  vars:
    raftd_plans: "{{ dict(ansible_play_batch | zip(ansible_play_batch | map('extract', hostvars, 'raftd_plan'))) }}"
    raftd_whole_group:
      names: "{{ raftd_names }}"
      away: "{{ raftd_away }}"
      remove: "{{ raftd_remove or [] }}"
      previous: "{{ raftd_previous_release }}"
    raftd_objections: "{{ raftd_plans | raftd.cluster.objections(raftd_hosts, raftd_whole_group) }}"
  ansible.builtin.fail:
    msg: "{{ raftd_objections | join(' ') }} Nothing was changed."
  when: raftd_objections | length > 0
  run_once: true
