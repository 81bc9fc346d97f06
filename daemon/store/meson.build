store_deps = [base, lmdb, threads]
if is_variable('raft')
  store_deps += raft
endif
store_sources = files(
  'blocks.c', 'dir.c', 'dirty_pages.c', 'env.c', 'fault.c', 'files.c', 'finding.c', 'journal.c', 'lock_table.c', 'long_work.c', 'mapped.c', 'cache_file.c', 'node_id.c', 'offline.c', 'offline_make.c',
  'pages.c', 'saved_history.c', 'preload.c', 'presence.c', 'record.c', 'reserve.c', 'ring.c', 'rlog.c', 'commit.c', 'row.c', 'rows.c', 'scrub.c', 'shape.c', 'snapshot.c', 'staging.c', 'stats.c',
  'store.c', 'tail.c', 'unfinished.c', 'worker.c', 'writer.c')
store_lib = static_library('store', store_sources,
  include_directories: inc, dependencies: store_deps, c_args: warnings)
store = declare_dependency(link_with: store_lib, include_directories: inc, dependencies: store_deps)
