admin_fixture_lib = static_library('admin_fixture', 'fixture.c', dependencies: [admin, cmocka], kwargs: unit_build)
admin_fixture = declare_dependency(link_with: admin_fixture_lib, dependencies: [admin, cmocka],
  include_directories: include_directories('.'))
foreach file : ['commands', 'connection', 'credentials', 'listen', 'admission', 'requests']
  exe = executable('test_admin_' + file, 'test_' + file + '.c', dependencies: [admin_fixture], kwargs: unit_build)
  tests += {'ports/admin/' + file: {'program': exe, 'timeout': 300}} # 10 MB in sips
endforeach
