# Afterwards each host is a member. A cluster that is only down or out of reach must not get a rival.
- name: Found the cluster, if there has never been one
  ansible.builtin.command: raftctl --json init --name {{ raftd_cluster | quote }} --advertise {{ raftd_plan.address | quote }}
  environment: {RAFTD_NODE_NAME: "{{ raftd_plan.name }}"}
  when:
    - raftd_ca_key is not exists
    - inventory_hostname == groups[raftd_group][0]
    - not raftd_away
    - groups[raftd_group][1:] | map('extract', raftd_hosts, 'is_prepared') is not any
  register: raftd_init
  changed_when: raftd_init.rc == 0 and (raftd_init.stdout | from_json).changed

- name: Keep the key of the CA on the controller
  when: raftd_ca_key is not exists
  no_log: true
  block:
    - name: Read the key
      ansible.builtin.slurp: {src: /etc/raftd/tls/ca.key}
      register: raftd_key
      failed_when: false
    - name: Store the key
      ansible.builtin.copy: {content: "{{ raftd_key.content | b64decode }}", dest: "{{ raftd_ca_key }}", mode: "0600"}
      when: raftd_key.content is defined
      delegate_to: localhost
      become: false
      diff: false

# This comes before the start, because raftd does not start with an expired certificate. A renewal needs no leader.
# Only one member gets to see the CA key. If raftd runs on none, each host has to sign its own certificate.
- name: Renew the certificates
  when: raftd_renew_certificates | bool and raftd_host.is_prepared and (raftd_is_member or not raftd_host.status)
  block:
    - name: Report the renewal in a check
      ansible.builtin.debug: {msg: "{{ inventory_hostname }} would get a new certificate."}
      when: ansible_check_mode
      changed_when: true

    - name: Renew the certificate of this host
      ansible.builtin.import_tasks: invite.yml
      vars:
        raftd_signer: >-
          {{ raftd_hosts | dict2items | selectattr('value.status') | selectattr('value.status.role') | map(attribute='key')
             | first | default(inventory_hostname) }}
        raftd_invite_arguments: ["{{ raftd_host.status.node.id if raftd_host.status else raftd_plan.name }}", --renew]
      when: not ansible_check_mode

- name: Start the hosts that have joined
  ansible.builtin.include_tasks: {file: start.yml, apply: {tags: [raftd_members]}}
  when: raftd_host.installed is string and (raftd_host.is_prepared or raftd_init is not skipped)

# A check of a new cluster has no member to ask.
- name: Join the cluster
  when: not ansible_check_mode or raftd_hosts.values() | map(attribute='status') is any
  block:
    # With run_once, a host that is out of reach would end the play.
    - name: Find the members that work, also outside --limit
      ansible.builtin.shell: raftctl -q health --tolerates 0 >/dev/null && raftctl --json members
      delegate_to: "{{ item }}"
      loop: "{{ ansible_play_batch + groups[raftd_group] | reject('in', ansible_play_hosts_all) | list }}"
      when: inventory_hostname == ansible_play_batch[0]
      register: raftd_asked
      ignore_unreachable: true
      check_mode: false
      changed_when: false
      failed_when: false

    - name: Choose one of them
      ansible.builtin.set_fact:
        raftd_inviter: "{{ raftd_asked.results | selectattr('rc', 'defined') | selectattr('rc', 'eq', 0) | first | default({}) }}"
      run_once: true

    - name: Stop if the cluster does not work
      ansible.builtin.fail:
        msg: >-
          No host is in a cluster with a leader.
          {% if raftd_away %}First mend {{ raftd_away | join(', ') }}, which failed or was not part of this run.
          {% elif raftd_hosts.values() | map(attribute='is_prepared') is any %}See raftctl status on a member.
          {% else %}{{ raftd_ca_key }} is the key of an earlier cluster. If that cluster is gone for good, move the file away.{% endif %}
      when: not raftd_inviter

    - name: Join the hosts that are new, rebuilt or put back
      ansible.builtin.include_tasks: {file: join.yml, apply: {tags: [raftd_members]}}
      when:
        - not ansible_check_mode
        - not raftd_host.status or raftd_host.status.state == 'unconfigured' or
          raftd_host.status.node.id not in (raftd_inviter.stdout | from_json).members | map(attribute='id')
