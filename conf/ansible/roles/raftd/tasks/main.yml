# Each step decides by what the hosts report, so a run that has failed or was interrupted can be repeated.
- name: Run raftd and its services
  tags: [raftd]
  # The archive installs to /usr/local, which sudo leaves out on some systems.
  environment: {PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
  block:
    - name: Check the inventory
      ansible.builtin.import_tasks: check.yml
      tags: [raftd_install, raftd_members, raftd_services]

    - name: Apply the inventory
      block:
        - name: Install raftd
          ansible.builtin.import_tasks: install.yml
          tags: [raftd_install]

        - name: Form the cluster, or join it
          ansible.builtin.import_tasks: members.yml
          tags: [raftd_members]

        - name: Set up the applications and locks
          ansible.builtin.import_tasks: services.yml
          when: raftd_is_member
          tags: [raftd_services]

        # A member has to stay if the host that replaces it has failed.
        - name: Remove the members that the group lacks
          ansible.builtin.command: raftctl remove-server {{ item.id }} {{ '--dry-run' if ansible_check_mode else '' }}
          loop: "{{ raftd_hosts | raftd.cluster.strangers(raftd_names) }}"
          loop_control: {label: "{{ item.name }}"}
          when:
            - raftd_is_member and not raftd_away
            - not item.answers or (item.name or item.id | string) in (raftd_remove or [])
          run_once: true
          check_mode: false
          changed_when: true
          tags: [raftd_members]

        - name: Apply the changes
          ansible.builtin.import_tasks: turns.yml
          when: raftd_is_member
          tags: [raftd_services]

        - name: Note that this host has all changes
          ansible.builtin.set_fact: {raftd_is_done: true}
          tags: [raftd_install, raftd_members, raftd_services]

      always:
        - name: Name the hosts that have missed this run
          ansible.builtin.debug:
            msg: >-
              {{ raftd_missed | join(', ') }} missed this run or a part of it. Such a host runs its old versions when it leads
              or holds a lock. Mend what the error above names, and run the role again. If a new version has failed, name the old one.
          when: raftd_missed | length > 0 and not ansible_check_mode
          run_once: true
          tags: [raftd_install, raftd_members, raftd_services]

    - name: Test the cluster
      ansible.builtin.command: raftctl health {{ '--tolerates 0' if groups[raftd_group] | length < 3 else '' }}
      when: raftd_is_member
      register: raftd_health
      until: raftd_health.rc == 0
      run_once: true
      changed_when: false
      tags: [raftd_install, raftd_members, raftd_services]

    - name: Look at the problems of the cluster
      raftd.cluster.look:
      when: raftd_is_member
      run_once: true
      tags: [raftd_install, raftd_members, raftd_services]

    - name: Name the problems
      ansible.builtin.debug: {msg: "{{ item.severity }}: {{ item.summary }}. {{ item.advice }}"}
      loop: "{{ (raftd_host.status or {}).problems | default([]) }}"
      loop_control: {label: "{{ item.code }}"}
      run_once: true
      tags: [raftd_install, raftd_members, raftd_services]
