foreach name : ['context', 'outages', 'records']
  exe = executable('test_scan_' + name, 'test_' + name + '.c', link_with: node_fixture, dependencies: [scan, cmocka],
    kwargs: unit_build)
  tests += {'core/scan/' + name: {'program': exe}}
endforeach
