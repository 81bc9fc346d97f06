# The tests write their requests as JSON, which the transport reads.
foreach file : ['access', 'answers', 'cluster', 'compile', 'leases', 'ranges', 'watches']
  test('core/etcd/' + file,
    executable('test_etcd_' + file, 'test_' + file + '.c',
      dependencies: [desk, api], include_directories: inc, c_args: unit_args),
    timeout: 60)
endforeach
