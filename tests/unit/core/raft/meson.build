foreach name : ['change', 'compaction', 'log', 'membership', 'progress', 'quorum', 'raft', 'transfer']
  test('core/raft/' + name,
    executable('test_raft_' + name, 'test_' + name + '.c', 'rig.c', dependencies: [raft, cmocka], include_directories: inc,
      c_args: unit_args),
    timeout: 60)
endforeach
