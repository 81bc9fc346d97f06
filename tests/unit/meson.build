# The directories mirror those of daemon/, and a test has the name of its path: core/raft/test_log.c is core/raft/log.
# To optimise the code of the tests takes longer than to run it. What they test is built as usual.
unit_args = warnings + ['-O0', '-U_FORTIFY_SOURCE']
# These linkers need a fraction of ld's time for the 240 programs.
unit_link_args = meson.is_cross_build() or get_option('b_lto') ? [] : cc.first_supported_link_argument(
  '-fuse-ld=lld', '-fuse-ld=gold')
unit_build = {'c_args': unit_args, 'link_args': unit_link_args, 'include_directories': inc,
  'build_by_default': builds_tests}
# Only this library has the path of the sources, so that ccache can share the other objects between clones.
expected_json = declare_dependency(include_directories: include_directories('../lib'),
  link_with: static_library('expected_json', '../lib/expected_json.c', dependencies: [base, cmocka],
    c_args: unit_args + ['-DUNIT_TESTS_DIR="@0@"'.format(meson.current_source_dir())], build_by_default: builds_tests))
foreach room : ['base', 'config', 'core/health', 'core/raft', 'core/state', 'core/node', 'core/wire', 'core/call',
    'core/native', 'core/scan', 'core/etcd', 'store', 'net', 'ports/admin', 'ports/monitor', 'ports/dns', 'ports/http', 'ports/api',
    'raftd', 'raftctl/maintain/rules', 'raftctl', 'client', 'supervisor/rules', 'supervisor']
  subdir(room)
endforeach
