monitor_fixture_lib = static_library('monitor_fixture', 'fixture.c',
  include_directories: inc, dependencies: [monitor, net_fixture, cmocka], c_args: unit_args)
monitor_fixture = declare_dependency(link_with: monitor_fixture_lib, dependencies: [monitor, net_fixture, cmocka],
  include_directories: include_directories('.'))
# What clients see is the same by HTTPS.
https_env = ['RAFTD_MAKE_CERTS=' + make_certs, 'RAFTD_TEST_TLS=1']
foreach file : ['monitor', 'replies', 'routes', 'watchers']
  exe = executable('test_monitor_' + file, 'test_' + file + '.c',
    dependencies: [monitor_fixture], include_directories: inc, c_args: unit_args)
  test('ports/monitor/' + file, exe, timeout: 60)
  test('ports/monitor/' + file + '-tls', exe, env: https_env, timeout: 60)
endforeach
