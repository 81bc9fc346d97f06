foreach name : ['render', 'bench/histogram', 'cluster/quorum', 'data/backup_file', 'follow/hook', 'keys/key_json',
    'keys/key_text', 'keys/words', 'setup/invitation', 'setup/setup', 'top/top']
  test('raftctl' / name,
    executable('test_raftctl_' + fs.name(name), fs.parent(name) / 'test_' + fs.name(name) + '.c',
      dependencies: [raftctl, cmocka], c_args: unit_args),
    timeout: 60)
endforeach

# raftctl itself, against a process that speaks the admin protocol and fails on request.
raftctl_fake = executable('fake_raftd', 'fake_raftd.c', dependencies: [base, wire], c_args: unit_args)
raftctl_harness = declare_dependency(
  link_with: static_library('raftctl_harness', 'harness.c', dependencies: [raftctl, cmocka], c_args: unit_args),
  dependencies: [raftctl, openssl, cmocka], include_directories: include_directories('.'))
with_fake_raftd = {'args': [raftctl_exe, raftctl_fake], 'timeout': 120}
foreach name : ['commands', 'bench/bench', 'cluster/changes', 'cluster/watch', 'keys/batch', 'setup/new_user']
  test('raftctl' / name,
    executable('test_raftctl_' + fs.name(name), fs.parent(name) / 'test_' + fs.name(name) + '.c',
      dependencies: raftctl_harness, c_args: unit_args),
    kwargs: with_fake_raftd)
endforeach
