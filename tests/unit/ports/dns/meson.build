foreach file : ['dns', 'host']
  exe = executable('test_dns_' + file, 'test_' + file + '.c', dependencies: [dns, cmocka], kwargs: unit_build)
  tests += {'ports/dns/' + file: {'program': exe}}
endforeach
