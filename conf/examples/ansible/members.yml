# Afterwards each host is a voter. `status` is its raftctl status, and `members` are those from before the joins.
- name: Ask whether init or join has finished on this host
  ansible.builtin.command: test -e /etc/raftd/tls/node.crt -a ! -e /etc/raftd/tls/UNFINISHED
  register: unprepared
  check_mode: false
  changed_when: false
  failed_when: false

- name: End a check here, because the later steps need a member
  ansible.builtin.meta: end_host
  when: ansible_check_mode and unprepared.rc != 0

# A cluster that is only down or out of reach must not get a rival.
- name: Found the cluster, if there has never been one
  ansible.builtin.command: raftctl --json init --name {{ raftd_cluster | quote }} --advertise {{ raftd_address }}
  environment: {RAFTD_NODE_NAME: "{{ inventory_hostname }}"}
  when:
    - raftd_ca_key is not exists
    - inventory_hostname == groups.raftd[0]
    - has_all_hosts
    - groups.raftd[1:] | map('extract', hostvars, ['unprepared', 'rc']) is all
  register: init
  changed_when: init.rc == 0 and (init.stdout | from_json).changed

- name: Keep the key of the authority on the controller
  when: raftd_ca_key is not exists
  no_log: true
  block:
    - name: Read the key
      ansible.builtin.slurp: {src: /etc/raftd/tls/ca.key}
      register: key
      failed_when: false
    - name: Store the key
      ansible.builtin.copy: {content: "{{ key.content | b64decode }}", dest: "{{ raftd_ca_key }}", mode: "0600"}
      when: key.content is defined
      delegate_to: localhost
      become: false
      diff: false

- name: Start the hosts that have joined
  ansible.builtin.include_tasks: start.yml
  when: unprepared.rc == 0 or init is not skipped

# With run_once, a host that is out of reach would end the play.
- name: Find the members that work, also outside --limit
  ansible.builtin.command: raftctl health --tolerates 0
  delegate_to: "{{ item }}"
  loop: "{{ ansible_play_hosts + groups.raftd | difference(ansible_play_hosts_all) }}"
  when: inventory_hostname == ansible_play_hosts[0]
  register: asked
  ignore_unreachable: true
  check_mode: false
  changed_when: false
  failed_when: false

- name: Choose one of them
  ansible.builtin.set_fact:
    inviter: "{{ asked.results | selectattr('rc', 'defined') | selectattr('rc', 'eq', 0) | map(attribute='item') | first | default('') }}"
  run_once: true

- name: Stop if the cluster does not work
  ansible.builtin.fail:
    msg: >-
      No host is in a cluster with a leader. If the cluster exists, see raftctl status on a member.
      For a new cluster, all hosts have to be reachable, and {{ raftd_ca_key }} must not exist.
  when: not inviter

- name: Ask for the members
  ansible.builtin.command: raftctl --json members
  delegate_to: "{{ inviter }}"
  register: listed
  run_once: true
  check_mode: false
  changed_when: false

- name: Note the members
  ansible.builtin.set_fact: {members: "{{ (listed.stdout | from_json).members }}"}

- name: Join the hosts that are new, rebuilt or put back
  ansible.builtin.include_tasks: join.yml
  when: status is not defined or status.state == 'unconfigured' or status.node.id not in members | map(attribute='id')
