make_certs = meson.project_source_root() / 'tests/lib/make-certs'
# A message that arrives is freed by the rooms it is made for.
net_fixture_lib = static_library('net_fixture', 'far.c', 'fixture.c', files('../../../daemon/core/node/types.c'),
  include_directories: inc, dependencies: [net, raft, cmocka], c_args: unit_args)
net_fixture = declare_dependency(link_with: net_fixture_lib, dependencies: [net, raft, cmocka])
foreach file : ['attempt', 'conn', 'duplicates', 'inbound', 'link', 'listener', 'log_limit', 'net', 'pace', 'queue', 'resolver', 'review',
              'socket', 'tls', 'tls_crowd', 'tls_files', 'tunnel']
  exe = executable('test_net_' + file, 'test_' + file + '.c',
    dependencies: net_fixture, include_directories: inc, c_args: unit_args)
  test('net/' + file, exe, env: ['RAFTD_MAKE_CERTS=' + make_certs], timeout: 60)
  if file == 'net'
    # What nodes do with each other is the same within TLS.
    test('net/' + file + '-tls', exe, env: ['RAFTD_MAKE_CERTS=' + make_certs, 'RAFTD_TEST_TLS=1'], timeout: 60)
  endif
endforeach
benchmark('net/round-trip',
  executable('bench_net_round_trip', 'bench_round_trip.c',
    dependencies: net_fixture, include_directories: inc, c_args: unit_args))
