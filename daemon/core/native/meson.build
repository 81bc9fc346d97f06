# From the bottom to the top: a file calls only files before it (scripts/check-circles).
native_sources = files('report.c', 'lock.c', 'request.c', 'steps.c', 'keys.c', 'watch.c', 'leases.c',
  'candidate_status.c', 'locks.c', 'moves.c', 'pauses.c', 'period.c', 'once.c', 'forget.c', 'native.c')
native_lib = static_library('native', native_sources, include_directories: inc, dependencies: [base, call], c_args: warnings)
native = declare_dependency(link_with: native_lib, include_directories: inc, dependencies: [base, call, wire])
