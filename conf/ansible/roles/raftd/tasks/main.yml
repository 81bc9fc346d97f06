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

        # The services come first, because they may need a new host as their standby.
        - name: Promote, demote and remove members
          ansible.builtin.import_tasks: membership.yml
          when: raftd_is_member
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
              or holds a lock. Correct what the message above names, and run the role again. If a new version has failed, name the old one.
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

    - name: Look at the voters
      raftd.cluster.look:
      when: raftd_is_member
      run_once: true
      tags: [raftd_install, raftd_members, raftd_services]

    - name: Test the cluster
      ansible.builtin.command: >-
        raftctl health --tolerates {{ raftd_host.status | raftd.cluster.failures_to_tolerate(raftd_names, raftd_in_maintenance) }}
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
