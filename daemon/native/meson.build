native_lib = static_library('native', 'report.c', 'lock.c', 'request.c',
  include_directories: inc, dependencies: [base, node], c_args: warnings)
native = declare_dependency(link_with: native_lib, include_directories: inc, dependencies: [base, node, wire])
