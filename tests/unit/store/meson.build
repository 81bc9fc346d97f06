# unit tests of store: one binary per source file, a shared fixture
store_fixture = static_library('store_fixture', 'fixture.c',
  dependencies: [store, cmocka], include_directories: inc, c_args: unit_args)
store_test_sources = {'journal': files('rig.c'), 'commit': files('rig.c')}
foreach file : ['base', 'blocks', 'dir', 'env', 'fault', 'files', 'journal', 'offline', 'offline_make', 'pages', 'preload',
  'record', 'reserve', 'ring', 'rlog', 'commit', 'rows', 'snapshot', 'stats', 'store', 'tail', 'unfinished', 'worker',
  'writer']
  test('store/' + file,
    executable('test_store_' + file, 'test_' + file + '.c', store_test_sources.get(file, []), link_with: store_fixture,
      dependencies: [store, cmocka], include_directories: inc, c_args: unit_args),
    timeout: 120)
endforeach
benchmark('store/commit',
  executable('bench_store_commit', 'bench_commit.c', link_with: store_fixture,
    dependencies: [store, cmocka], include_directories: inc, c_args: unit_args),
  timeout: 300)
