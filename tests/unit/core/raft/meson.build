foreach name : ['change', 'compaction', 'log', 'membership', 'progress', 'quorum', 'raft', 'transfer']
  exe = executable('test_raft_' + name, 'test_' + name + '.c', 'rig.c', dependencies: [raft, cmocka],
    kwargs: unit_build)
  tests += {'core/raft/' + name: {'program': exe}}
endforeach
