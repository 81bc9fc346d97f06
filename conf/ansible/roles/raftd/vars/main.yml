# The oldest release that the role installs, or upgrades from.
raftd_previous_release: "0.10.0"

# Each of these is computed when it is used. raftd_plan is what a host is to have, and raftd_host is what it has.
raftd_names: "{{ groups[raftd_group] | zip(groups[raftd_group] | map('extract', hostvars, 'raftd_name') | map('default', '')) | raftd.cluster.member_names }}"
raftd_host: "{{ ansible_facts.raftd_look }}"
raftd_hosts: "{{ dict(ansible_play_batch | zip(ansible_play_batch | map('extract', hostvars, ['ansible_facts', 'raftd_look']))) }}"
raftd_plans: "{{ dict(ansible_play_batch | zip(ansible_play_batch | map('extract', hostvars, 'raftd_plan'))) }}"
raftd_whole_group:
  names: "{{ raftd_names }}"
  away: "{{ raftd_away }}"
  remove: "{{ raftd_remove }}"
  previous: "{{ raftd_previous_release }}"
raftd_in_maintenance: >-
  {{ dict(groups[raftd_group] | zip(groups[raftd_group] | map('extract', hostvars, 'raftd_is_left_alone') | map('default', false)))
     | dict2items | selectattr('value') | map(attribute='key') | list }}
# These hosts have failed, are out of reach, are in maintenance, or are outside --limit.
raftd_away: "{{ groups[raftd_group] | reject('in', ansible_play_batch) | list }}"
raftd_missed: >-
  {{ dict(groups[raftd_group] | zip(groups[raftd_group] | map('extract', hostvars, 'raftd_is_done') | map('default', false)))
     | dict2items | rejectattr('value') | map(attribute='key') | list }}
raftd_is_member: "{{ (raftd_host.status or {}).role | default(false, true) is string }}"
raftd_ids: "{{ raftd_hosts.values() | map(attribute='status') | select | map(attribute='node.id') | list }}"
raftd_services_here: >-
  {{ raftd_host.services | selectattr('kind', 'eq', 'application') | selectattr('name', 'in', raftd_plan.applications) | list +
     raftd_host.services | selectattr('kind', 'eq', 'lock') | selectattr('name', 'in', raftd_plan.locks) | list }}
