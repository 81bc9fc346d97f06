# The server needs a user that answers requests. These tests use the fixture of `monitor`.
foreach file : ['connections', 'http2', 'listen', 'message']
  exe = executable('test_http_' + file, 'test_' + file + '.c',
    dependencies: [monitor_fixture], include_directories: inc, c_args: unit_args)
  test('ports/http/' + file, exe, timeout: 60)
  if file in ['connections', 'http2']
    test('ports/http/' + file + '-tls', exe, env: https_env, timeout: 60)
  endif
endforeach
