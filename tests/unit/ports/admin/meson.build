admin_fixture_lib = static_library('admin_fixture', 'fixture.c',
  include_directories: inc, dependencies: [admin, cmocka], c_args: unit_args)
admin_fixture = declare_dependency(link_with: admin_fixture_lib, dependencies: [admin, cmocka],
  include_directories: include_directories('.'))
foreach file : ['commands', 'connection', 'credentials', 'listen', 'places', 'requests']
  test('ports/admin/' + file,
    executable('test_admin_' + file, 'test_' + file + '.c',
      dependencies: [admin_fixture], include_directories: inc, c_args: unit_args),
    timeout: 300) # 10 MB in sips
endforeach
