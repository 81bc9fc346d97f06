# The tests write their requests as JSON, which the transport reads.
foreach file : ['access', 'answers', 'cluster', 'compile', 'leases', 'ranges', 'watches']
  exe = executable('test_etcd_' + file, 'test_' + file + '.c', dependencies: [desk, api], kwargs: unit_build)
  tests += {'core/etcd/' + file: {'program': exe}}
endforeach
