foreach name : ['render', 'bench/histogram', 'cluster/problems', 'data/backup_file', 'follow/hook', 'keys/key_json',
    'keys/key_text', 'keys/words', 'setup/invitation', 'setup/setup', 'top/top']
  exe = executable('test_raftctl_' + fs.name(name), fs.parent(name) / 'test_' + fs.name(name) + '.c',
    dependencies: [raftctl, cmocka, expected_json], kwargs: unit_build)
  tests += {'raftctl' / name: {'program': exe}}
endforeach

# raftctl itself, against a process that speaks the admin protocol and fails on request.
raftctl_fake = executable('fake_raftd', 'fake_raftd.c', dependencies: [base, wire], kwargs: unit_build)
raftctl_harness = declare_dependency(
  link_with: static_library('raftctl_harness', 'harness.c', dependencies: [raftctl, cmocka], kwargs: unit_build),
  dependencies: [raftctl, openssl, cmocka], include_directories: include_directories('.'))
with_fake_raftd = {'args': [raftctl_exe, raftctl_fake.full_path()], 'depends': raftctl_fake, 'timeout': 120}
foreach name : ['commands', 'bench/bench', 'cluster/changes', 'cluster/watch', 'keys/batch', 'setup/new_user']
  exe = executable('test_raftctl_' + fs.name(name), fs.parent(name) / 'test_' + fs.name(name) + '.c',
    dependencies: [raftctl_harness, expected_json], kwargs: unit_build)
  tests += {'raftctl' / name: {'program': exe} + with_fake_raftd}
endforeach
