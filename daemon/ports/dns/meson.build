dns_needs = [base, net, libevent]
dns_lib = static_library('dns', 'codec.c', 'dns.c', 'host.c', 'zone.c',
  include_directories: inc, dependencies: dns_needs, c_args: warnings)
dns = declare_dependency(link_with: dns_lib, dependencies: dns_needs)
