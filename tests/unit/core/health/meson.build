exe = executable('test_health', 'test_health.c', dependencies: [health, cmocka], kwargs: unit_build)
certificate = executable('test_certificate', 'test_certificate.c', dependencies: [health, cmocka], kwargs: unit_build)
tests += {'core/health/certificate': {'program': certificate}}
tests += {'core/health/health': {'program': exe}}
tests += {'core/health/problem': {'program': executable('test_problem', 'test_problem.c', dependencies: [health, cmocka],
  kwargs: unit_build)}}
foreach name : ['memory_need', 'audit_log', 'past_problems', 'service']
  exe = executable('test_' + name, 'test_' + name + '.c', dependencies: [health, cmocka], kwargs: unit_build)
  tests += {'core/health/' + name: {'program': exe}}
endforeach
