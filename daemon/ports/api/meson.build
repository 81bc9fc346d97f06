# From the bottom to the top: a file calls only files before it (scripts/check-circles).
api_lib = static_library('api',
  'json_scan.c', 'json_write.c', 'json_read.c', 'users.c', 'headers.c',
  'v1_errors.c', 'exchange.c', 'v1_reply.c', 'v1_query.c', 'v1_routes.c',
  'grpc_codec.c', 'grpc_rpc.c', 'grpc_reply.c', 'grpc_request.c', 'grpc_session.c', 'grpc.c',
  'probes.c', 'gateway.c', 'api.c',
  include_directories: inc, dependencies: [base, etcd, http, native, owners, nghttp2, openssl], c_args: warnings)
api = declare_dependency(link_with: api_lib, include_directories: inc, dependencies: [base, etcd, http, native, owners])
