foreach file : ['absence', 'departure', 'health', 'maintenance']
  test('core/health/' + file,
    executable('test_health_' + file, 'test_' + file + '.c', dependencies: [health, cmocka], include_directories: inc,
      c_args: unit_args),
    timeout: 60)
endforeach
