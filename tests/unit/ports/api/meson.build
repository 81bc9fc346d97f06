foreach file : ['grpc_codec', 'json', 'users', 'v1_query']
  test('ports/api/' + file,
    executable('test_api_' + file, 'test_' + file + '.c',
      dependencies: [api, proto, cmocka], include_directories: inc, c_args: unit_args),
    timeout: 60)
endforeach
port_lib = static_library('port', 'port.c', 'frames.c', dependencies: [api, desk, nghttp2], c_args: unit_args)
port = declare_dependency(link_with: port_lib, dependencies: [api, proto, desk, nghttp2])
test('ports/api/grpc', executable('test_api_grpc', 'test_grpc.c', dependencies: port, c_args: unit_args), timeout: 120)
