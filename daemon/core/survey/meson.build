survey_sources = files('lock_scan.c', 'services.c', 'applications.c', 'locks.c', 'jobs.c', 'members.c', 'quorum.c',
  'planned.c', 'quorum_loss.c', 'problem_scan.c')
survey_lib = static_library('survey', survey_sources,
  include_directories: inc, dependencies: [base, native], c_args: warnings)
survey = declare_dependency(link_with: survey_lib, include_directories: inc, dependencies: [base, health, native])
