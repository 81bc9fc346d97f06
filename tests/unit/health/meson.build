test('health/health',
  executable('test_health_health', 'test_health.c', dependencies: [health, cmocka], include_directories: inc,
    c_args: unit_args),
  timeout: 60)
