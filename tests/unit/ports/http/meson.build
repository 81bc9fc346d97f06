# The server needs a user that answers requests. These tests use the fixture of `monitor`.
foreach file : ['connections', 'http2', 'listen', 'message']
  exe = executable('test_http_' + file, 'test_' + file + '.c', dependencies: [monitor_fixture], kwargs: unit_build)
  tests += {'ports/http/' + file: {'program': exe}}
  if file in ['connections', 'http2']
    tests += {'ports/http/' + file + '-tls': {'program': exe, 'env': https_env}}
  endif
endforeach
