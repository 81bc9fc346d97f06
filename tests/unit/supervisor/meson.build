# The file of a lock is tested with raftctl's table of commands.
supervisor_tests = {'lockfile/lock_file': raftctl, 'process/guard': supervisor, 'process/job': supervisor,
  'process/runner': supervisor, 'units/packages': supervisor, 'units/reset': supervisor}
# A sanitizer needs its own code and memory, which are not locked.
if get_option('b_sanitize') == 'none'
  supervisor_tests += {'process/pin': supervisor}
endif
foreach name, needs : supervisor_tests
  test('supervisor' / name,
    executable('test_supervisor_' + fs.name(name), name.replace('/', '/test_') + '.c',
      dependencies: [needs, cmocka], c_args: unit_args),
    timeout: name == 'process/guard' ? 300 : 60) # it starts 2,000 shells
endforeach

test('supervisor/exec',
  executable('test_supervisor_exec', 'test_exec.c', dependencies: raftctl_harness, c_args: unit_args),
  kwargs: with_fake_raftd)

# The test pauses the code after its look at the clock.
test('supervisor/address/address',
  executable('test_supervisor_address', 'address/test_address.c', dependencies: [supervisor, cmocka],
    c_args: unit_args, link_args: '-Wl,--wrap=mono_now_ms'))
