# unit tests of state. The model does much work of its own, so it is optimised.
foreach file : ['command', 'history', 'kv', 'level_2', 'model', 'remains', 'rows', 'state', 'stream',
    'summary', 'window']
  exe = executable('test_state_' + file, 'test_' + file + '.c', file == 'model' ? ['draw.c', 'model.c'] : [],
    dependencies: [state, cmocka], include_directories: inc, c_args: file == 'model' ? warnings : unit_args,
    build_by_default: builds_tests)
  tests += {'core/state/' + file: {'program': exe}}
endforeach
