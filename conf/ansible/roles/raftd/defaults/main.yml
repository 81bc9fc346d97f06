# meta/argument_specs.yml explains each variable.
raftd_group: raftd
raftd_cluster: "{{ raftd_group }}"
raftd_name: ""
raftd_address: "{{ ansible_host | default(inventory_hostname) }}"
raftd_learner: null
raftd_package: "{{ inventory_dir | default(playbook_dir, true) }}/raftd*"
raftd_ca_key: "{{ inventory_dir | default(playbook_dir, true) }}/ca.key"
raftd_certificate_names: []
raftd_renew_certificates: false
raftd_settings: {}
raftd_applications: {}
raftd_services: {}
raftd_checks: {}
raftd_locks: {}
raftd_remove: []
raftd_stop_services: false
raftd_patience: 20
raftd_force: false
