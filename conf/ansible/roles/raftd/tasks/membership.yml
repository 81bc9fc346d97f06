- name: Name the members that the group lacks
  ansible.builtin.debug:
    msg: "{{ item.name }} stays a member, although the group lacks it. If it is gone for good, set raftd_remove to [{{ item.name }}]."
  loop: "{{ raftd_hosts | raftd.cluster.unlisted(raftd_whole_group) | rejectattr('is_named') | list }}"
  loop_control: {label: "{{ item.name }}"}
  run_once: true

- name: Change the membership
  vars:
    raftd_changes: "{{ raftd_plans | raftd.cluster.member_changes(raftd_hosts, raftd_whole_group) }}"
  run_once: true
  block:
    - name: Name the changes that have to wait
      ansible.builtin.debug:
        msg: "The role does not run {{ item.command }} for {{ item.name }}, because this run lacks {{ raftd_away | join(', ') }}."
      loop: "{{ raftd_changes | selectattr('is_deferred') | list }}"
      loop_control: {label: "{{ item.name }}"}

    # One script runs all commands, so that none follows one that has failed. promote has no --dry-run.
    - name: Run the commands
      ansible.builtin.shell: |
        set -e
        exec 2>&1
        {% for change in raftd_changes | rejectattr('is_deferred') %}
        {% if change.command == 'promote' %}
        {{ 'echo would run:' if ansible_check_mode else '' }} raftctl promote {{ change.id }}
        {% else %}
        raftctl {{ change.command }} {{ change.id }} {{ '--dry-run' if ansible_check_mode else '' }} {{
          '--stop-services' if raftd_stop_services | bool else '' }}
        {% endif %}
        {% endfor %}
      when: raftd_changes | rejectattr('is_deferred') | list | length > 0
      check_mode: false
      register: raftd_changed
      changed_when: raftd_changed.rc == 0
      failed_when: false

- name: Show why a change has failed
  ansible.builtin.fail: {msg: "{{ raftd_changed.stdout | replace('--stop-services', 'raftd_stop_services: true') }}"}
  when: raftd_changed.rc | default(0) != 0
  run_once: true

- name: Show the results and warnings of the changes
  ansible.builtin.debug: {msg: "{{ item }}"}
  loop: "{{ raftd_changed.stdout_lines | default([]) }}"
  run_once: true
