foreach file : ['base64', 'buf', 'check', 'crc', 'err', 'human', 'jw', 'log', 'mem', 'mono', 'prng', 'similar',
  'latest', 'stdfd', 'typed', 'units', 'user_line', 'uuid']
  test('base/' + file,
    executable('test_base_' + file, 'test_@0@.c'.format(file),
      dependencies: [base, cmocka, threads], include_directories: inc, c_args: unit_args),
    timeout: 60)
endforeach
