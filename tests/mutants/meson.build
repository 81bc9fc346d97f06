# The simulator, the golden program, the search and raftd with all mutants, for run.py and campaigns/attack.py.
weave = find_program('weave.py')
tables = files(run_command(weave, '--tables', check: true).stdout().split())
woven = {}
foreach room, sources : {'raft': raft_sources, 'node': node_sources, 'state': state_sources, 'call': call_sources,
    'etcd': etcd_sources, 'rules': rules_sources, 'planned': planned_sources, 'scan': scan_sources}
  made = []
  foreach source : sources
    name = room + '-' + fs.name(source)
    made += custom_target(name, input: source, output: name, command: [weave, '@INPUT@', '@OUTPUT@'],
      depend_files: tables, build_by_default: false)
  endforeach
  woven += {room: made}
endforeach
mutated = static_library('mutated', woven['raft'], woven['node'], woven['state'], woven['rules'], 'switch.c',
  dependencies: [base, libbsd_headers], include_directories: inc, build_by_default: false)
mutated_calls = static_library('mutated_calls', woven['call'], woven['etcd'],
  dependencies: [base, libbsd_headers, proto], include_directories: inc, build_by_default: false)
executable('sim-mutants', woven['planned'], woven['scan'], link_whole: [mutated, mutated_calls],
  objects: [sim.extract_objects(sim_sources), native_lib.extract_all_objects(recursive: false)],
  dependencies: [base, libbsd_headers, proto, wire, health, client], build_by_default: false)
executable('raftd-mutants', '../../daemon/raftd/main.c', link_whole: [mutated, mutated_calls], dependencies: raftd_parts,
  build_by_default: false)
executable('golden-mutants', objects: golden.extract_all_objects(recursive: false), link_whole: mutated,
  dependencies: [base, health], build_by_default: false)
executable('explore-mutants', explore_sources, woven['raft'], 'switch.c', kwargs: explore_options)
