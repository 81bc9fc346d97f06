http_lib = static_library('http', 'connections.c', 'https.c', 'listen.c', 'request.c', 'server.c', 'status.c',
  include_directories: inc, dependencies: [base, net, libevent, libevent_extra, libbsd], c_args: warnings)
http = declare_dependency(link_with: http_lib, include_directories: inc,
  dependencies: [base, net, libevent, libevent_extra])
