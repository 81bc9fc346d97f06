foreach file : ['absence', 'departure', 'health', 'maintenance']
  exe = executable('test_health_' + file, 'test_' + file + '.c', dependencies: [health, cmocka], kwargs: unit_build)
  tests += {'core/health/' + file: {'program': exe}}
endforeach
exe = executable('test_health_traces', 'test_traces.c', '../../supervisor/rules/trace_files.c',
  dependencies: [health, cmocka], include_directories: [inc, include_directories('../../supervisor/rules')],
  c_args: unit_args + ['-DTRACES="' + meson.current_source_dir() / 'traces"'], build_by_default: builds_tests)
tests += {'core/health/traces': {'program': exe}}
