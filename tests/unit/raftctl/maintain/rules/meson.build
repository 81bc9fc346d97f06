foreach file : ['absence', 'departure', 'maintenance', 'quorum']
  exe = executable('test_planned_' + file, 'test_' + file + '.c', dependencies: [planned, client, cmocka],
    kwargs: unit_build)
  tests += {'raftctl/maintain/rules/' + file: {'program': exe}}
endforeach
exe = executable('test_planned_traces', 'test_traces.c', '../../../supervisor/rules/trace_files.c',
  dependencies: [planned, cmocka], include_directories: [inc, include_directories('../../../supervisor/rules')],
  c_args: unit_args + ['-DTRACES="' + meson.current_source_dir() / 'traces"'], build_by_default: builds_tests)
tests += {'raftctl/maintain/rules/traces': {'program': exe}}
