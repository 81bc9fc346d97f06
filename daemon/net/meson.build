net_lib = static_library('net',
  'address_book.c', 'addresses.c',
  'conn.c', 'dial.c', 'duplicates.c', 'hello.c', 'inbound.c', 'link.c', 'listener.c', 'log_limit.c', 'modules.c', 'net.c',
  'pace.c', 'queue.c', 'recall.c', 'renew.c', 'resolver.c', 'socket.c', 'tls.c', 'tls_context.c', 'tls_facts.c', 'tls_name.c',
  'trial.c', 'tunnel.c', 'unix_socket.c',
  include_directories: inc, dependencies: [base, wire, libevent, openssl], c_args: warnings + static_flag)
net = declare_dependency(link_with: net_lib, include_directories: inc,
  dependencies: [base, wire, libevent, openssl])
