foreach file : ['check_plan', 'deadline']
  test('supervisor/rules/' + file,
    executable('test_rules_' + file, 'test_' + file + '.c', dependencies: [rules, cmocka],
      include_directories: inc, c_args: unit_args))
endforeach
traces_args = ['-DTRACES="' + meson.current_source_dir() / 'traces"']
rules_test_sources = {'traces': files('trace_files.c'), 'agenda': files('trace_files.c', 'world.c'),
  'attach': files('trace_files.c'), 'hearing': [], 'providers': []}
foreach file, sources : rules_test_sources
  test('supervisor/rules/' + file,
    executable('test_rules_' + file, 'test_' + file + '.c', sources, dependencies: [rules, cmocka],
      include_directories: inc, c_args: unit_args + traces_args))
endforeach
