supervisor_sources = files('deadline.c', 'check_plan.c', 'lifetime.c', 'vacancy.c')
supervisor_lib = static_library('supervisor', supervisor_sources, include_directories: inc, dependencies: base,
  c_args: warnings)
supervisor = declare_dependency(link_with: supervisor_lib, include_directories: inc, dependencies: base)
