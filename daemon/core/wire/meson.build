wire_lib = static_library('wire',
  'admin.c', 'arena.c', 'field.c', 'frame.c', 'peer.c', 'peer_change.c', 'peer_hello.c', 'peer_leases.c', 'peer_raft.c',
  'peer_problems.c', 'peer_instances.c', 'peer_checksum.c',
  include_directories: inc, dependencies: [base, proto], c_args: warnings)
wire = declare_dependency(link_with: wire_lib, include_directories: inc, dependencies: [base, health])
