http_lib = static_library('http', 'answer.c', 'conn.c', 'intake.c', 'listen.c', 'message.c', 'request.c', 'server.c',
  'status.c', 'sweep.c',
  include_directories: inc, dependencies: [base, net, libevent, libevent_extra, http_parser], c_args: warnings)
http = declare_dependency(link_with: http_lib, include_directories: inc,
  dependencies: [base, net, libevent, libevent_extra, http_parser])
