foreach file : ['check_plan', 'deadline']
  test('supervisor/' + file,
    executable('test_supervisor_' + file, 'test_' + file + '.c', dependencies: [supervisor, cmocka],
      include_directories: inc, c_args: warnings))
endforeach
