# Makes the group `raftd` one cluster with TLS, on Debian. It needs only ansible-core. The settings are in inventory.yml.
# Each step decides by what the hosts report, so you can repeat a run that has failed or was interrupted.
- name: Run raftd and its applications
  hosts: raftd
  become: true
  gather_facts: false
  vars:
    dry_run: "{{ '--dry-run' if ansible_check_mode else '' }}"
    # No host has failed, is out of reach, or is outside --limit.
    has_all_hosts: "{{ groups.raftd | difference(ansible_play_hosts) | length == 0 }}"
  tasks:
    - name: Copy the package
      ansible.builtin.copy: {src: "{{ raftd_package }}", dest: /var/cache/raftd.deb, mode: "0644"}
      register: package

    - name: End a check here, because the later steps need the package
      ansible.builtin.meta: end_host
      when: ansible_check_mode and package is changed

    - name: Install the package
      ansible.builtin.apt: {deb: /var/cache/raftd.deb}

    - name: Restart an older raftd
      ansible.builtin.import_tasks: upgrade.yml

    - name: Form the cluster, or join it
      ansible.builtin.import_tasks: members.yml

    - name: Prepare the applications
      ansible.builtin.include_tasks: application.yml
      loop: "{{ raftd_applications | list }}"
      loop_control: {loop_var: name}

    # A member has to stay if the host that replaces it has failed.
    - name: Remove the members that the inventory lacks
      ansible.builtin.command: raftctl remove-server {{ item.id }} {{ dry_run }}
      vars:
        ids: "{{ ansible_play_hosts | map('extract', hostvars, ['status', 'node', 'id']) }}"
      loop: "{{ members | rejectattr('name', 'in', groups.raftd) | rejectattr('id', 'in', ids) }}"
      loop_control: {label: "{{ item.name }}"}
      when: has_all_hosts
      run_once: true
      check_mode: false

    - name: Apply the changes
      ansible.builtin.import_tasks: turns.yml

    - name: Test the cluster
      ansible.builtin.command: raftctl health {{ '--tolerates 0' if groups.raftd | length < 3 else '' }}
      register: health
      until: health.rc == 0
      run_once: true
      changed_when: false
