foreach file : ['absence', 'departure', 'health', 'maintenance']
  test('core/health/' + file,
    executable('test_health_' + file, 'test_' + file + '.c', dependencies: [health, cmocka], include_directories: inc,
      c_args: unit_args),
    timeout: 60)
endforeach
test('core/health/traces',
  executable('test_health_traces', 'test_traces.c', '../../supervisor/rules/trace_files.c',
    dependencies: [health, cmocka], include_directories: [inc, include_directories('../../supervisor/rules')],
    c_args: unit_args + ['-DTRACES="' + meson.current_source_dir() / 'traces"']))
