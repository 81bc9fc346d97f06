# From the bottom to the top: a file calls only files before it (scripts/check-circles).
etcd_sources = files(
  'errors.c', 'reply.c', 'compile.c', 'kv.c', 'redirect.c', 'lease.c', 'keepalive.c', 'watchers.c',
  'watch.c', 'election.c', 'cluster.c', 'health.c', 'methods.c')
etcd_lib = static_library('etcd', etcd_sources,
  include_directories: inc, dependencies: [base, call, proto], c_args: warnings)
etcd = declare_dependency(link_with: etcd_lib, include_directories: inc, dependencies: [base, call, proto])
