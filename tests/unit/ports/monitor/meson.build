monitor_fixture_lib = static_library('monitor_fixture', 'fixture.c', dependencies: [monitor, net_fixture, cmocka],
  kwargs: unit_build)
monitor_fixture = declare_dependency(link_with: monitor_fixture_lib, dependencies: [monitor, net_fixture, cmocka],
  include_directories: include_directories('.'))
# What clients see is the same by HTTPS.
https_env = ['RAFTD_MAKE_CERTS=' + make_certs, 'RAFTD_TEST_TLS=1']
foreach file : ['monitor', 'replies', 'routes', 'watchers']
  exe = executable('test_monitor_' + file, 'test_' + file + '.c', dependencies: [monitor_fixture], kwargs: unit_build)
  tests += {'ports/monitor/' + file: {'program': exe}}
  tests += {'ports/monitor/' + file + '-tls': {'program': exe, 'env': https_env}}
endforeach
