# Restarts what has changed. raftctl maintain lets the hosts take turns, and keeps a bad version off the last sound one.
- name: Apply the settings that need no restart
  ansible.builtin.command: raftctl --json reload
  register: reload
  changed_when: reload.rc == 0 and (reload.stdout | from_json).changed | length > 0

- name: Compare the units
  ansible.builtin.command: cmp -s /opt/{{ item }}/{{ item }}.service /etc/systemd/system/{{ item }}.service
  loop: "{{ raftd_applications | list }}"
  register: units
  check_mode: false
  changed_when: false
  failed_when: false

- name: Ask raftd
  ansible.builtin.import_tasks: status.yml

- name: Restart in turns
  vars:
    # A host that still has the permit was interrupted in its turn.
    restarts_all: "{{ (status.maintenance or {}).member | default(0) == status.node.id }}"
    applications: "{{ units.results | rejectattr('rc', 'eq', -1 if restarts_all else 0) | map(attribute='item') }}"
    restarts_raftd: "{{ restarts_all or status.config.needs_restart | length > 0 }}"
    script: |
      {% for name in applications %}
      cp /opt/{{ name }}/{{ name }}.service /etc/systemd/system/
      {% endfor %}
      systemctl daemon-reload
      systemctl restart {{ 'raftd' if restarts_raftd else '' }} {{ applications | product(['.service']) | map('join') | join(' ') }}
  ansible.builtin.command: raftctl maintain --wait-timeout 10m {{ dry_run }} -- sh -ec {{ script | quote }}
  when: restarts_raftd or applications | length > 0
  check_mode: false
  register: turn
  failed_when: turn.rc != 0 and not ansible_check_mode
