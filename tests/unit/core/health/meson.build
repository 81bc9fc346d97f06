exe = executable('test_health', 'test_health.c', dependencies: [health, cmocka], kwargs: unit_build)
tests += {'core/health/health': {'program': exe}}
