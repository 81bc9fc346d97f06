# Restarts what has changed. raftctl maintain lets the hosts take turns, and keeps a bad version off the last sound one.
- name: Apply the settings that need no restart
  ansible.builtin.command: raftctl --json reload
  register: raftd_reload
  changed_when: (raftd_reload.stdout | default('{}', true) | from_json).changed | default([]) | length > 0
  # The exit status is also 1 if a setting that restricts access needs the restart that follows below.
  failed_when: raftd_reload.rc != 0 and not (raftd_reload.stdout | default('{}', true) | from_json).needs_restart | default([])

# If a setting needs a restart, the reload applies nothing. The lock then keeps its file until this host's turn.
- name: Reload the locks
  ansible.builtin.shell: |
    set -e
    cp -p {{ item.file }} {{ item.file }}.before
    cp {{ item.next }} {{ item.file }}
    if systemctl reload {{ item.unit }}; then rm {{ item.file }}.before; echo reloaded; else mv {{ item.file }}.before {{ item.file }}; fi
  loop: "{{ raftd_services_here | selectattr('kind', 'eq', 'lock') | selectattr('is_stale') | list }}"
  loop_control: {label: "{{ item.name }}"}
  register: raftd_reloaded
  changed_when: raftd_reloaded.stdout | length > 0

# Such a copy does no work, so it needs no turn. A roll-back then also works while another host is down.
- name: Replace the copies that have failed
  ansible.builtin.shell: |
    set -e
    cp {{ item.next }} {{ item.file }}
    systemctl daemon-reload
    systemctl restart {{ item.unit }}
  loop: "{{ raftd_services_here | selectattr('has_failed') | selectattr('is_stale') | list }}"
  loop_control: {label: "{{ item.name }}"}
  changed_when: true

- name: Look at the changes that are left
  raftd.cluster.look:

- name: Restart in turns
  vars:
    # A host that still has the permit was interrupted in its turn.
    raftd_restarts_all: "{{ (raftd_host.status.maintenance or {}).member | default(0) == raftd_host.status.node.id }}"
    raftd_restarts_itself: "{{ raftd_restarts_all or raftd_host.status.config.needs_restart | length > 0 }}"
    raftd_stale: "{{ raftd_services_here if raftd_restarts_all else raftd_services_here | selectattr('is_stale') | list }}"
  raftd.cluster.turn:
    script: |
      {% for service in raftd_stale %}
      cp {{ service.next }} {{ service.file }}
      {% endfor %}
      systemctl daemon-reload
      systemctl restart {{ 'raftd.service' if raftd_restarts_itself else '' }} {{ raftd_stale | map(attribute='unit') | join(' ') }}
    others: "{{ raftd_ids }}"
    patience: "{{ raftd_patience }}"
    force: "{{ raftd_force }}"
  when: raftd_restarts_itself or raftd_stale | length > 0

# Until its turn, a service had its old file, which may have needed the override.
- name: Remove the overrides that the inventory lacks
  ansible.builtin.shell: |
    set -e
    rm {{ item | quote }}
    systemctl daemon-reload
  loop: >-
    {{ raftd_services_here | map(attribute='drop_ins') | flatten
       | reject('in', raftd_plan | raftd.cluster.drop_ins | map(attribute='path') | list) | list }}
  changed_when: true

# As in remove.yml, an enabled unit would start on all hosts. raftctl refuses until all hosts are back in the queue.
- name: Free the units that have left a lock
  ansible.builtin.shell: |
    set -e
    systemctl disable {{ item.units | map('quote') | join(' ') }} || true
    raftctl lock {{ item.name }} --free-units
  loop: "{{ raftd_plan | raftd.cluster.freed_units(raftd_host) }}"
  loop_control: {label: "{{ item.units | join(', ') }}"}
  when: not raftd_away
  register: raftd_freed
  until: raftd_freed.rc | default(0) == 0
  changed_when: true
