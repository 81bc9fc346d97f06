maintenance_sources = files('absence.c', 'departure.c', 'exec_proof.c', 'maintenance.c', 'obstacle.c')
health_lib = static_library('health', 'health.c', maintenance_sources,
  include_directories: inc, dependencies: base, c_args: warnings)
health = declare_dependency(link_with: health_lib, include_directories: inc, dependencies: base)
