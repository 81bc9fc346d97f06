# From the bottom to the top: a file calls only files before it (scripts/check-circles).
http_lib = static_library('http',
  'host_names.c', 'message.c', 'request.c', 'admission.c', 'conn.c', 'answer.c', 'intake.c', 'traffic.c', 'server.c',
  include_directories: inc, dependencies: [base, net, libevent, http_parser], c_args: warnings)
http = declare_dependency(link_with: http_lib, include_directories: inc,
  dependencies: [base, net, libevent, http_parser])
