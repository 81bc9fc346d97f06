make_certs = meson.project_source_root() / 'tests/lib/make-certs'
# A message that arrives is freed by the rooms it is made for.
net_fixture_lib = static_library('net_fixture', 'far.c', 'fixture.c', 'names.c', files('../../../daemon/core/node/types.c'),
  dependencies: [net, raft, cmocka], kwargs: unit_build)
net_fixture = declare_dependency(link_with: net_fixture_lib, link_args: '-Wl,--wrap=address_list_resolve',
  dependencies: [net, raft, cmocka])
foreach file : ['address_book', 'attempt', 'conn', 'dial', 'duplicates', 'inbound', 'link', 'listener', 'log_limit', 'net', 'pace', 'queue',
              'recall', 'resolver', 'review', 'socket', 'tls', 'tls_crowd', 'tls_files', 'tunnel']
  exe = executable('test_net_' + file, 'test_' + file + '.c', dependencies: net_fixture, kwargs: unit_build)
  tests += {'net/' + file: {'program': exe, 'env': ['RAFTD_MAKE_CERTS=' + make_certs]}}
  if file == 'net'
    # What nodes do with each other is the same within TLS.
    tests += {'net/' + file + '-tls': {'program': exe, 'env': ['RAFTD_MAKE_CERTS=' + make_certs, 'RAFTD_TEST_TLS=1']}}
  endif
endforeach
exe = executable('bench_net_round_trip', 'bench_round_trip.c', dependencies: net_fixture, kwargs: unit_build)
if builds_tests
  benchmark('net/round-trip', exe)
endif
