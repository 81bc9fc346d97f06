# The suites of `meson test` are `unit`, `sim` and `cluster`. A plain build compiles none of them.
builds_tests = get_option('tests')
cmocka = dependency('cmocka', required: builds_tests)

# By name: the `program` of each test in C, and those arguments of test() that it needs.
tests = {}
if cmocka.found()
  foreach dir : ['unit', 'golden', 'sim', 'fuzz'] + (builds_tests ? ['explore', 'worlds', 'mutants', 'perf'] : [])
    subdir(dir)
  endforeach
endif

# Before version 1.7, meson adds each target that a test names to the plain build, but not an indexed output of a
# custom target. `meson test` builds both. So a test then runs its program through such an output, which is a link.
needs_links = not builds_tests and meson.version().version_compare('<1.7')
env = find_program('env')
links = []
foreach name, row : tests
  options = {'suite': row.get('suite', 'unit'), 'env': row.get('env', []), 'timeout': row.get('timeout', 60)}
  if needs_links
    links += custom_target(output: name.underscorify() + '.link', depends: [row['program'], row.get('depends', [])],
      command: ['ln', '-sfT', row['program'].full_path(), '@OUTPUT@'])
    test(name, env, args: [links[-1][0], row.get('args', [])], kwargs: options)
  else
    test(name, row['program'], args: row.get('args', []), depends: row.get('depends', []), kwargs: options)
  endif
endforeach
if links.length() > 0
  # `ninja test` would not build the links.
  alias_target('test-programs', links)
  test('programs', find_program('ninja', 'ninja-build', 'samu'), args: 'test-programs', priority: 1, is_parallel: false,
    timeout: 0)
endif

# The smoke tests mostly wait, so they have more workers than cores. Unit tests with real timeouts do not run beside them.
python = find_program('/usr/bin/python3', required: false)
missing = []
foreach module, package : {'xdist': 'python3-pytest-xdist', 'hpack': 'python3-hpack', 'yaml': 'python3-yaml'}
  if not python.found() or run_command(python, '-c', 'import ' + module, check: false).returncode() != 0
    missing += package
  endif
endforeach
if missing.length() == 0
  test('cluster', python, suite: 'cluster', env: {'RAFTD_BUILD': meson.project_build_root()},
    args: ['-m', 'pytest', '-n', '12', '--dist', 'loadgroup', '-rfEs', '--tb=short', '-p', 'no:cacheprovider',
      '-m', 'smoke and not slow and not upgrade and not timed', meson.current_source_dir() / 'cluster'],
    depends: [raftd_exe, raftctl_exe], priority: -1, is_parallel: false, timeout: 900)
endif

# A test that is skipped names each missing library.
missing += cmocka.found() ? [] : ['libcmocka-dev']
foreach package : missing
  test('install ' + package + ', and run meson setup --reconfigure', env, args: ['sh', '-c', 'exit 77'],
    suite: package == 'libcmocka-dev' ? ['unit', 'sim'] : 'cluster')
endforeach
summary('tests', (builds_tests ? 'compiled by each build' : 'compiled by meson test') +
  (missing.length() > 0 ? '; some need ' + ', '.join(missing) : ''))
