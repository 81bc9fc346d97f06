# The options are tested with raftctl's table of commands.
foreach name, needs : {'options': raftctl, 'progress': client}
  test('client' / name,
    executable('test_client_' + name, 'test_' + name + '.c', dependencies: [needs, cmocka], c_args: unit_args),
    timeout: 60)
endforeach
test('client/client',
  executable('test_client_client', 'test_client.c', dependencies: raftctl_harness, c_args: unit_args),
  kwargs: with_fake_raftd)
test('client/views',
  executable('test_client_views', 'test_views.c', dependencies: [client, cmocka],
    c_args: unit_args + ['-DANSWERS="' + meson.current_source_dir() / 'answers"']),
  timeout: 60)
