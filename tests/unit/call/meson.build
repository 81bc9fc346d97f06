desk_lib = static_library('desk', 'desk.c', dependencies: [native, cmocka], include_directories: inc, c_args: warnings)
desk = declare_dependency(link_with: [desk_lib, node_fixture], dependencies: [native, cmocka])
test('call/calls',
  executable('test_call_calls', 'test_calls.c', dependencies: desk, include_directories: inc, c_args: warnings),
  timeout: 60)
