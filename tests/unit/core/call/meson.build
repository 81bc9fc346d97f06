desk_lib = static_library('desk', 'desk.c', dependencies: [native, cmocka], kwargs: unit_build)
desk = declare_dependency(link_with: [desk_lib, node_fixture], dependencies: [native, cmocka])
foreach file : ['calls', 'stream_slots', 'standby', 'bindings']
  exe = executable('test_call_' + file, 'test_' + file + '.c',
    file == 'standby' ? '../../../../daemon/core/scan/lock_scan.c' : [], dependencies: desk, kwargs: unit_build)
  tests += {'core/call/' + file: {'program': exe}}
endforeach
