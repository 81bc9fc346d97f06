admin_lib = static_library('admin',
  'commands.c', 'connection.c', 'credentials.c', 'native.c', 'admission.c', 'replies.c', 'requests.c',
  include_directories: inc, dependencies: [base, native, net, owners, wire, libevent], c_args: warnings)
admin = declare_dependency(link_with: admin_lib, include_directories: inc,
  dependencies: [base, native, net, owners, wire, libevent])
