http_page = custom_target('page', output: 'page.c',
  input: ['page/embed.py', 'page/page.html', 'page/page.css', 'page/page.js'],
  command: [find_program('python3'), '@INPUT@', '@OUTPUT@'])
http_lib = static_library('http',
  'connections.c', 'https.c', 'listen.c', 'request.c', 'server.c', 'status.c', # the server
  'http.c', 'replies.c', 'routes.c', 'watchers.c', http_page, # discovery
  include_directories: inc, dependencies: [base, net, libevent, libevent_extra, libbsd], c_args: warnings)
http = declare_dependency(link_with: http_lib, include_directories: inc,
  dependencies: [base, net, libevent, libevent_extra])
