health_lib = static_library('health', 'certificate.c', 'differences.c', 'memory_need.c', 'start_times.c', 'audit_log.c', 'past_problems.c', 'problem.c', 'records.c', 'health.c', 'service.c', 'services.c', 'sites.c',
  include_directories: inc, dependencies: base, c_args: warnings)
health = declare_dependency(link_with: health_lib, include_directories: inc, dependencies: base)
