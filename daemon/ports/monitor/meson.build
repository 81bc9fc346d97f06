monitor_page = custom_target('page', output: 'page.c',
  input: ['page/embed.py', 'page/page.html', 'page/page.css', 'page/page.js'],
  command: [find_program('python3'), '@INPUT@', '@OUTPUT@'])
monitor_lib = static_library('monitor', 'monitor.c', 'poll.c', 'replies.c', 'routes.c', 'watchers.c', monitor_page,
  include_directories: inc, dependencies: http, c_args: warnings)
monitor = declare_dependency(link_with: monitor_lib, dependencies: http)
