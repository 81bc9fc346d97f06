foreach file : ['dns', 'host']
  test('ports/dns/' + file,
    executable('test_dns_' + file, 'test_' + file + '.c',
      dependencies: [dns, cmocka], include_directories: inc, c_args: unit_args),
    timeout: 60)
endforeach
