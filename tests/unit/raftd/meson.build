foreach file : ['lock_list', 'background_job', 'evlog', 'holders', 'metrics', 'report', 'requests', 'stall', 'stop', 'systemd']
  exe = executable('test_raftd_' + file, 'test_' + file + '.c', dependencies: [raftd_parts, cmocka, expected_json],
    kwargs: unit_build)
  tests += {'raftd/' + file: {'program': exe}}
endforeach
# The test has fakes of the functions that backup.c calls.
exe = executable('test_raftd_backup', 'test_backup.c', '../../../daemon/raftd/commands/backup.c',
  dependencies: [base, libevent, cmocka], kwargs: unit_build)
tests += {'raftd/backup': {'program': exe}}
# The other files: the binary itself, over its socket and signals.
exe = executable('test_raftd_server', 'test_server.c', 'process.c', dependencies: [wire, cmocka, expected_json],
  kwargs: unit_build)
tests += {'raftd/server': {'program': exe, 'args': [raftd_exe], 'timeout': 120}}
exe = executable('test_raftd_shared_read', 'test_shared_read.c', '../../../daemon/raftd/server/shared_read.c',
  dependencies: desk, kwargs: unit_build)
tests += {'raftd/shared_read': {'program': exe}}
exe = executable('test_raftd_lock_state', 'test_lock_state.c', '../../../daemon/raftd/commands/lock_state.c',
  dependencies: [base, libevent, cmocka], kwargs: unit_build)
tests += {'raftd/lock_state': {'program': exe}}
