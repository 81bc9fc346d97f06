tests += {'core/scan/outages': {'program': executable('test_scan_outages', 'test_outages.c',
  link_with: node_fixture, dependencies: [scan, cmocka], kwargs: unit_build)}}
tests += {'core/scan/context': {'program': executable('test_scan_context', 'test_context.c',
  link_with: node_fixture, dependencies: [scan, cmocka], kwargs: unit_build)}}
