# From the bottom to the top: a file calls only files before it (scripts/check-circles).
node_sources = files(
  # What a node knows of itself and of others, and how it steps the core
  'types.c', 'known.c', 'names.c', 'slowness.c', 'contact.c', 'applications.c', 'hosts.c', 'self.c',
  'lag.c', 'output.c', 'refusals.c',
  'core.c', 'disk_probe.c', 'promises.c',
  # Members: their state, their addresses, the first start, changes of the leader
  'link_reports.c', 'leader_report.c', 'health.c', 'address.c', 'locks/eviction.c', 'formation.c', 'handover.c',
  'copies.c', 'motives.c', 'snapshot_send.c', 'trim.c', 'trust.c',
  # Requests of clients
  'requests.c', 'task.c', 'change_leader.c',
  'change_client.c', 'reads.c', 'level.c', 'quota.c', 'proposals.c', 'writes.c',
  'stopwatches.c', 'leases.c', 'leaving.c', 'keepalives.c', 'locks/contest.c', 'locks/lock_end.c',
  # Links to other nodes
  'admission.c', 'hello.c', 'targets.c', 'links.c',
  # The history of locks
  'locks/lock_verdict.c', 'locks/lock_history.c', 'locks/lock_history_file.c', 'locks/lock_news.c',
  # The state
  'snapshot_receive.c', 'invitations.c', 'checkpoint.c', 'apply.c',
  # The turn, and what others see of the node
  'leader_history.c', 'view.c', 'node.c')
node_lib = static_library('node', node_sources, include_directories: inc, dependencies: libbsd_headers,
  c_args: warnings)
node = declare_dependency(link_with: node_lib, include_directories: inc, dependencies: [base, raft, state])
