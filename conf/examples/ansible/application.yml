# Each version of the program `name` has a file of its own. So copying it changes nothing that runs: turns.yml does that.
- name: Read the checksum of {{ name }}
  ansible.builtin.stat: {path: "{{ lookup('ansible.builtin.first_found', raftd_applications[name]) }}", follow: true}
  delegate_to: localhost
  become: false
  register: source

- name: Install {{ name }}
  vars:
    program: /opt/{{ name }}/{{ source.stat.checksum }}/{{ name }}
  block:
    - name: Make the directory of {{ name }}
      ansible.builtin.file: {path: "{{ program | dirname }}", state: directory, mode: "0755"}

    - name: Copy {{ name }}
      ansible.builtin.copy: {src: "{{ source.stat.path }}", dest: "{{ program }}", mode: "0755"}

    - name: Write the next unit of {{ name }}
      ansible.builtin.template: {src: application.service.j2, dest: "/opt/{{ name }}/{{ name }}.service", mode: "0644"}

    - name: Write the first unit of {{ name }}
      ansible.builtin.template:
        src: application.service.j2
        dest: /etc/systemd/system/{{ name }}.service
        mode: "0644"
        force: false
      register: first

- name: Start {{ name }}
  ansible.builtin.systemd: {name: "{{ name }}.service", state: started, enabled: true}
  when: not (ansible_check_mode and first is changed)
