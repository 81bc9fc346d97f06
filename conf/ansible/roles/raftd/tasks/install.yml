- name: Install the package
  vars:
    raftd_file: "{{ raftd_plan | raftd.cluster.package(raftd_host) }}"
  block:
    - name: Copy the package
      ansible.builtin.copy: {src: "{{ raftd_file.path }}", dest: "/var/cache/raftd.{{ raftd_file.kind }}", mode: "0644"}
      register: raftd_copy

    - name: Compare it with the installed version
      raftd.cluster.install: &package
        path: /var/cache/raftd.{{ raftd_file.kind }}
        kind: "{{ raftd_file.kind }}"
        oldest: "{{ raftd_previous_release }}"
      when: not (ansible_check_mode and raftd_copy is changed)
      check_mode: true
      register: raftd_offer

    - name: Ask its programs whether they accept the configuration # noqa: no-handler
      raftd.cluster.validate:
        package: /var/cache/raftd.{{ raftd_file.kind }}
        kind: "{{ raftd_file.kind }}"
        checks: "{{ lookup('ansible.builtin.template', 'checks.json.j2') | b64decode | from_json }}"
      when: raftd_offer is changed and raftd_host.installed is string
      any_errors_fatal: true

    - name: Install it # noqa: no-handler
      raftd.cluster.install: *package
      when: raftd_offer is changed
      register: raftd_install

- name: Look at the new version, which the next task needs # noqa: no-handler
  raftd.cluster.look:
  when: raftd_install is changed

# An older raftd may not know the settings of the present file. In an upgrade, the raftd that runs may not know the new ones.
- name: Write raftd.conf before going back
  ansible.builtin.include_tasks: {file: configure.yml, apply: {tags: [raftd_install]}}
  when: raftd_host.running is string and raftd_host.installed is version(raftd_host.running, '<')

# All hosts take a turn, so that one that was interrupted returns its permit. The patterns skip units that do not exist.
- name: Restart in turns, with the installed version
  vars:
    raftd_versions: "{{ raftd_hosts.values() | map(attribute='running') | select | list }}"
  raftd.cluster.turn:
    script: systemctl try-restart raftd 'raftd-lock@*' {{ raftd_plan.applications | product(['.service*']) | map('join') | map('quote') | join(' ') }}
    others: "{{ raftd_ids }}"
    patience: "{{ raftd_patience }}"
    force: "{{ raftd_force }}"
  when: raftd_host.running is string and raftd_versions | reject('eq', raftd_host.installed) | list | length > 0
