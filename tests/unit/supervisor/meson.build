foreach file : ['check_plan', 'deadline']
  test('supervisor/' + file,
    executable('test_supervisor_' + file, 'test_' + file + '.c', dependencies: [supervisor, cmocka],
      include_directories: inc, c_args: unit_args))
endforeach
traces_args = ['-DTRACES="' + meson.current_source_dir() / 'traces"']
test('supervisor/traces',
  executable('test_supervisor_traces', 'test_traces.c', dependencies: [supervisor, cmocka], include_directories: inc,
    c_args: unit_args + traces_args))
