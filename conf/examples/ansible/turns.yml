# Restarts what has changed. raftctl maintain lets the hosts take turns, and keeps a bad version off the last sound one.
- name: Apply the settings that need no restart
  ansible.builtin.command: raftctl --json reload
  register: reload
  changed_when: reload.rc == 0 and (reload.stdout | from_json).changed | length > 0

- name: Ask raftd
  ansible.builtin.import_tasks: status.yml

# Such a copy does no work, so it needs no turn. A roll-back then also works while another host is down.
- name: Replace the copies that have failed
  ansible.builtin.shell: |
    set -e
    cmp -s /opt/{{ item.name }}/{{ item.name }}.service /etc/systemd/system/{{ item.name }}.service && exit
    cp -v /opt/{{ item.name }}/{{ item.name }}.service /etc/systemd/system/
    systemctl daemon-reload
    systemctl restart {{ item.name }}.service
  loop: "{{ status.applications | selectattr('name', 'in', raftd_applications | list) }}"
  loop_control: {label: "{{ item.name }}"}
  when:
    - item.down or item.runs_on != status.node.id
    - item.losses | selectattr('member', 'eq', status.node.id) | selectattr('cause', 'eq', 'failed') | length > 0
  register: copy
  changed_when: copy.stdout | length > 0

- name: Compare the units
  ansible.builtin.command: cmp -s /opt/{{ item }}/{{ item }}.service /etc/systemd/system/{{ item }}.service
  loop: "{{ raftd_applications | list }}"
  register: units
  check_mode: false
  changed_when: false
  failed_when: false

- name: Note what needs a restart
  vars:
    # A host that still has the permit was interrupted in its turn.
    restarts_all: "{{ (status.maintenance or {}).member | default(0) == status.node.id }}"
  ansible.builtin.set_fact:
    stale: >-
      {{ (['raftd'] if restarts_all or status.config.needs_restart else []) +
         units.results | rejectattr('rc', 'eq', -1 if restarts_all else 0) | map(attribute='item') | list }}

- name: Restart in turns. If this waits, raftctl maintain --dry-run on a host says why
  vars:
    turns: "{{ ansible_play_hosts | map('extract', hostvars, 'stale') | select | list | length }}"
    script: |
      {% for name in stale if name != 'raftd' %}
      cp /opt/{{ name }}/{{ name }}.service /etc/systemd/system/
      {% endfor %}
      systemctl daemon-reload
      systemctl restart {{ stale | product(['.service']) | map('join') | join(' ') }}
  ansible.builtin.command: >-
    raftctl maintain --wait-timeout {{ '10m' if turns | int > 1 else '1m' }} {{ dry_run }} -- sh -ec {{ script | quote }}
  when: stale | length > 0
  check_mode: false
  register: turn
  failed_when: false

- name: Say why a turn has failed
  ansible.builtin.fail: {msg: "{{ turn.stderr_lines[-1:] | join or turn.msg }}"}
  when: turn.rc | default(0) != 0 and not ansible_check_mode
