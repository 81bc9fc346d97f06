foreach file : ['absence', 'departure', 'duties', 'maintenance', 'quorum']
  exe = executable('test_planned_' + file, 'test_' + file + '.c', dependencies: [planned, client, cmocka],
    kwargs: unit_build)
  tests += {'raftctl/maintain/rules/' + file: {'program': exe}}
endforeach
planned_traces = declare_dependency(sources: '../../../supervisor/rules/trace_files.c',
  include_directories: '../../../supervisor/rules', compile_args: '-DTRACES="' + meson.current_source_dir() / 'traces"')
foreach file : ['removal', 'traces']
  exe = executable('test_planned_' + file, 'test_' + file + '.c', dependencies: [planned, planned_traces, cmocka],
    kwargs: unit_build)
  tests += {'raftctl/maintain/rules/' + file: {'program': exe}}
endforeach
