- name: Name the services that the inventory lacks
  ansible.builtin.debug:
    msg: "The {{ item.kind }} {{ item.name }} keeps running, although the inventory lacks it. To stop it, list it with state: absent."
  loop: "{{ raftd_plan | raftd.cluster.leftovers(raftd_host) | rejectattr('is_absent') | selectattr('is_enabled') | list }}"
  loop_control: {label: "{{ item.name }}"}

# No host may go on to a new service while an old one runs on another host.
- name: Remove the services that are absent
  vars:
    raftd_absent: "{{ raftd_plan | raftd.cluster.leftovers(raftd_host) | selectattr('is_absent') | list }}"
  any_errors_fatal: true
  block:
    - name: Stop them
      ansible.builtin.systemd: {name: "{{ item.unit }}", state: stopped, enabled: false}
      loop: "{{ raftd_absent | selectattr('is_enabled') | list }}"
      loop_control: {label: "{{ item.name }}"}

    # An enabled unit would start on all hosts once the lock no longer holds it back. The next file goes last: it marks the service.
    # If other hosts keep the lock, its units stay gated here, so that they cannot run beside the holder.
    - name: Remove their files
      ansible.builtin.shell: |
        set -e
        rm -f {{ item.drop_ins | join(' ') }}
        {% if item.kind == 'lock' %}
        sed -n 's/^unit = //p' {{ item.file }} | xargs -r -d '\n' systemctl disable
        {% if ansible_play_batch | map('extract', hostvars, ['raftd_plan', 'locks']) | select('contains', item.name) | list == [] %}
        raftctl lock {{ item.name }} --free-units
        raftctl forget {{ item.name }} || true
        {% endif %}
        rm -f {{ item.file }} {{ item.next }}
        systemctl daemon-reload
        {% else %}
        rm -f {{ item.file }}
        systemctl daemon-reload
        find /opt/{{ item.name }} -regextype posix-extended -regex '.*/[0-9a-f]{40}' -prune -exec rm -r {} +
        rm {{ item.next }}
        rmdir --ignore-fail-on-non-empty /opt/{{ item.name }}
        {% endif %}
      loop: "{{ raftd_absent }}"
      loop_control: {label: "{{ item.name }}"}
      when: not raftd_away # such a host may still run the service, and these files are the only sign of that
      changed_when: true
