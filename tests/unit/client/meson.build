# The options are tested with raftctl's table of commands.
foreach name, needs : {'options': raftctl, 'progress': client}
  exe = executable('test_client_' + name, 'test_' + name + '.c', dependencies: [needs, cmocka], kwargs: unit_build)
  tests += {'client' / name: {'program': exe}}
endforeach
exe = executable('test_client_client', 'test_client.c', dependencies: raftctl_harness, kwargs: unit_build)
tests += {'client/client': {'program': exe} + with_fake_raftd}
exe = executable('test_client_views', 'test_views.c', dependencies: [client, cmocka],
  c_args: unit_args + ['-DANSWERS="' + meson.current_source_dir() / 'answers"'], build_by_default: builds_tests)
tests += {'client/views': {'program': exe}}
