# From the bottom to the top: a file calls only files before it (scripts/check-circles).
api_lib = static_library('api',
  'errors.c', 'pool.c', 'json.c', 'users.c', 'compile.c', 'call.c', 'calls.c',
  'kv.c', 'lease.c', 'watch.c', 'election.c', 'cluster.c', 'methods.c', # handlers
  'exchange.c',
  'v1_reply.c', 'v1_leases.c', 'v1_keys.c', 'v1_locks.c', 'v1_query.c', 'v1_routes.c', # raftd's own paths
  'gateway.c', 'api.c',
  include_directories: inc, dependencies: [base, http, native, node, proto, jansson, openssl], c_args: warnings)
api = declare_dependency(link_with: api_lib, include_directories: inc, dependencies: [base, http, native, node])
