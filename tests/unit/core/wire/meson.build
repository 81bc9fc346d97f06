# The codec gives messages to others; what they own is freed by the rooms they are made for.
wire_samples_lib = static_library('wire_samples', 'samples.c', 'samples_admin.c', 'samples_leases.c',
  files('../../../../daemon/core/node/types.c'),
  include_directories: inc, dependencies: [wire, raft, proto, cmocka], c_args: unit_args)
wire_samples = declare_dependency(link_with: wire_samples_lib, dependencies: [wire, raft, cmocka],
  include_directories: include_directories('.'))
foreach file : ['admin', 'arena', 'field', 'frame', 'peer', 'peer_change', 'peer_hello', 'peer_leases', 'peer_raft', 'peer_sum']
  test('core/wire/' + file,
    executable('test_wire_' + file, 'test_' + file + '.c',
      dependencies: [wire_samples, proto], include_directories: inc, c_args: unit_args),
    timeout: 60)
endforeach
benchmark('core/wire/codec',
  executable('bench_wire_codec', 'bench_codec.c',
    dependencies: [wire_samples, protobuf_c], include_directories: inc, c_args: unit_args))
