- name: Ask for the status
  ansible.builtin.command: raftctl --json status
  register: answer
  check_mode: false
  changed_when: false

- name: Note the status
  ansible.builtin.set_fact: {status: "{{ answer.stdout | from_json }}"}
