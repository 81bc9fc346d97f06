foreach file : ['base64', 'buf', 'check', 'crc', 'err', 'human', 'instance', 'jw', 'log', 'mem', 'mono', 'prng', 'similar',
  'latest', 'password', 'shell', 'stdfd', 'text', 'thread', 'typed', 'units', 'user_line', 'uuid']
  exe = executable('test_base_' + file, 'test_@0@.c'.format(file), dependencies: [base, cmocka, threads],
    kwargs: unit_build)
  tests += {'base/' + file: {'program': exe}}
endforeach
