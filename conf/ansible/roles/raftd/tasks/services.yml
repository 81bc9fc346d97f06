# The tasks of members.yml have written the file already, unless a tag leaves them out.
- name: Configure raftd
  ansible.builtin.include_tasks: {file: configure.yml, apply: {tags: [raftd_services]}}
  when: raftd_inviter is not defined

- name: Check the command lines of the applications
  raftd.cluster.validate:
    checks: "{{ raftd_plan | raftd.cluster.application_checks }}"
  when: raftd_plan.applications | length > 0

- name: Make the directories of the applications
  ansible.builtin.file:
    path: "{{ item.value.program | dirname if item.value.file else '/opt/' ~ item.key }}"
    state: directory
    mode: "0755"
  loop: "{{ raftd_plan.applications | dict2items }}"
  loop_control: {label: "{{ item.key }}"}

- name: Copy the programs
  ansible.builtin.copy: {src: "{{ item.value.file }}", dest: "{{ item.value.program }}", mode: "0755"}
  loop: "{{ raftd_plan.applications | dict2items | selectattr('value.file') | list }}"
  loop_control: {label: "{{ item.key }}"}

# These files change nothing that runs: turns.yml does that.
- name: Write the next units of the applications
  ansible.builtin.template: {src: application.service.j2, dest: "/opt/{{ item.key }}/{{ item.key }}.service", mode: "0644"}
  loop: "{{ raftd_plan.applications | dict2items }}"
  loop_control: {label: "{{ item.key }}"}

# The scripts of a lock may contain passwords, so its files are private, and --diff does not show them.
- name: Write the next files of the locks
  ansible.builtin.template:
    src: lock.conf.j2
    dest: /etc/raftd/locks/{{ item.key }}.next
    mode: "0600"
    validate: "{{ item.key | raftd.cluster.lock_check(raftd_plan, raftd_host, raftd_away) }}"
  loop: "{{ raftd_plan.locks | dict2items }}"
  loop_control: {label: "{{ item.key }}"}
  diff: false

- name: Make the directories of the overrides
  ansible.builtin.file: {path: "{{ item.path | dirname }}", state: directory, mode: "0755"}
  loop: "{{ raftd_plan | raftd.cluster.drop_ins }}"

# An override takes effect without a turn, because maintain refuses the turn of a host whose services would not start.
- name: Write the overrides
  ansible.builtin.copy: {content: "# Ansible managed\n[Service]\nEnvironment={{ item.setting }}\n", dest: "{{ item.path }}", mode: "0644"}
  loop: "{{ raftd_plan | raftd.cluster.drop_ins }}"
  register: raftd_overrides

- name: Let systemd read the overrides # noqa: no-handler
  ansible.builtin.systemd: {daemon_reload: true}
  when: raftd_overrides is changed

# This comes after all steps that can refuse a new service, so that a mistake in it does not end the old one.
- name: Remove the services that are absent
  ansible.builtin.include_tasks: {file: remove.yml, apply: {tags: [raftd_services]}}
  when: raftd_plan | raftd.cluster.leftovers(raftd_host) | length > 0

- name: Look at the services
  raftd.cluster.look:

- name: Make the present files of the locks private
  ansible.builtin.file: {path: "{{ item }}", mode: "0600"}
  loop: "{{ raftd_host.services | map(attribute='exposed') | flatten }}"

- name: Keep a copy of each file that the role has not written, and will replace
  ansible.builtin.copy: {src: "{{ item.file }}", dest: "{{ item.file }}.before-raftd-role", remote_src: true, mode: preserve}
  loop: "{{ raftd_services_here | selectattr('is_foreign') | list }}"
  loop_control: {label: "{{ item.file }}.before-raftd-role"}

# A service that does not run needs no turn, so it starts with its next file.
- name: Start the services
  ansible.builtin.shell: |
    set -e
    if ! systemctl -q is-active {{ item.unit }}; then cp {{ item.next }} {{ item.file }}; systemctl daemon-reload; fi
    systemctl enable --now {{ item.unit }}
  loop: "{{ raftd_services_here | rejectattr('runs') | list }}"
  loop_control: {label: "{{ item.name }}"}
  register: raftd_started
  changed_when: true

- name: Look at the started services, which the next task needs # noqa: no-handler
  raftd.cluster.look:
  when: raftd_started is changed
