# The file is written after init or join, because its check needs the certificate.
- name: Write raftd.conf
  ansible.builtin.template:
    src: raftd.conf.j2
    dest: /etc/raftd/raftd.conf
    mode: "0644"
    validate: raftd --check-config -c %s
    backup: true
  register: raftd_conf

# Only maintain finds an address that the host lacks. With such a file, raftd would not return from the next reboot.
- name: Ask whether raftd would start with it
  ansible.builtin.command: raftctl --json maintain --dry-run -- true
  when: raftd_conf.backup_file is defined and raftd_is_member
  register: raftd_trial
  changed_when: false
  failed_when: false

- name: Keep the file only if raftd would start with it
  vars:
    raftd_refusals: "{{ (raftd_trial.stdout | default('{}', true) | from_json).obstacles | default([]) | selectattr('name', 'eq', 'no_return') | list }}"
  when: raftd_refusals | length > 0
  block:
    - name: Put the earlier file back
      ansible.builtin.copy: {src: "{{ raftd_conf.backup_file }}", dest: /etc/raftd/raftd.conf, remote_src: true, mode: "0644"}

    - name: Say why
      ansible.builtin.fail: {msg: "{{ raftd_refusals[0].message }}. Correct raftd_settings. This host keeps its earlier raftd.conf."}
