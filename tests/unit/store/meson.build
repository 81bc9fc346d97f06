# unit tests of store: one binary per source file, a shared fixture
store_fixture = static_library('store_fixture', 'fixture.c', dependencies: [store, cmocka], kwargs: unit_build)
foreach file : ['base', 'blocks', 'dir', 'env', 'fault', 'files', 'journal', 'offline', 'offline_make', 'pages', 'preload',
  'record', 'reserve', 'ring', 'rlog', 'commit', 'rows', 'scrub', 'snapshot', 'stats', 'store', 'tail', 'unfinished', 'worker',
  'writer']
  exe = executable('test_store_' + file, 'test_' + file + '.c', file in ['journal', 'commit'] ? 'rig.c' : [],
    link_with: store_fixture, dependencies: [store, cmocka], kwargs: unit_build)
  tests += {'store/' + file: {'program': exe, 'timeout': 120}}
endforeach
exe = executable('bench_store_commit', 'bench_commit.c', link_with: store_fixture, dependencies: [store, cmocka],
  kwargs: unit_build)
if builds_tests
  benchmark('store/commit', exe, timeout: 300)
endif
