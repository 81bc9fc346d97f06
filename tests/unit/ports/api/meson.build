foreach file : ['grpc_codec', 'json', 'users', 'v1_query']
  exe = executable('test_api_' + file, 'test_' + file + '.c', dependencies: [api, proto, cmocka], kwargs: unit_build)
  tests += {'ports/api/' + file: {'program': exe}}
endforeach
port_lib = static_library('port', 'port.c', 'frames.c', dependencies: [api, desk, nghttp2], kwargs: unit_build)
port = declare_dependency(link_with: port_lib, dependencies: [api, proto, desk, nghttp2])
exe = executable('test_api_grpc', 'test_grpc.c', dependencies: port, kwargs: unit_build)
tests += {'ports/api/grpc': {'program': exe, 'timeout': 120}}
