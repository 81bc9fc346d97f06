# The simulator and the golden program with all mutants. Only run.py needs them.
weave = find_program('weave.py')
woven = {}
foreach room, sources : {'raft': raft_sources, 'node': node_sources, 'state': state_sources}
  made = []
  foreach source : sources
    name = room + '-' + fs.name(source)
    made += custom_target(name, input: source, output: name, command: [weave, '@INPUT@', '@OUTPUT@'],
      depend_files: files('mutants.toml', 'level-2.toml'), build_by_default: false)
  endforeach
  woven += {room: made}
endforeach
executable('sim-mutants', sim_sources, woven['raft'], woven['node'], woven['state'], 'switch.c',
  dependencies: [base, libbsd_headers, wire], include_directories: sim_inc, c_args: ['-DSIM_WIRE'],
  build_by_default: false)
executable('golden-mutants', golden_sources, woven['raft'], 'switch.c',
  dependencies: [base], include_directories: golden_inc, build_by_default: false)
