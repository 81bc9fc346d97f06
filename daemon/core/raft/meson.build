raft_sources = files(
  'ability.c', 'change.c', 'claims.c', 'compaction.c', 'effects.c', 'election.c', 'entries.c', 'follower.c',
  'leader.c', 'leader_lease.c', 'log.c', 'loyalty.c', 'membership.c', 'mesh.c', 'timing.c', 'peers.c', 'progress.c',
  'quorum.c', 'raft.c', 'reach.c', 'read.c', 'replication.c', 'role.c', 'save.c', 'snapshot.c', 'stall.c',
  'successor.c', 'target.c', 'transfer.c')
raft_lib = static_library('raft', raft_sources, include_directories: inc, c_args: warnings)
raft = declare_dependency(link_with: raft_lib, include_directories: inc, dependencies: [base])
