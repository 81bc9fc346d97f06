# From the bottom to the top: a file calls only files before it (scripts/check-circles).
call_sources = files('heap.c', 'pool.c', 'stream_slots.c', 'bindings.c', 'standby.c', 'call.c', 'calls.c', 'access.c',
  'lock_candidate.c', 'skip.c', 'revocations.c')
call_lib = static_library('call', call_sources, include_directories: inc, dependencies: [base, node], c_args: warnings)
call = declare_dependency(link_with: call_lib, include_directories: inc, dependencies: [base, node])
