# Only the macros of <bsd/sys/tree.h> are used: nothing is linked.
libbsd_headers = libbsd.partial_dependency(compile_args: true, includes: true)

state_sources = files(
  'answer.c', 'audit.c', 'change.c', 'command.c', 'forgotten.c', 'history.c', 'image.c', 'kv.c', 'lease.c', 'queue_index.c',
  'lock_keys.c', 'status_record.c', 'internal_keys.c', 'pauses.c', 'permit.c', 'plan.c', 'range.c', 'remains.c', 'rows.c',
  'run.c', 'runs.c', 'saved_history.c', 'span.c', 'span_index.c', 'state.c', 'stream.c', 'summary.c', 'timers.c', 'txn.c',
  'walk.c', 'watch.c', 'window.c')
state_lib = static_library('state', state_sources,
  include_directories: inc, dependencies: [base, libbsd_headers], c_args: warnings)
state = declare_dependency(link_with: state_lib, include_directories: inc, dependencies: [base, libbsd_headers])
