# Each step decides by what the hosts report, so a run that has failed or was interrupted can be repeated.
- name: Run raftd and its services
  tags: [raftd]
  # The archive installs to /usr/local, which sudo leaves out on some systems.
  environment: {PATH: "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"}
  # Without pipelining, Ansible writes the arguments of each task, such as the CA key, to a temporary file on the host.
  vars: {ansible_pipelining: true, ansible_ssh_pipelining: true} # noqa: var-naming[no-role-prefix]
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
          ansible.builtin.command: >-
            raftctl remove-server {{ item.id }} {{ '--dry-run' if ansible_check_mode else '' }}
            {{ '--stop-services' if raftd_stop_services | bool and not raftd_is_0_9 else '' }}
          loop: "{{ raftd_hosts | raftd.cluster.strangers(raftd_names) }}"
          loop_control: {label: "{{ item.name }}"}
          when:
            - raftd_is_member and not raftd_away
            - not item.answers or (item.name or item.id | string) in (raftd_remove or [])
          run_once: true
          check_mode: false
          register: raftd_removal
          changed_when: raftd_removal.rc == 0
          failed_when: false
          tags: [raftd_members]

        - name: Show why a removal has failed
          ansible.builtin.fail:
            msg: "{{ (item.stderr ~ ' ' ~ item.stdout) | trim | replace('--stop-services', 'raftd_stop_services: true') }}"
          loop: "{{ raftd_removal.results | default([]) | selectattr('rc', 'defined') | selectattr('rc') | list }}"
          loop_control: {label: "{{ item.item.name }}"}
          run_once: true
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

    - name: Say where the CA key is
      ansible.builtin.debug:
        msg: >-
          The CA key is in /etc/raftd/tls/ca.key on {{ inventory_hostname }}, and can admit any host to the cluster.
          The role uses only {{ raftd_ca_key }} on the controller. If that file is the same key and you have a backup of it,
          delete the key on {{ inventory_hostname }}.
      when: raftd_host.has_ca_key
      tags: [raftd_members]

    - name: Test the cluster
      ansible.builtin.command: raftctl health --tolerates {{ 0 if groups[raftd_group] | length < 3 else 1 }}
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
