foreach file : ['json', 'users', 'v1_query']
  test('api/' + file,
    executable('test_api_' + file, 'test_' + file + '.c',
      dependencies: [api, proto, cmocka], include_directories: inc, c_args: warnings),
    timeout: 60)
endforeach
