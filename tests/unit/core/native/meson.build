foreach file : ['eviction', 'handlers', 'lock', 'lock_name', 'moves', 'notes', 'once', 'pauses', 'period', 'report', 'request']
  test('core/native/' + file,
    executable('test_native_' + file, 'test_' + file + '.c',
      dependencies: desk, include_directories: inc, c_args: unit_args),
    timeout: 60)
endforeach
