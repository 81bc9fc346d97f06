foreach file : ['lock_list', 'evlog', 'holders', 'metrics', 'report', 'requests', 'stall', 'stop', 'systemd']
  test('raftd/' + file,
    executable('test_raftd_' + file, 'test_' + file + '.c',
      dependencies: [raftd_parts, cmocka], include_directories: inc, c_args: unit_args),
    timeout: 60)
endforeach
# The test has fakes of the functions that backup.c calls.
test('raftd/backup',
  executable('test_raftd_backup', 'test_backup.c', '../../../daemon/raftd/commands/backup.c',
    dependencies: [base, libevent, cmocka], include_directories: inc, c_args: unit_args),
  timeout: 60)
# The other files: the binary itself, over its socket and signals.
test('raftd/server',
  executable('test_raftd_server', 'test_server.c', 'process.c',
    dependencies: [wire, lmdb, cmocka], include_directories: inc, c_args: unit_args),
  args: [raftd_exe], timeout: 120)
test('raftd/shared_read',
  executable('test_raftd_shared_read', 'test_shared_read.c', '../../../daemon/raftd/server/shared_read.c',
    dependencies: desk, include_directories: inc, c_args: unit_args),
  timeout: 60)
test('raftd/lock_state',
  executable('test_raftd_lock_state', 'test_lock_state.c', '../../../daemon/raftd/commands/lock_state.c',
    dependencies: [base, libevent, cmocka], include_directories: inc, c_args: unit_args),
  timeout: 60)
