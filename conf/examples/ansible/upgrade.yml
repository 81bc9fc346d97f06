# This comes before raftd.conf is written, because the raftd that runs may not know the new settings.
- name: Compare the versions of raftctl and of the raftd that runs
  ansible.builtin.command: raftctl --json version
  register: versions
  check_mode: false
  changed_when: false

# All hosts take a turn, so that one that was interrupted returns its permit.
- name: Upgrade
  vars:
    running: "{{ ansible_play_hosts | map('extract', hostvars, ['versions', 'stdout']) | map('from_json') | map(attribute='raftd') }}"
    own: "{{ versions.stdout | from_json }}"
  when: own.raftd is not none and running | select | reject('eq', own.raftctl) | length > 0
  block:
    - name: Ask raftd
      ansible.builtin.command: raftctl --json status
      register: before
      check_mode: false
      changed_when: false

    # A node without a role is no member. The patterns skip units that do not exist.
    - name: Restart in turns, with the new version
      ansible.builtin.command: >-
        {{ 'raftctl maintain --wait-timeout 10m --' if (before.stdout | from_json).role else '' }}
        systemctl try-restart raftd raftd-lock@* {{ raftd_applications | product(['.service*']) | map('join') | join(' ') }}
