desk_lib = static_library('desk', 'desk.c', dependencies: [native, cmocka], include_directories: inc, c_args: unit_args)
desk = declare_dependency(link_with: [desk_lib, node_fixture], dependencies: [native, cmocka])
call_test_sources = {'standby': files('../../../../daemon/raftd/show/lock_survey.c')}
foreach file : ['calls', 'seats', 'standby', 'ties']
  test('core/call/' + file,
    executable('test_call_' + file, 'test_' + file + '.c', call_test_sources.get(file, []),
      dependencies: desk, include_directories: inc, c_args: unit_args),
    timeout: 60)
endforeach
