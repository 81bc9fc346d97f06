# From the bottom to the top: a file calls only files before it (scripts/check-circles).
owners_lib = static_library('owners', 'cgroup.c', 'tcp.c', 'owners.c',
  include_directories: inc, dependencies: [base, call], c_args: warnings)
owners = declare_dependency(link_with: owners_lib, include_directories: inc, dependencies: [base, call])
