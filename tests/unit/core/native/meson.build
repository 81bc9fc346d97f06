foreach file : ['eviction', 'handlers', 'lock', 'lock_name', 'moves', 'notes', 'once', 'pauses', 'period', 'report', 'request']
  exe = executable('test_native_' + file, 'test_' + file + '.c', dependencies: [desk, expected_json],
    kwargs: unit_build)
  tests += {'core/native/' + file: {'program': exe}}
endforeach
