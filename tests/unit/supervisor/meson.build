# The file of a lock is tested with raftctl's table of commands.
supervisor_tests = {'lockfile/lock_file': raftctl, 'process/guard': supervisor, 'process/job': supervisor,
  'process/runner': supervisor, 'units/journal': supervisor, 'units/packages': supervisor,
  'units/reset': supervisor}
# A sanitizer needs its own code and memory, which are not locked.
if get_option('b_sanitize') == 'none'
  supervisor_tests += {'process/pin': supervisor}
endif
foreach name, needs : supervisor_tests
  exe = executable('test_supervisor_' + fs.name(name), name.replace('/', '/test_') + '.c',
    dependencies: [needs, cmocka], kwargs: unit_build)
  # The test of the guard starts 2,000 shells.
  tests += {'supervisor' / name: {'program': exe, 'timeout': name == 'process/guard' ? 300 : 60}}
endforeach

exe = executable('test_supervisor_exec', 'test_exec.c', dependencies: raftctl_harness, kwargs: unit_build)
tests += {'supervisor/exec': {'program': exe} + with_fake_raftd}

# The test pauses the code after its look at the clock.
exe = executable('test_supervisor_address', 'address/test_address.c', dependencies: [supervisor, cmocka],
  kwargs: unit_build + {'link_args': '-Wl,--wrap=mono_now_ms'})
tests += {'supervisor/address/address': {'program': exe}}
