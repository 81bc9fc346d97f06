# The codec gives messages to others; what they own is freed by the rooms they are made for.
wire_samples_lib = static_library('wire_samples', 'samples.c', 'samples_admin.c', 'samples_frames.c', 'samples_leases.c', 'samples_row.c',
  files('../../../../daemon/core/node/types.c'), dependencies: [wire, raft, proto, cmocka], kwargs: unit_build)
wire_samples = declare_dependency(link_with: wire_samples_lib, dependencies: [wire, raft, cmocka],
  include_directories: include_directories('.'))
foreach file : ['admin', 'arena', 'field', 'frame', 'peer', 'peer_change', 'peer_hello', 'peer_leases', 'peer_raft', 'peer_instances',
    'peer_checksum']
  exe = executable('test_wire_' + file, 'test_' + file + '.c', dependencies: [wire_samples, proto], kwargs: unit_build)
  tests += {'core/wire/' + file: {'program': exe}}
endforeach
exe = executable('bench_wire_codec', 'bench_codec.c', dependencies: [wire_samples, protobuf_c], kwargs: unit_build)
if builds_tests
  benchmark('core/wire/codec', exe)
endif
